import { expect, onTestFinished, test } from 'vitest'
import { BrokerLinks } from '../../../../../src/broker/node/inter-broker/broker-links.ts'
import type { BrokerEpoch, BrokerId } from '../../../../../src/foundation/base/index.ts'
import { KafkaClientError, type RequestResult } from '../../../../../src/foundation/network/index.ts'
import { createRealPlatform, type Platform } from '../../../../../src/foundation/platform/index.ts'
import { apis, encodeResponse } from '../../../../../src/foundation/protocol/index.ts'
import { answeringServer } from '../../../../support/fakes/answering-server.ts'

const platform = createRealPlatform()
const other = 2 as BrokerId

/** A broker that answers ApiVersions and never answers anything else. */
async function startPeer() {
  const peer = { port: 0, callers: new Set<string>(), isClosing: false }
  const server = answeringServer(platform, {
    handle: (frame, connection) => {
      peer.callers.add(connection.peer)
      if (peer.isClosing) return { close: 'The test asks for it' }
      if (frame.readInt16BE(0) !== apis.ApiVersions.key) return new Promise<RequestResult>(() => {})
      return {
        chunks: encodeResponse(apis.ApiVersions.response, 0, frame.readInt32BE(4), { errorCode: 0, apiKeys: [] }),
      }
    },
  })
  onTestFinished(() => server.close(0))
  peer.port = (await server.listen({ name: 'INTERNAL', host: '127.0.0.1', port: 0 })).port
  return peer
}

async function setUp(network: Platform['network'] = platform.network) {
  const peer = await startPeer()
  const registered = { brokerEpoch: 1, name: 'INTERNAL', port: peer.port }
  const links = new BrokerLinks({
    platform: { ...platform, network },
    localId: 1 as BrokerId,
    listenerName: 'INTERNAL',
    timeoutMs: 60_000,
    broker: (brokerId) => {
      const { brokerEpoch, name, port } = registered
      const endpoints = [{ name, host: '127.0.0.1', port, securityProtocol: 'PLAINTEXT' as const }]
      return brokerId === other ? { brokerEpoch: brokerEpoch as BrokerEpoch, endpoints } : undefined
    },
  })
  onTestFinished(() => links.stop())
  return { peer, registered, links, ask: (brokerId = other) => links.ask(brokerId, apis.ApiVersions, 0, {}) }
}

test('requests of one API to one broker share a connection', async () => {
  const { peer, ask } = await setUp()
  await Promise.all([ask(), ask()])
  expect(await ask()).toMatchObject({ errorCode: 0 })
  expect(peer.callers.size).toBe(1)
})

test('a waiting request does not block another API, and fails at the stop', async () => {
  const { links, ask } = await setUp()
  const waiting = links.ask(other, apis.ListGroups, 0, {})
  await ask()
  links.stop()
  await expect(waiting).rejects.toThrow(KafkaClientError)
  await expect(ask()).rejects.toThrow('The node is stopped')
})

test('a request that is still connecting at the stop is not sent', async () => {
  const { peer, links, ask } = await setUp()
  const asked = ask()
  links.stop()
  await expect(asked).rejects.toThrow(KafkaClientError)
  expect(peer.callers.size).toBe(0)
})

test('the next request connects again after a lost connection', async () => {
  const { peer, ask } = await setUp()
  peer.isClosing = true
  await expect(ask()).rejects.toThrow(KafkaClientError)
  peer.isClosing = false
  expect(await ask()).toMatchObject({ errorCode: 0 })
})

test('the next request connects again after a refused connection', async () => {
  let tries = 0
  const { ask } = await setUp({
    listen: (...given) => platform.network.listen(...given),
    connect: (options) => (tries++ === 0 ? Promise.reject(new Error('refused')) : platform.network.connect(options)),
  })
  await expect(ask()).rejects.toThrow('Broker 2 cannot be reached: refused')
  expect(await ask()).toMatchObject({ errorCode: 0 })
})

test('a restarted broker is reached at its new address', async () => {
  const { registered, ask } = await setUp()
  await ask()
  const restarted = await startPeer()
  Object.assign(registered, { brokerEpoch: 2, port: restarted.port })
  await ask()
  expect(restarted.callers.size).toBe(1)
})

test('an unknown broker and a missing listener are named', async () => {
  const { registered, ask } = await setUp()
  await expect(ask(3 as BrokerId)).rejects.toThrow('Broker 3 is not registered')
  registered.name = 'EXTERNAL'
  await expect(ask()).rejects.toThrow('Broker 2 has no listener INTERNAL')
})

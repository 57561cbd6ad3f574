/**
 * No caller can end a node through its controller listener. The cluster has two voters, so it takes a new topic only while the
 * node that got the frames still votes. A seed fixes the bytes and their pieces, but not which pieces arrive together.
 */
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { connect, type Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { expect, test } from 'vitest'
import { encodeFrame, readFrame } from '../../../../src/control-plane/rpc/login-frames.ts'
import { chunksOf } from '../../../../src/foundation/base/index.ts'
import { apis, ErrorCode, encodePlain } from '../../../../src/foundation/protocol/index.ts'
import { Prng } from '../../../simulation/simulator/platform/prng.ts'
import { randomConversation } from '../../../support/faults/http2-frames.ts'
import type { Settings } from '../../../support/processes/broker-process.ts'
import { ClusterProcesses } from '../../../support/processes/cluster-processes.ts'
import { describeWithPeer } from '../../../support/processes/peers.ts'
import { scaled } from '../../../support/scale.ts'
import { createAuthority } from '../../../support/security/certificates.ts'
import { seedsOf, seriesLength } from '../../../support/seeds.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'

const seeds = seedsOf(scaled(seriesLength(200, 10_000)))
const timeout = 120_000 + 100 * seeds.length
const host = '127.0.0.1'

test('random HTTP/2 frames leave a node with an open controller listener voting', { timeout }, async () => {
  await expectVoting({}, (port) => connect({ host, port }))
})

test('random HTTP/2 frames leave a node with a login at its controller listener voting', { timeout }, async () => {
  const config = {
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT',
    'sasl.mechanism.controller.protocol': 'PLAIN',
    'listener.name.controller.sasl.enabled.mechanisms': 'PLAIN',
    'listener.name.controller.plain.sasl.jaas.config':
      'org.apache.kafka.common.security.plain.PlainLoginModule required username="voter" password="secret" user_voter="secret";',
  }
  await expectVoting(config, async (port, random) => {
    const socket = connect({ host, port })
    if (random.chance(0.3)) return socket
    socket.write(Buffer.concat([encodeFrame('L', 'PLAIN'), encodeFrame('M', encodePlain('voter', 'secret'))]))
    // The others send their frames before the login is accepted.
    if (random.chance(0.5)) await readFrame(socket, ['A'], 1000)
    return socket
  })
})

describeWithPeer('openssl', 'a controller listener with TLS', () => {
  test('random HTTP/2 frames leave its node voting', { timeout }, async () => {
    await using directory = await temporaryFolder()
    const authority = createAuthority(directory.path, 'ca')
    const { keyStoreFile } = authority.issue('node')
    const config = {
      'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:SSL',
      'ssl.client.auth': 'required',
      'ssl.keystore.type': 'PEM',
      'ssl.keystore.location': keyStoreFile,
      'ssl.truststore.type': 'PEM',
      'ssl.truststore.location': authority.file,
    }
    const [ca, pem] = [readFileSync(authority.file), readFileSync(keyStoreFile)]
    await expectVoting(config, (port, random) => {
      if (random.chance(0.2)) return connect({ host, port })
      const maxVersion = random.pick(['TLSv1.2', 'TLSv1.3'] as const)
      const certificate = random.chance(0.7) && { key: pem, cert: pem }
      return connectTls({ host, port, ca, maxVersion, ALPNProtocols: ['h2'], ...certificate })
    })
  })
})

type Open = (port: number, random: Prng) => Socket | Promise<Socket>

async function expectVoting(config: Settings, open: Open): Promise<void> {
  await using cluster = await ClusterProcesses.start({ nodeCount: 2, config })
  const { program } = cluster.node(1)
  for (const together of chunksOf(seeds, 20)) {
    const sent = together.map(async (seed) => {
      const random = new Prng(seed)
      await converse(await open(cluster.ports[0]!.controller, random), random)
    })
    const failures = (await Promise.allSettled(sent)).filter(({ status }) => status === 'rejected')
    const hint = `seeds from ${together[0]}: ${program.stderr}`
    expect({ hasEnded: program.hasEnded, failures }, hint).toEqual({ hasEnded: false, failures: [] })
  }
  const topics = [{ name: 'orders', numPartitions: 1, replicationFactor: 2, assignments: [], configs: [] }]
  const response = await cluster.with(1, (client) =>
    client.request(apis.CreateTopics, 7, { timeoutMs: 60_000, topics }),
  )
  expect(response.topics).toMatchObject([{ errorCode: ErrorCode.NONE }])
}

/** Resolves when the connection has closed. */
async function converse(socket: Socket, random: Prng): Promise<void> {
  const closed = new Promise((resolve) => socket.on('error', () => undefined).once('close', resolve))
  let receivedBytes = 0
  socket.setNoDelay().on('data', (chunk) => (receivedBytes += chunk.length))
  let sentBytes = 0
  for (const piece of randomConversation(random)) {
    // The listener always responds to a whole preface.
    if (sentBytes >= 24 && receivedBytes === 0 && random.chance(0.7))
      await Promise.race([once(socket, 'data').catch(() => undefined), closed])
    await Promise.race([new Promise((resolve) => socket.write(piece, resolve)), closed])
    sentBytes += piece.length
  }
  if (random.chance(0.2)) socket.destroy()
  else socket.end()
  await closed
}

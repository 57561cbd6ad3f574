import { expect, test } from 'vitest'
import { unreachableBrokers } from '../../../../../src/broker/node/listeners/advertised-addresses.ts'
import type { MetadataImage } from '../../../../../src/control-plane/metadata/index.ts'
import { parseConfig } from '../../../../../src/foundation/config/index.ts'
import { type Network, NetworkError, type Socket } from '../../../../../src/foundation/platform/index.ts'

/** A host named like an error code fails with it. */
const network: Pick<Network, 'connect'> = {
  async connect({ host, port }) {
    if (host.startsWith('E')) throw new NetworkError('connect', host, port, host)
    return { start() {}, destroy() {} } as unknown as Socket
  },
}

/** The findings of node 1. `hosts` are those of the brokers from 1 on. */
function findingsFor(
  hosts: readonly string[],
  { fencedId = 0, hidesNames = false, isReachedByPeers = undefined as boolean | undefined } = {},
): Promise<string[]> {
  const brokers = hosts.map((host, i) => ({
    brokerId: i + 1,
    fenced: i + 1 === fencedId,
    endpoints: [{ name: 'PLAINTEXT', host, port: 9092 }],
  }))
  const image = { cluster: { brokers: () => brokers } } as unknown as MetadataImage
  return unreachableBrokers(network, parseConfig(), image, { hidesNames, askPeers: async () => isReachedByPeers }).then(
    (faults) => faults.map(({ text }) => text),
  )
}

test('names each unfenced broker that cannot be reached, its own included', async () => {
  expect(await findingsFor(['ENOTFOUND', 'b', 'ETIMEDOUT', 'ECONNREFUSED'], { fencedId: 4 })).toEqual([
    'Broker 1 cannot be reached at ENOTFOUND:9092 (ENOTFOUND): check its advertised.listeners',
    'Broker 3 cannot be reached at ETIMEDOUT:9092 (ETIMEDOUT): check its advertised.listeners',
  ])
})

test.each(['ENOTFOUND', 'ECONNREFUSED', 'ETIMEDOUT'])(
  'lets the peers decide about its own address after %s',
  async (own) => {
    expect(await findingsFor([own, 'b'], { isReachedByPeers: true })).toEqual([])
    expect(await findingsFor([own, 'b'], { isReachedByPeers: false })).toHaveLength(1)
  },
)

test('accepts a timeout of its own address if no peer can tell, and any address of a single broker', async () => {
  expect(await findingsFor(['ETIMEDOUT', 'b'])).toEqual([])
  expect(await findingsFor(['ECONNREFUSED'])).toEqual([])
})

test('names two brokers with one address, and can hide that address', async () => {
  expect(await findingsFor(['a', 'a'])).toEqual(['Brokers 1 and 2 share a:9092'])
  expect(await findingsFor(['a', 'a'], { hidesNames: true })).toEqual(['Brokers 1 and 2 share the advertised address'])
})

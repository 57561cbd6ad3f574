/**
 * V8 hashes a very long string by its length alone, so each lookup of one in a Map slows the later ones. Processors differ
 * fourfold in how much, so this test watches the lookups and not the time.
 */
import { afterAll, beforeAll, expect, test } from 'vitest'
import { maxHashedLength } from '../../../../src/foundation/base/index.ts'
import type { KafkaClient } from '../../../../src/foundation/network/index.ts'
import { apis } from '../../../../src/foundation/protocol/index.ts'
import { type Broker, startBroker } from '../../../../src/index.ts'
import { connect } from '../../../support/clients/kafka-connection.ts'
import { findCoordinators } from '../../../support/clients/state-makers.ts'

type Method = (this: unknown, key: unknown, ...rest: unknown[]) => unknown

const name = 'x'.repeat(maxHashedLength + 1)
let broker: Broker
let client: KafkaClient

beforeAll(async () => {
  broker = await startBroker()
  client = await connect(broker.bootstrapServers)
  await findCoordinators(client)
})

afterAll(async () => {
  client?.close()
  await broker?.stop()
})

test.each([
  ['FindCoordinator', 4, { keyType: 0, coordinatorKeys: [name] }],
  ['FindCoordinator', 4, { keyType: 1, coordinatorKeys: [name] }],
  ['DescribeGroups', 6, { groups: [name] }],
  ['ConsumerGroupDescribe', 1, { groupIds: [name] }],
  ['ShareGroupDescribe', 1, { groupIds: [name] }],
  ['OffsetFetch', 8, { groups: [{ groupId: name, topics: null }] }],
  ['DescribeShareGroupOffsets', 0, { groups: [{ groupId: name, topics: null }] }],
  ['DeleteGroups', 2, { groupsNames: [name] }],
  ['DescribeTransactions', 0, { transactionalIds: [name] }],
  ['DescribeConfigs', 4, { resources: [{ resourceType: 2, resourceName: name, configurationKeys: null }] }],
  ['DescribeConfigs', 4, { resources: [{ resourceType: 32, resourceName: name, configurationKeys: null }] }],
] as const)('%s takes a very long name without using it as a key (case %#)', async (api, version, body) => {
  expect(await longKeysOf(() => client.request(apis[api] as never, version, body as never))).toEqual([])
})

test('a lookup of a very long name is seen', async () => {
  expect(await longKeysOf(async () => new Map().get(name))).toHaveLength(1)
})

/** The stack of each call that gives a very long key to a Map or a Set while `action` runs. */
async function longKeysOf(action: () => Promise<unknown>): Promise<string[]> {
  const stacks: string[] = []
  using restored = new DisposableStack()
  for (const prototype of [Map.prototype, Set.prototype] as unknown as Record<string, Method>[]) {
    for (const method of ['get', 'set', 'add', 'has', 'delete', 'getOrInsert', 'getOrInsertComputed']) {
      const original = prototype[method]
      if (original === undefined) continue
      // vitest's spies use Maps themselves.
      prototype[method] = function (key, ...rest) {
        if (typeof key === 'string' && key.length > maxHashedLength) stacks.push(new Error(method).stack!)
        return original.call(this, key, ...rest)
      }
      restored.defer(() => {
        prototype[method] = original
      })
    }
  }
  await action()
  return stacks
}

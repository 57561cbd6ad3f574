import { expect, onTestFinished, test } from 'vitest'
import { alterConfigs, Cluster, describeConfigs, describeTopicSettings } from '../../../../src/client/engine/index.ts'
import { createRealPlatform } from '../../../../src/foundation/platform/index.ts'
import { startBroker } from '../../../../src/index.ts'
import { BatchThrottle } from '../../../../src/operations/rebalance/batch-throttle.ts'
import { leaderReplicasKey, rateKeys, throttleOf } from '../../../../src/operations/rebalance/throttle-settings.ts'

test('a throttle names who gives and who takes of each partition that gets a replica, and their brokers', () => {
  const at = (topic: string, partition: number, ...replicas: number[]) => ({ topic, partition, replicas })
  const before = [at('a', 0, 1, 2), at('a', 1, 1, 2), at('b', 0, 3), at('c', 0, 1)]
  const after = [at('a', 0, 2, 3), at('a', 1, 2, 1), at('b', 0, 3, 4, 5), at('c', 0, 1)]
  expect(throttleOf(before, after)).toEqual({
    topics: new Map([
      ['a', { leaders: ['0:1', '0:2'], followers: ['0:3'] }],
      ['b', { leaders: ['0:3'], followers: ['0:4', '0:5'] }],
    ]),
    brokers: [1, 2, 3, 4, 5],
  })
  expect(throttleOf([], [])).toEqual({ topics: new Map(), brokers: [] })
})

/** One broker with the topic `t`. `list` is its list of throttled leaders, and `rate` the broker's rate for them. */
async function setUp({ list, rate }: { list?: string; rate?: string }) {
  const broker = await startBroker({ topics: [{ name: 't', configs: list ? { [leaderReplicasKey]: list } : {} }] })
  onTestFinished(() => broker.stop())
  const { bootstrapServers } = broker
  const cluster = await Cluster.connect({ platform: createRealPlatform(), bootstrapServers, timeoutMs: 60_000 })
  onTestFinished(() => cluster.close())
  const [resource, key] = [{ kind: 'broker', name: '1' } as const, rateKeys[0]!]
  if (rate)
    expect(await alterConfigs(cluster, resource, [{ operation: 'set', key, value: rate }], false)).toBeUndefined()
  const settings = async () => ({
    list:
      (await describeTopicSettings(cluster, ['t'], [leaderReplicasKey]))[0]!.own.get(leaderReplicasKey) || undefined,
    rate: (await describeConfigs(cluster, resource)).find((each) => each.key === key && each.source === 'broker')
      ?.value,
  })
  return { cluster, settings }
}

const moveOf = (partition: number) => ({ topic: 't', partition, from: [1], to: [2] })

test('a plan that is too large for the lists moves in throttled parts, and leaves the entries of another plan', async () => {
  const others = Array.from({ length: 3000 }, (_, partition) => `${partition}:9`).join()
  const { cluster, settings } = await setUp({ list: others })
  for (const moves = Array.from({ length: 6000 }, (_, partition) => moveOf(partition)); moves.length > 0;) {
    const throttle = await BatchThrottle.read(cluster)
    const part = moves.splice(0, await throttle.add(moves, 1000)).map(({ partition }) => `${partition}:1`)
    expect(await settings()).toEqual({ list: `${others},${part}`, rate: '1000' })
    await throttle.remove()
  }
  expect(await settings()).toEqual({ list: others })
})

test.for([
  ["an operator's rate", { rate: '77' }, { rate: '77' }],
  ["an operator's rate for all replicas", { list: '*', rate: '77' }, { list: '*', rate: '77' }],
  ["an operator's rate for another replica", { list: '5:1', rate: '77' }, { list: '5:1', rate: '77' }],
  ['nothing of its own interrupted run', { list: '0:1', rate: '77' }, {}],
] as const)('a plan that runs beside others leaves %s', async ([, before, after]) => {
  const { cluster, settings } = await setUp(before)
  const throttle = await BatchThrottle.read(cluster)
  await throttle.add([moveOf(0)], 1000)
  expect((await settings()).rate).toBe('1000')
  await throttle.remove()
  expect(await settings()).toEqual(after)
})

test("two plans that overlap leave the operator's rate, whichever ends first", async () => {
  const { cluster, settings } = await setUp({ rate: '77' })
  for (const order of [
    [0, 1],
    [1, 0],
  ]) {
    const throttles: BatchThrottle[] = []
    for (const partition of [0, 1]) {
      throttles.push(await BatchThrottle.read(cluster))
      await throttles[partition]!.add([moveOf(partition)], 1000 + partition)
    }
    for (const index of order) await throttles[index]!.remove()
    expect(await settings()).toEqual({ rate: '77' })
  }
})

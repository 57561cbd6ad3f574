import { expect, onTestFinished, test } from 'vitest'
import {
  leaderReplicasKey,
  moveThrottled,
  throttleOf,
} from '../../../../../src/client/engine/admin/replication-throttle.ts'
import { Cluster, describeTopicSettings } from '../../../../../src/client/engine/index.ts'
import { createRealPlatform } from '../../../../../src/foundation/platform/index.ts'
import { startBroker } from '../../../../../src/index.ts'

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

test('a plan that is too large for the lists moves in throttled parts, and leaves the entries of another plan', async () => {
  const others = Array.from({ length: 3000 }, (_, partition) => `${partition}:9`).join()
  await using broker = await startBroker({
    storage: 'memory',
    topics: [{ name: 't', configs: { [leaderReplicasKey]: others } }],
  })
  const cluster = await Cluster.connect({
    platform: createRealPlatform(),
    bootstrapServers: broker.bootstrapServers,
    timeoutMs: 60_000,
  })
  onTestFinished(() => cluster.close())
  const listed = async () =>
    (await describeTopicSettings(cluster, ['t'], [leaderReplicasKey]))[0]!.own.get(leaderReplicasKey)!
  const placed = (replicas: number[]) =>
    Array.from({ length: 6000 }, (_, partition) => ({ topic: 't', partition, replicas }))
  const moved: string[] = []
  await moveThrottled(
    cluster,
    { before: placed([1]), after: placed([2]), bytesPerSecond: 1000 },
    async (start, end) => {
      const part = Array.from({ length: end - start }, (_, index) => `${start + index}:1`)
      expect(await listed()).toBe(`${others},${part}`)
      moved.push(...part)
    },
  )
  expect(moved).toEqual(placed([]).map(({ partition }) => `${partition}:1`))
  expect(await listed()).toBe(others)
})

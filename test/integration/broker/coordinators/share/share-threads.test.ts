import { expect, onTestFinished, test, vi } from 'vitest'
import type { BrokerParts, InlineParts, NodeOptions } from '../../../../../src/broker/node/index.ts'
import { Partition } from '../../../../../src/broker/replication/index.ts'
import { SharedArena, type Uuid } from '../../../../../src/foundation/base/index.ts'
import { createRealPlatform } from '../../../../../src/foundation/platform/index.ts'
import { apis } from '../../../../../src/foundation/protocol/index.ts'
import { type LogManager, StorageError } from '../../../../../src/storage/log/index.ts'
import { readPartition } from '../../../../support/clients/kafka-connection.ts'
import { produceBatch } from '../../../../support/clients/producing.ts'
import { until } from '../../../../support/condition.ts'
import { all, ShareMember } from '../../../../support/groups/share-member.ts'
import { inlineThreads } from '../../../../support/in-process/inline-threads.ts'
import {
  inlineDataThreads,
  partitionOn,
  realDataThreads,
  startThreadedNode,
} from '../../../../support/in-process/threaded-node.ts'

const groupId = 'workers'
const waiting = { maxWaitMs: 120_000 }
const partition = partitionOn(2, 'jobs')
const valuesOf = ({ records }: Awaited<ReturnType<ShareMember['fetch']>>) => records.map(({ value }) => value)

/** A share partition whose log is on thread 2 of 3. */
async function start(options: Partial<NodeOptions>, startOffset = 0) {
  let parts!: BrokerParts
  const beforeServing = async (given: BrokerParts) => {
    parts = given
  }
  const settings = { 'errors.deadletterqueue.auto.create.topics.enable': 'true' }
  const { node, open, folder } = await startThreadedNode('jobs:3', { ...options, beforeServing }, settings)
  const topicId = node.image!.topics.byName('jobs')!.topicId as Uuid
  const key = { groupId, topicId, partition, stateEpoch: 1, startOffset }
  await until(async () => (await parts.share.state.initialize([key]))[0]!.ok, 'the share partition is initialized')
  const client = await open()
  const produce = (...values: string[]) => {
    const records = values.map((value) => ({ timestamp: Date.now(), value: Buffer.from(value) }))
    return produceBatch(client, 'jobs', partition, { records })
  }
  const member = new ShareMember(await open(), groupId, 'a', topicId, partition)
  const whenLoaded = () => until(() => parts.share.counts().length === 1, 'the share partition is loaded')
  return { node, share: parts.share, client, produce, member, whenLoaded, folder }
}

test('a share group reads a partition of a worker thread, and copies a rejected record to its dead letters', async () => {
  const { node, client, produce, member, whenLoaded } = await start(realDataThreads(3), -1)
  const changes = new Map([
    ['errors.deadletterqueue.topic.name', 'dlq.jobs'],
    ['errors.deadletterqueue.copy.record.enable', 'true'],
  ])
  const alteration = { resourceType: 'group', resourceName: groupId, changes, replaces: true } as const
  expect(await node.admin.alterConfigs([alteration], { timeoutMs: 60_000 })).toMatchObject([{ ok: true }])
  await produce('before the group')
  const poll = member.fetch(waiting)
  await whenLoaded()
  await produce('a', 'b')
  expect(valuesOf(await poll)).toEqual(['a', 'b'])
  for (let i = 0; i < 20; i++) {
    await produce(`next ${i}`)
    expect(valuesOf(await member.fetch()), 'an acknowledged record needs no wait').toEqual([`next ${i}`])
  }
  expect(await member.acknowledge(all('reject', [2]))).toBe('NONE')
  const letters = async () =>
    (await readPartition(client, 'dlq.jobs', 0)).flatMap(({ records }) => records.map(({ value }) => `${value}`))
  await expect.poll(letters, { timeout: 60_000 }).toEqual(['b'])
})

test('a share partition skips records that were deleted on another thread', async () => {
  const { client, produce, member } = await start(inlineDataThreads(3))
  await produce('a')
  expect(valuesOf(await member.fetch(waiting))).toEqual(['a'])
  for (const value of ['b', 'c']) await produce(value)
  const topics = [{ name: 'jobs', partitions: [{ partitionIndex: partition, offset: 2 }] }]
  await client.request(apis.DeleteRecords, 2, { topics, timeoutMs: 60_000 })
  expect(valuesOf(await member.fetch())).toEqual(['c'])
})

test.each([
  ['its topic is deleted', 'UNKNOWN_TOPIC_ID'],
  ['its directory fails', 'NOT_LEADER_OR_FOLLOWER'],
])('a share partition of another thread ends its long poll and leaves nothing when %s', async (cause, error) => {
  const [watch, unwatch] = [vi.spyOn(Partition.prototype, 'watch'), vi.spyOn(Partition.prototype, 'unwatch')]
  const take = vi.spyOn(SharedArena.prototype, 'take')
  onTestFinished(() => void vi.restoreAllMocks())
  const logs: LogManager[] = []
  const shared: InlineParts = { onAssembled: (parts) => void logs.push(parts.logs) }
  const dataThreads = { count: 3, threads: inlineThreads(createRealPlatform(), { shared }) }
  const { client, share, produce, member, folder } = await start({ dataThreads })
  await produce('a')
  const arenas = () => [...new Set(take.mock.contexts as SharedArena[])]
  const takenCount = () => arenas().reduce((sum, arena) => sum + arena.takenCount, 0)
  const takenBefore = takenCount()
  take.mockClear()
  expect(valuesOf(await member.fetch(waiting))).toEqual(['a'])
  expect(arenas()).not.toEqual([])
  await until(() => takenCount() <= takenBefore, 'the read is released')

  const poll = member.fetch(waiting)
  if (cause === 'its directory fails') logs.at(-1)!.failDirectory(folder, new StorageError('Injected', folder))
  else await client.request(apis.DeleteTopics, 4, { topicNames: ['jobs'], timeoutMs: 60_000 })
  expect((await poll).error).toBe(error)
  expect(share.counts()).toEqual([])
  expect(watch).toHaveBeenCalled()
  await until(() => unwatch.mock.calls.length === watch.mock.calls.length, 'no partition is watched')
})

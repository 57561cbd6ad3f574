import { beforeEach, expect, test } from 'vitest'
import { GroupCoordinator } from '../../../../../src/broker/coordinators/group/index.ts'
import { zeroUuid } from '../../../../../src/foundation/base/index.ts'
import type { Random } from '../../../../../src/foundation/platform/index.ts'
import { Metrics, silentLogger } from '../../../../../src/foundation/telemetry/index.ts'
import { inlineOffload, ManualTime, MemoryStore } from '../runtime/support.ts'
import { producer } from '../transaction/support.ts'
import { defaultConfig } from './bench.ts'

let time: ManualTime
let store: MemoryStore
let groups: GroupCoordinator
let leaderEpoch = 0

beforeEach(async () => {
  time = new ManualTime()
  store = new MemoryStore()
  groups = new GroupCoordinator({
    config: { ...defaultConfig, offsetsRetentionMs: 1000, offsetsRetentionCheckIntervalMs: 1000 },
    store,
    membership: { confirm: async () => ({ ok: true }) },
    platform: { clock: time, timers: time, random: {} as Random, offload: inlineOffload },
    logger: silentLogger,
    metrics: new Metrics(),
    partitionCount: () => 1,
    writeTimeoutMs: 5000,
  })
  await reload()
})

function reload(): Promise<void> {
  groups.becomeLeader(0, store.lead(0, ++leaderEpoch))
  return time.settle()
}

const topic = { topic: 'orders', topicId: zeroUuid }
const asked = { groupId: 'g', topics: [{ ...topic, partitions: [0] }] }
const request = (offset: number) => ({
  groupId: 'g',
  memberId: '',
  groupInstanceId: null,
  generationId: -1,
  retentionTimeMs: -1,
  reportsUnknownGroup: false,
  topics: [{ ...topic, partitions: [{ partition: 0, offset, leaderEpoch: -1, metadata: '' }] }],
})
const commit = (offset: number) => groups.offsetCommit(request(offset))
/** Each offset has its own producer, with the same number. */
const pend = (offset: number) =>
  groups.txnOffsetCommit({
    ...request(offset),
    transaction: { transactionalId: 't', ...producer(offset, 0), add: false },
  })
const end = (offset: number, result: 'commit' | 'abort') =>
  groups.endTransaction(0, { ...producer(offset, 0), result, coordinatorEpoch: 0, transactionVersion: 0 })

/** Checks the answers without and with `requireStable`, before and after a reload. */
async function expectOffsets(latest: number, stable: number | 'unstable'): Promise<void> {
  for (let round = 0; round < 2; round++) {
    const fetched = await groups.offsetFetch([asked, { ...asked, requireStable: true }])
    const partitions = fetched.flatMap((each) => (each.ok ? each.topics[0]!.partitions : []))
    expect(partitions.map(({ offset, isUnstable }) => (isUnstable ? 'unstable' : offset))).toEqual([latest, stable])
    await reload()
  }
}

test.each([
  ['commit', 2],
  ['abort', 1],
] as const)('an offset is unstable until its %s marker', async (result, expected) => {
  await commit(1)
  await pend(2)
  await expectOffsets(1, 'unstable')
  await end(2, result)
  await expectOffsets(expected, expected)
})

test('the later record wins, whatever the order of the markers', async () => {
  await pend(1)
  await commit(2)
  await end(1, 'commit')
  await expectOffsets(2, 2)
  for (const offset of [3, 4, 5]) await pend(offset)
  await end(5, 'abort')
  await end(4, 'commit')
  await expectOffsets(4, 'unstable')
  await end(3, 'commit')
  await expectOffsets(4, 4)
})

test.each([
  ['offset', () => groups.offsetDelete(asked)],
  ['group', () => groups.deleteGroups(['g'])],
  ['topic', () => groups.onTopicsDeleted([topic])],
])('a commit marker does not bring back a deleted %s', async (_name, remove) => {
  await pend(1)
  await remove()
  await end(1, 'commit')
  await expectOffsets(-1, -1)
})

test('an offset does not expire while a transaction has one for its partition', async () => {
  await commit(1)
  await pend(2)
  await time.advance(5000)
  await expectOffsets(1, 'unstable')
})

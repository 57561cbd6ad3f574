import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { judgeCopies } from '../../../../src/control-plane/controller/elections/judge-copies.ts'
import { decodeReport, encodeReport } from '../../../../src/control-plane/controller/elections/report-codec.ts'
import { noLeader, type PartitionImage, type ReportedLog } from '../../../../src/control-plane/metadata/index.ts'
import type { LeaderEpoch } from '../../../../src/foundation/base/index.ts'
import { oldLeaderOf, oldReportOf } from '../../../unit/control-plane/controller/old-release.ts'
import { brokerId, uuid } from '../../../unit/control-plane/metadata/support.ts'

const ids = [1, 2, 3].map(brokerId)
const topicPartition = { topicId: uuid(1), partition: 0, leaderEpoch: 3 as LeaderEpoch }
const noEpoch = -1 as LeaderEpoch

/** Short logs of few epochs, so that ties and contradictions are frequent. */
const logs = fc
  .record({
    unsorted: fc.array(fc.nat(2), { maxLength: 5 }),
    state: fc.constantFrom('sound', 'sound', 'sound', 'damaged', 'damaged', 'unreadable'),
    damagedAt: fc.nat(5),
    checkpoint: fc.nat(4),
    knowsLength: fc.boolean(),
  })
  .map(({ unsorted, state, damagedAt, checkpoint, knowsLength }): ReportedLog => {
    const records = unsorted.toSorted() as LeaderEpoch[]
    const highWatermark = Math.min(checkpoint, records.length)
    if (state === 'unreadable') return { state, highWatermark }
    if (state === 'sound') {
      const epochs = records.flatMap((epoch, at) => (epoch === records[at - 1] ? [] : { epoch, startOffset: at }))
      return { state, endOffset: records.length, highWatermark, epochs }
    }
    const soundEndOffset = Math.min(damagedAt, records.length)
    const soundEpoch = records[soundEndOffset - 1] ?? noEpoch
    const end = knowsLength
      ? { endOffset: records.length, lastEpoch: records.at(-1) ?? noEpoch }
      : { endOffset: undefined, lastEpoch: noEpoch }
    return { state, soundEndOffset, soundEpoch, highWatermark, ...end }
  })

/** Three replicas of which none is trusted. `recent` is the order in which they were last in sync. */
const cases = fc.sample(
  fc.record({
    logs: fc.tuple(logs, logs, logs),
    recent: fc.shuffledSubarray(ids, { minLength: 1 }),
    unclean: fc.constantFrom(false, false, false, true),
    stoppedId: fc.nat(12),
    oldIds: fc.subarray(ids),
  }),
  { numRuns: 10_000, seed: 1 },
)
type Case = (typeof cases)[number]

function partitionOf({ recent }: Case): PartitionImage {
  const members = { isr: recent.slice(0, 1), elr: [], lastKnownElr: recent }
  return { ...topicPartition, ...members, replicas: ids, leader: noLeader, leaderRecoveryState: 'recovering' } as never
}

function leaderOfOldCluster(each: Case) {
  return oldLeaderOf(partitionOf(each), each.logs.map(oldReportOf), each)
}

function leaderOfNewController(each: Case, oldIds: readonly number[]) {
  const partition = partitionOf(each)
  const sent = each.logs.map((log, index) =>
    oldIds.includes(index + 1)
      ? { ...topicPartition, ...oldReportOf(log) }
      : encodeReport({ ...topicPartition, ...log }),
  )
  return judgeCopies({
    partition,
    replicas: ids,
    members: partition,
    unclean: each.unclean,
    comparesLogs: true,
    ahead: undefined,
    lost: undefined,
    mayLead: (id) => id !== each.stoppedId,
    isRegistered: () => true,
    logOf: (id) => decodeReport(sent[id - 1] as never),
  }).leader
}

function expectNone(isWrong: (each: Case) => boolean) {
  const wrong = cases.filter(isWrong)
  expect(wrong.length, JSON.stringify(wrong[0])).toBe(0)
}

describe('beside nodes of release 0.6', () => {
  test('the cases have many elections past a damaged log, and many waits', () => {
    const damaged = cases.filter(({ logs, unclean }) => !unclean && logs.some(({ state }) => state !== 'sound'))
    const waitCount = damaged.filter((each) => leaderOfOldCluster(each) === undefined).length
    expect(Math.min(waitCount, damaged.length - waitCount)).toBeGreaterThan(1000)
  })

  test('an old controller decides on the reports of new brokers as on those of old ones', () => {
    expectNone((each) => {
      const sent = each.logs.map((log) => encodeReport({ ...topicPartition, ...log }))
      return oldLeaderOf(partitionOf(each), sent, each) !== leaderOfOldCluster(each)
    })
  })

  test('a new controller decides as an old one if the damaged logs are on old brokers', () => {
    expectNone((each) => {
      const oldIds = ids.filter((id) => each.oldIds.includes(id) || each.logs[id - 1]!.state !== 'sound')
      return leaderOfNewController(each, oldIds) !== leaderOfOldCluster(each)
    })
  })

  test('a new controller elects no replica that an old cluster would not elect, whichever brokers are old', () => {
    expectNone((each) => ![undefined, leaderOfOldCluster(each)].includes(leaderOfNewController(each, each.oldIds)))
  })
})

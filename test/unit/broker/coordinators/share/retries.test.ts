import { expect, test } from 'vitest'
import { shareRecordCodec } from '../../../../../src/broker/coordinators/share/records.ts'
import { SharePartition } from '../../../../../src/broker/coordinators/share/share-partition.ts'
import { zeroUuid } from '../../../../../src/foundation/base/index.ts'
import { mergeBatches } from '../../../../../src/foundation/jobs/index.ts'
import { acknowledgeTypes, type JobOutcome, jobOutcomes } from '../../../../../src/foundation/protocol/index.ts'

const rules = { deliveryCountLimit: 5, hasDeadLetters: false }
const job = { firstOffset: 0, lastOffset: 0 }
const at = (wallMs: number, monotonicMs = 0) => ({ wallMs, monotonicMs })

function deliver(state: SharePartition, range = job) {
  const planned = state.plan(range, { ...rules, records: 20_000, locks: 20_000, isEmpty: true, isStrict: true })
  state.acquire(planned, 'worker', 0, 1000)
  return planned
}

/** Returns the refusal, or the stored batches. */
function decide(state: SharePartition, outcome: JobOutcome, delayMs = 0, range = job) {
  const { id, type } = jobOutcomes[outcome]
  const acknowledgement = { ...range, acknowledgeTypes: [type], job: { outcome: id, delayMs } }
  const refusal = state.acknowledge('worker', [acknowledgement], rules, 0, at(5000))
  const { writeId, stateBatches } = state.beginWrite()
  state.onStored(writeId)
  return { error: refusal?.error, stateBatches }
}

test('a postponed job is due by the stored time after a load, or by the monotonic clock', () => {
  const state = new SharePartition(0, [])
  deliver(state)
  const { stateBatches } = decide(state, 'retry', 300)
  for (const due of [at(5300), at(0, 200)]) {
    const loaded = new SharePartition(0, stateBatches, at(5100))
    loaded.endDelays(at(5299, 199))
    expect(deliver(loaded)).toEqual([])
    loaded.endDelays(due)
    expect(deliver(loaded)).toMatchObject([{ deliveryCount: 1, retry: { deliveries: 1, attempts: 1 } }])
  }
})

test.each([0, 300])('a retry of %i ms from a clock that was ahead waits only that long after a load', (delayMs) => {
  const state = new SharePartition(0, [])
  deliver(state)
  const { stateBatches } = decide(state, 'retry', delayMs)
  const key = { groupId: 'g', topicId: zeroUuid, partition: 0 }
  const times = { createTimestamp: 0, writeTimestamp: 0 }
  const epochs = { snapshotEpoch: 0, stateEpoch: 0, leaderEpoch: 0 }
  const value = {
    ...times,
    ...epochs,
    startOffset: 0,
    deliveryCompleteCount: 0,
    stateBatches,
    roster: null,
    logPosition: null,
  }
  const stored = shareRecordCodec.encode({ key, value })
  const loaded = new SharePartition(0, shareRecordCodec.decode(stored.key, stored.value)!.value!.stateBatches, at(1000))
  loaded.endDelays(at(1000, delayMs - 1))
  expect(deliver(loaded)).toEqual([])
  loaded.endDelays(at(1000, delayMs))
  expect(deliver(loaded)).toHaveLength(1)
})

test('a retry that was stored without its delay waits until its due time', () => {
  const retry = { sequence: 1, deliveries: 1, attempts: 1, dueMs: 5300, delayMs: -1 }
  const loaded = new SharePartition(0, [{ ...job, deliveryState: 0, deliveryCount: 0, retry }], at(1000))
  expect(loaded.nextDue).toEqual(at(5300, 4300))
})

test('a late write of a crash does not undo a later retry', () => {
  const state = new SharePartition(0, [])
  deliver(state)
  state.release('worker', rules)
  const crash = state.beginWrite()
  state.onStored(crash.writeId)
  deliver(state)
  const { stateBatches } = decide(state, 'retry', 300)
  expect(mergeBatches(stateBatches, crash.stateBatches, 0)).toEqual(stateBatches)
  expect(mergeBatches(crash.stateBatches, stateBatches, 0)).toEqual(stateBatches)
})

test('a job can be cancelled while it waits, but not while it runs or after its end', () => {
  const state = new SharePartition(0, [])
  deliver(state)
  expect(decide(state, 'cancel').error).toBe('INVALID_RECORD_STATE')
  decide(state, 'postpone', 300)
  expect(decide(state, 'cancel').error).toBeUndefined()
  expect(decide(state, 'cancel').error).toBe('INVALID_RECORD_STATE')
  expect(state.jobTotals).toEqual({ done: 0, failed: 0, cancelled: 1, skipped: 0 })
})

test('the age of a lock counts from its acquisition, also after two locks were renewed together', () => {
  const state = new SharePartition(0, [])
  for (const offset of [0, 1]) {
    state.acquire([{ firstOffset: offset, lastOffset: offset, deliveryCount: 1 }], 'worker', 100 + 200 * offset, 1000)
  }
  const renewal = { firstOffset: 0, lastOffset: 1, acknowledgeTypes: [acknowledgeTypes.renew] }
  expect(state.acknowledge('worker', [renewal], rules, 9000)).toBeUndefined()
  expect(state.longestLockMs(5000)).toBe(4900)
  decide(state, 'done')
  expect(state.longestLockMs(5000)).toBe(4700)
  decide(state, 'retry', 0, { firstOffset: 1, lastOffset: 1 })
  expect(state.longestLockMs(5000)).toBe(0)
})

test('no record enters a window in which 10,000 jobs wait for a retry', () => {
  const state = new SharePartition(0, [])
  const range = { firstOffset: 0, lastOffset: 9989 }
  deliver(state, range)
  decide(state, 'retry', 300, range)
  expect(state.room(2000)).toBe(10)
})

test.each([
  ['without its delay, as in 0.5', '16', '00', -1],
  ['with its delay', '1c', '01000400000005', 5],
])("a retry is stored as a tagged field behind Kafka's fields of its batch, %s", (_, size, tags, delayMs) => {
  const { key } = shareRecordCodec.encode({ key: { groupId: 'g', topicId: zeroUuid, partition: 0 }, value: null })
  const batch = `${'0000000000000007'.repeat(2)}000000`
  const retry = [`01904e${size}01`, '00000001', '00000002', '00000003', '0000000000000004', tags].join('')
  const value = Buffer.from(`0000${'00'.repeat(36)}02${batch}${retry}00`, 'hex')
  expect(shareRecordCodec.decode(key, value)?.value?.stateBatches).toEqual([
    {
      clearedUntilMs: 0,
      firstOffset: 7,
      lastOffset: 7,
      deliveryState: 0,
      deliveryCount: 0,
      retry: { sequence: 1, deliveries: 2, attempts: 3, dueMs: 4, delayMs },
    },
  ])
})

test('due retries and new jobs take turns, however many fetches get nothing between them', () => {
  const state = new SharePartition(0, [])
  const backlog = { firstOffset: 0, lastOffset: 3 }
  deliver(state, backlog)
  decide(state, 'retry', 0, backlog)
  const delivered = [0, 1, 2, 3].map(() => {
    // A rate hands out nothing to the first of these looks.
    const [, firstOffset] = [state.turnOffset, state.turnOffset]
    return deliver(state, { firstOffset, lastOffset: firstOffset })[0]!.firstOffset
  })
  expect(delivered).toEqual([0, 4, 1, 5])
})

test('a window is full of retries only if they, and not the running jobs, leave no room', () => {
  const state = new SharePartition(0, [])
  const jobs = { firstOffset: 0, lastOffset: 9999 }
  deliver(state, jobs)
  expect(state.isFullOfRetries(10_000)).toBe(false)
  decide(state, 'retry', 1000, jobs)
  expect(state.isFullOfRetries(2000)).toBe(true)
})

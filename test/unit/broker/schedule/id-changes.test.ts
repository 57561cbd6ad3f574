import { expect, test } from 'vitest'
import { decide, type IdRecords } from '../../../../src/broker/schedule/id-changes.ts'
import { type IdChange, type JobOptions, parseChange } from '../../../../src/foundation/jobs/index.ts'

const nowMs = 1000
const termsOf = (token: string): JobOptions => ({
  topic: 'jobs',
  token,
  unique: { forMs: 500 },
  track: { group: 'workers', forMs: 500 },
})
const keptA = { token: 'A', queuedAtMs: 900, offset: 5, untilMs: 1400 }
const [jobA, jobB] = [
  { offset: -1, token: 'A', isTracked: true },
  { offset: 7, token: 'B', isTracked: true },
]
const wire = { id: 'a', jobs: [jobA], jobOptions: null, keptForMs: -1, seenOffset: -1, seenMs: -1 }

/** The records of the id "a", in words. A is a job that has reached the queue, and B is a pending one. */
function recordsOf(words: string): IdRecords {
  const has = (word: string) => words.split(' ').includes(word)
  const content = { key: Buffer.from('a'), value: Buffer.from('1'), headers: [] }
  const pending = { offset: 7, dueMs: has('due') ? 0 : 2000, isOnItsWay: has('due'), isRepeated: has('repeated') }
  const ends = { isDone: has('done'), isCancelled: has('cancelled'), failedOffset: has('failed') ? 6 : undefined }
  return {
    id: Buffer.from('a'),
    pending: has('B') ? [{ ...pending, jobOptions: termsOf('B'), content }] : [],
    queued: has('A') ? keptA : undefined,
    hold: has('held') ? keptA : has('held-by-other') ? { ...keptA, token: 'C' } : undefined,
    states: new Map([['A', { ...ends, isRunning: has('running') }]]),
  }
}

const revive = { kind: 'revive', jobOptions: JSON.stringify(termsOf('A')), seenOffset: 10 }

// The last column has the keys that are written, with a minus for a tombstone. Undefined: the change waits.
test.for<[records: string, change: Partial<typeof wire> | object, outcomes: string | undefined, written?: string]>([
  ['A held', { kind: 'cancel' }, 'cancelled', 'cancel:A -hold:a'],
  ['A held running', { kind: 'cancel' }, 'running', 'cancel:A -hold:a'],
  ['A cancelled', { kind: 'cancel' }, 'was-cancelled', ''],
  ['A held done', { kind: 'cancel' }, 'ended', ''],
  ['A held failed', { kind: 'cancel' }, 'ended', ''],
  ['held', { kind: 'cancel' }, 'unknown', ''],
  ['A held-by-other', { kind: 'cancel' }, 'cancelled', 'cancel:A'],
  ['B', { kind: 'cancel', jobs: [jobB] }, 'cancelled', '-a cancel:B job:a'],
  ['B repeated', { kind: 'cancel', jobs: [jobB] }, 'unknown', '-a'],
  ['A held B due', { kind: 'cancel', jobs: [jobB] }, 'cancelled', '-a'],
  ['A held done B', { kind: 'cancel', jobs: [jobB, jobA] }, 'cancelled ended', '-a cancel:B job:a -hold:a'],
  ['A held', { kind: 'cancel', jobs: [jobB] }, 'gone', ''],
  ['A held', { kind: 'clear' }, 'cancelled', 'cancel:A -hold:a'],
  ['held', { kind: 'clear' }, 'unknown', '-hold:a'],
  ['A held failed', { kind: 'clear' }, 'ended', '-hold:a'],
  ['A held failed', { kind: 'clear', seenMs: 900 }, 'ended', ''],
  ['A held done', { kind: 'clear' }, 'ended', ''],
  ['A held done', { kind: 'forget' }, 'changed', '-hold:a'],
  ['A held-by-other', { kind: 'forget' }, 'changed', ''],
  ['B due', { kind: 'forget', jobs: [jobB] }, undefined],
  ['B', { kind: 'resume', jobs: [jobB] }, 'changed', 'a'],
  ['B held', { kind: 'resume', jobs: [jobB] }, 'held', ''],
  ['A', { kind: 'resume', jobs: [jobB] }, 'gone', ''],
  ['A failed', revive, 'changed', '-free:A -withdrawn:a -run:A -failed:A hold:a job:a'],
  ['A failed', { ...revive, seenOffset: 6 }, 'gone', ''],
  ['A failed held-by-other', revive, 'held', ''],
  ['A cancelled', revive, 'was-cancelled', ''],
  ['A done', revive, 'ended', ''],
])('with the records "%s", the change %j is %s, and writes "%s"', ([words, fields, outcomes, written]) => {
  const decision = decide(parseChange({ kind: '', ...wire, ...fields }) as IdChange, recordsOf(words), nowMs)
  const keys = decision?.records.map(
    ({ key, value }) => (value ? '' : '-') + Buffer.from(key!).toString('latin1').replace('\xff', ''),
  )
  expect([decision?.outcomes.join(' '), keys?.join(' ')]).toEqual([outcomes, written])
})

test.for([
  [{ kind: 'remove' }, 'A change must be one of'],
  [{ kind: 'cancel', id: 'a'.repeat(2001) }, 'at most 2000 bytes'],
  [{ ...revive, jobs: [jobB] }, 'needs the terms of its job'],
  [{ ...revive, jobOptions: '{}', jobs: [{ ...jobA, token: '' }] }, 'needs the terms of its job'],
] as const)('parseChange refuses invalid change %#', ([fields, reason]) => {
  expect(parseChange({ ...wire, ...fields })).toContain(reason)
})

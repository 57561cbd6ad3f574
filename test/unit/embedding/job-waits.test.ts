import { expect, test } from 'vitest'
import { JobWaits } from '../../../src/embedding/manual-clock/job-waits.ts'
import type { DueJobs } from '../../../src/embedding/manual-clock/worked-queues.ts'

const job = (offset: number, more: Partial<DueJobs> = {}): DueJobs[] => [
  { partition: 0, firstOffset: offset, lastOffset: offset, isRunning: true, retryCount: 0, deliveryCount: 1, ...more },
]

/** One queue, whose due jobs are a function of the real time. Each poll takes `pollMs`, of which `busyMs` are busy. */
function setUp(dueAt: (nowMs: number) => DueJobs[], { pollMs = 10, busyMs = 0 } = {}) {
  let polls = 0
  const warnings: string[] = []
  const queue = () => {
    const due = dueAt(polls * pollMs)
    const addedCount = due[0]?.lastOffset ?? 0
    const hasRetries = due.some(({ retryCount }) => retryCount > 0)
    return { id: 'q', groupId: 'mailers', topic: 'mail', due, hasRetries, addedCount, scheduledCount: () => 500 }
  }
  const set = (_delayMs: number, callback: () => void) => {
    polls++
    callback()
    return { cancel() {} }
  }
  const clock = { now: () => 0, monotonic: () => polls * pollMs }
  const platform = { clock, timers: { set, defer() {} }, loopTimes: () => ({ busyMs: polls * busyMs, cpuMs: 0 }) }
  const waits = new JobWaits({ all: () => [queue()] }, platform, (message) => warnings.push(message))
  /** Returns the real time that a jump of so many steps takes. */
  const jump = async (stepCount = 1, distanceMs = 86_400_000) => {
    const [startMs, steps] = [clock.monotonic(), waits.begin(distanceMs)]
    for (let step = 0; step < stepCount; step++) await steps.beforeStep(60_000, false)
    return clock.monotonic() - startMs
  }
  return { jump, warnings }
}

test('a handler that hangs costs one jump 2 s, and each jump says that it leaves the job', async () => {
  const { jump, warnings } = setUp(() => job(0))
  expect([await jump(5), await jump(5)]).toEqual([2010, 0])
  expect(warnings).toEqual([expect.stringContaining('for 2 s'), expect.stringContaining('an earlier call')])
})

test('each further handler that hangs costs a quarter of a second', async () => {
  const { jump } = setUp((nowMs) => (nowMs < 2010 ? job(0) : [...job(0), ...job(1)]))
  expect(await jump(5)).toBe(2270)
})

test('a short jump waits no longer than the time that it skips, and a longer one waits again', async () => {
  const { jump, warnings } = setUp((nowMs) => (nowMs < 1500 ? job(0) : []))
  expect([await jump(1, 100), await jump()]).toEqual([110, 1390])
  expect(warnings).toEqual([expect.stringContaining('the 100 ms that it skips')])
})

test.for([
  ['busy', { pollMs: 10, busyMs: 10 }],
  ['stopped', { pollMs: 1000 }],
] as const)('a handler is not given up for the time in which the process is %s', async ([, times]) => {
  const { jump, warnings } = setUp((nowMs) => (nowMs < 8000 ? job(0) : []), times)
  expect([await jump(), warnings]).toEqual([8000, []])
})

test.for([
  ['slow handlers', (nowMs: number) => job(Math.floor(nowMs / 100)), 2400, 'slept for 2 s in all'],
  [
    'slow retries',
    (nowMs: number) => job(Math.floor(nowMs / 1000), { retryCount: 1 }),
    11_000,
    'for 10 s at one moment',
  ],
  ['new jobs', (nowMs: number) => job(nowMs), 5020, 'over 2000 jobs were added'],
  ['retries', (nowMs: number) => job(0, { retryCount: nowMs / 10 }), 2020, 'retried over 200 times'],
] as const)('a jump ends beside %s without end, and says why', async ([, dueAt, tookMs, reason]) => {
  const { jump, warnings } = setUp(dueAt)
  expect([await jump(5), warnings]).toEqual([tookMs, [expect.stringContaining(reason)]])
})

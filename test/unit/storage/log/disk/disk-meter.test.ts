import { expect, test } from 'vitest'
import { DiskMeter } from '../../../../../src/storage/log/disk/disk-meter.ts'
import { DiskTally } from '../../../../../src/storage/log/disk/disk-tally.ts'

/** Ends each commit, and tells after each whether the disk is the limit. */
function limitsAfter(commits: readonly (readonly [endMs: number, durationMs: number])[]) {
  let nowMs = 0
  const tally = new DiskTally()
  const meter = new DiskMeter(tally, { clock: { monotonic: () => nowMs }, timers: { defer() {} } } as never)
  return commits.map(([endMs, durationMs]) => {
    nowMs = endMs
    tally.add('endedCommits')
    tally.add('commitMs', durationMs)
    meter.onCommit(endMs, durationMs, true)
    return meter.isLimit
  })
}

test('a window lasts twice as long as its longest commit, so that long syncs show a busy disk', () => {
  expect(
    limitsAfter([
      [1, 1],
      [1000, 999],
      [2000, 1000],
    ]),
  ).toEqual([false, false, true])
})

test('a commit that stalled for a minute ends its window at once', () => {
  expect(
    limitsAfter([
      [1, 1],
      [60_000, 59_999],
    ]),
  ).toEqual([false, true])
})

test.each([
  { slowWindows: 1, isRemembered: false },
  { slowWindows: 2, isRemembered: true },
])('$slowWindows slow windows count as a full disk afterwards: $isRemembered', ({ slowWindows, isRemembered }) => {
  let nowMs = 0
  const tally = new DiskTally()
  const meter = new DiskMeter(tally, { clock: { monotonic: () => nowMs }, timers: { defer() {} } } as never)
  const commitFor = (totalMs: number, durationMs: number) => {
    for (let count = 0; count < totalMs / 100; count++) {
      nowMs += 100
      tally.add('endedCommits')
      tally.add('commitMs', durationMs)
      meter.onCommit(nowMs, durationMs, true)
    }
  }
  commitFor(400, 1)
  commitFor(400 * slowWindows, 100)
  expect(meter.wasLimitLately).toBe(true)
  commitFor(2000, 1)
  expect(meter.wasLimitLately).toBe(isRemembered)
  commitFor(8000, 1)
  expect(meter.wasLimitLately).toBe(false)
})

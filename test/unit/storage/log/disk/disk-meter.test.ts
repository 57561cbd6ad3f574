import { expect, test } from 'vitest'
import { DiskMeter } from '../../../../../src/storage/log/disk/disk-meter.ts'
import { DiskTally } from '../../../../../src/storage/log/disk/disk-tally.ts'

/** Ends each commit, and returns the end and the MB/s of each window. */
function windowsOf(commits: readonly (readonly [endMs: number, durationMs: number, megabytes: number])[]) {
  const tally = new DiskTally()
  const meter = new DiskMeter(tally, { clock: { monotonic: () => 0 }, timers: { defer() {} } } as never)
  return commits.flatMap(([endMs, durationMs, megabytes]) => {
    tally.add('endedCommits')
    tally.add('diskBytes', megabytes * 1e6)
    const reading = meter.onCommit(endMs, durationMs, true)
    return reading === undefined ? [] : `${endMs}: ${reading.rate / 1000}`
  })
}

test('long syncs that end together show the rate that the disk has held', () => {
  expect(
    windowsOf([
      [600, 600, 2],
      [1000, 1000, 38],
      [2000, 50, 40],
      [2400, 50, 16],
    ]),
  ).toEqual(['2000: 40', '2400: 40'])
})

test('a commit that stalled for a minute ends its window at once', () => {
  expect(windowsOf([[60_000, 60_000, 60]])).toEqual(['60000: 1'])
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

import { expect, test } from 'vitest'
import { CommitRoute } from '../../../../../src/storage/log/disk/commit-route.ts'
import { DiskMeter } from '../../../../../src/storage/log/disk/disk-meter.ts'
import { DiskTally } from '../../../../../src/storage/log/disk/disk-tally.ts'

const windowMs = 400

function newDisk(mode: CommitRoute['mode'] = 'auto') {
  let nowMs = 0
  const tally = new DiskTally()
  const route = new CommitRoute(mode, 65_536)
  const meter = new DiskMeter(tally, { clock: { monotonic: () => nowMs }, timers: { defer() {} } } as never)
  const kibibytes = () => route.ownSyncBytes / 1024
  /** Half of the bytes go to the journal while the size is at its largest, unless the logs are large enough to avoid it. */
  const pass = (count: number, megabytesPerSecond: number, isLimit = true, areLogsLarge = false) => {
    for (let window = 0; window < count; window++) {
      const bytes = megabytesPerSecond * 1000 * windowMs
      tally.add('endedCommits', 10)
      tally.add('commitMs', isLimit ? 1000 : 10)
      tally.add('commitBytes', bytes)
      tally.add('diskBytes', bytes)
      tally.add('journalBytes', kibibytes() === 512 && (route.prefersJournal || !areLogsLarge) ? bytes / 2 : 0)
      nowMs += windowMs
      route.follow(meter.onCommit(nowMs, 1, true)!)
    }
  }
  /** Commits of 6.4 ms follow each other, so the disk is busy, but no commit waits for another. */
  const passOneAtATime = (count: number) => {
    for (let window = 0; window < count; window++) {
      tally.add('endedCommits', 56)
      tally.add('commitMs', 56 * 6.4)
      tally.add('commitBytes', 56 * 131_072)
      tally.add('diskBytes', 56 * 131_072)
      nowMs += windowMs
      route.follow(meter.onCommit(nowMs, 1, true)!)
    }
  }
  const secondsUntil = (isDone: () => boolean, passOne: () => void) => {
    const startMs = nowMs
    while (!isDone() && nowMs < startMs + 600_000) passOne()
    expect(isDone()).toBe(true)
    return Math.round((nowMs - startMs) / 1000)
  }
  /** The logs' own syncs reach only 30 MB/s, until the size is at its largest. */
  const runShortOfOperations = () =>
    secondsUntil(
      () => kibibytes() === 512,
      () => pass(1, 30),
    )
  const secondsUntilNextTry = () =>
    secondsUntil(
      () => kibibytes() < 512,
      () => pass(1, 100),
    )
  return { route, kibibytes, pass, passOneAtATime, secondsUntil, runShortOfOperations, secondsUntilNextTry }
}

/** A disk whose producers have filled it at 100 MB/s, so that its logs sync themselves from 32 KiB. */
function fullDisk() {
  const disk = newDisk()
  disk.pass(12, 100) // The journal's first trial ends within these windows.
  expect(disk.kibibytes()).toBe(32)
  return disk
}

test('a disk that is short of operations tries a smaller size after 8 s, after 32 s, and then every 40 s', () => {
  const { runShortOfOperations, secondsUntilNextTry } = fullDisk()
  const waits = [1, 2, 3, 4].map(() => {
    runShortOfOperations()
    return secondsUntilNextTry()
  })
  expect(waits).toEqual([8, 32, 40, 40])
})

test('two slow windows do not end the wait for the next try', () => {
  const { pass, runShortOfOperations, secondsUntilNextTry } = fullDisk()
  runShortOfOperations()
  pass(3, 100)
  pass(2, 70)
  expect(secondsUntilNextTry()).toBe(6)
})

test('a shortage of operations that comes minutes after the last one has the shortest wait', () => {
  const { pass, runShortOfOperations, secondsUntilNextTry } = fullDisk()
  runShortOfOperations()
  secondsUntilNextTry()
  pass(240, 100)
  runShortOfOperations()
  expect(secondsUntilNextTry()).toBe(8)
})

test('one slow window at the limit, as a busy processor causes it, does not raise the size', () => {
  const { kibibytes, pass } = fullDisk()
  pass(2, 40, false)
  pass(1, 40)
  expect(kibibytes()).toBe(32)
})

test('commits that run one at a time, as those of slowed producers, show no shortage of operations', () => {
  const { route, kibibytes, passOneAtATime } = fullDisk()
  passOneAtATime(20)
  expect([route.state, kibibytes()]).toEqual(['short-of-bytes', 32])
})

test('after a pause of the producers, large logs that are short of operations return to the journal within a second', () => {
  const { route, pass, runShortOfOperations, secondsUntil } = fullDisk()
  runShortOfOperations()
  pass(5, 100)
  pass(1, 10, false)
  expect(route.prefersJournal).toBe(false)
  expect(
    secondsUntil(
      () => route.prefersJournal,
      () => pass(1, 30, true, true),
    ),
  ).toBe(1)
})

test('one window at the limit, as the first appends to a new topic cause it, does not lower the size', () => {
  const { kibibytes, pass } = newDisk()
  pass(1, 30)
  pass(5, 80, false)
  expect(kibibytes()).toBe(512)
})

test('a disk that has not been the limit for 10 s returns to the journal, although its rate stays high', () => {
  const { kibibytes, pass, secondsUntil } = fullDisk()
  const seconds = secondsUntil(
    () => kibibytes() === 512,
    () => pass(1, 90, false),
  )
  expect(seconds).toBe(10)
  pass(200, 100, false)
  expect(kibibytes()).toBe(512)
})

test('a disk that idles for 2 s, as when producers wait for another node, does not return to the journal', () => {
  const { kibibytes, pass } = fullDisk()
  pass(110, 100)
  pass(5, 10, false)
  expect(kibibytes()).toBe(32)
})

test('if the journal makes the disk the limit again, the next return to the journal waits for 40 s', () => {
  const { kibibytes, pass, secondsUntil, secondsUntilNextTry } = fullDisk()
  const secondsUntilReturn = () =>
    secondsUntil(
      () => kibibytes() === 512,
      () => pass(1, 90, false),
    )
  secondsUntilReturn()
  expect(secondsUntilNextTry()).toBe(1)
  expect(secondsUntilReturn()).toBe(40)
  pass(100, 90, false)
  secondsUntilNextTry()
  expect(secondsUntilReturn()).toBe(10)
})

test('the state names what the disk is short of', () => {
  const { route, pass, runShortOfOperations } = fullDisk()
  expect(route.state).toBe('short-of-bytes')
  runShortOfOperations()
  expect(route.state).toBe('short-of-operations')
  pass(1, 10, false)
  expect(route.state).toBe('usual')
})

test('log.journal.mode=always keeps a disk that is short of bytes with the journal', () => {
  const { route, pass } = newDisk('always')
  pass(12, 100)
  expect(route.state).toBe('always')
  expect(route.choosesOwnSync(400_000, 400_000, false, 1)).toBe(false)
})

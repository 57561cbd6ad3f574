import { describe, expect, test } from 'vitest'
import { scaled } from '../../../../support/scale.ts'
import { seedsOf, seriesLength } from '../../../../support/seeds.ts'
import { crashPointOf, type JournalRun, runJournal } from './run.ts'

/** Seeds that crash step by step. Each takes about 20 seconds for all steps. */
const sweptSeeds = scaled(1, 'ROOKERY_JOURNAL_SEEDS')
/** The long series leaves out no step. */
const stride = sweptSeeds === 1 ? 3 : 1

async function run(options: JournalRun) {
  try {
    return await runJournal(options)
  } catch (cause) {
    throw new Error(`${JSON.stringify(options)}: ${(cause as Error).message}`, { cause })
  }
}

describe('with the write-ahead journal, no acknowledged record is lost and no removed record comes back', {
  timeout: 3_600_000,
}, () => {
  test('after a crash at any step of a workload', async () => {
    for (const seed of seedsOf(sweptSeeds)) {
      const { workloadEvents } = await run({ seed })
      expect(workloadEvents).toBeGreaterThan(300)
      for (let crashAfter = 0; crashAfter < workloadEvents; crashAfter += stride) await run({ seed, crashAfter })
    }
  })

  test('after a power loss at every step of a journal replay', async () => {
    for (const seed of seedsOf(sweptSeeds)) {
      const options = { seed, crashAfter: crashPointOf(seed), changes: ['truncate'] as const }
      let replayCrashAfter = 0
      while ((await run({ ...options, replayCrashAfter })).wasReplayInterrupted) replayCrashAfter++
      expect(replayCrashAfter).toBeGreaterThan(50)
    }
  })

  test('after a crash in each of many workloads', { tags: 'long' }, async () => {
    const total = { checkpoints: 0, journalBytes: 0 }
    const seeds = stride === 1 ? 300 * sweptSeeds : seriesLength(40, 100)
    for (const seed of seedsOf(seeds)) {
      const result = await run(seed % 4 === 0 ? { seed } : { seed, crashAfter: crashPointOf(seed) })
      total.checkpoints += result.checkpoints
      total.journalBytes += result.journalBytes
    }
    expect(total.checkpoints).toBeGreaterThan(seeds)
    expect(total.journalBytes).toBeGreaterThan(seeds * 20_000)
  })
})

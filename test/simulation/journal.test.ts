import { describe, expect, test } from 'vitest'
import { seriesLength } from '../support/seeds.ts'
import { crashPointOf, type JournalRun, runJournal } from './journal/run.ts'

/** Seeds that crash step by step, from 1 on. Each takes about 20 seconds for all steps. */
const sweptSeeds = Number(process.env.ROOKERY_JOURNAL_SEEDS ?? 1)
/** The long series leaves out no step. */
const stride = process.env.ROOKERY_JOURNAL_SEEDS === undefined ? 3 : 1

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
  test('after a crash at any step of a workload', { tags: 'long' }, async () => {
    for (let seed = 1; seed <= sweptSeeds; seed++) {
      const { workloadEvents } = await run({ seed })
      expect(workloadEvents).toBeGreaterThan(300)
      for (let crashAfter = 0; crashAfter < workloadEvents; crashAfter += stride) await run({ seed, crashAfter })
    }
  })

  test('after a power loss at every step of a journal replay', async () => {
    for (let seed = 1; seed <= sweptSeeds; seed++) {
      const options = { seed, crashAfter: crashPointOf(seed), changes: ['truncate'] as const }
      let replayCrashAfter = 0
      while ((await run({ ...options, replayCrashAfter })).wasReplayInterrupted) replayCrashAfter++
      expect(replayCrashAfter).toBeGreaterThan(50)
    }
  })

  test('after a crash in each of many workloads', async () => {
    const total = { checkpoints: 0, journalBytes: 0 }
    const seeds = stride === 1 ? 300 * sweptSeeds : seriesLength(40, 100)
    for (let seed = 1; seed <= seeds; seed++) {
      const result = await run(seed % 4 === 0 ? { seed } : { seed, crashAfter: crashPointOf(seed) })
      total.checkpoints += result.checkpoints
      total.journalBytes += result.journalBytes
    }
    expect(total.checkpoints).toBeGreaterThan(seeds)
    expect(total.journalBytes).toBeGreaterThan(seeds * 20_000)
  })
})

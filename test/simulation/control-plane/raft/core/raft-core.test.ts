import { describe, expect, test } from 'vitest'
import { scaled } from '../../../../support/scale.ts'
import { seedsOf, seriesLength } from '../../../../support/seeds.ts'
import { runQuietly } from './quiet.ts'
import { type RunResult, Simulator } from './simulator.ts'

const seedCount = scaled(seriesLength(20, 100), 'ROOKERY_RAFT_SEEDS')

const eventsPerSeed = 5000

function run(seed: number): RunResult {
  try {
    return new Simulator(seed).run(eventsPerSeed)
  } catch (cause) {
    const replay = `npm run simulate -- --raft-core --seeds 1 --from ${seed}`
    throw new Error(`Seed ${seed} failed: ${(cause as Error).message}\nReplay it alone: ${replay}`, { cause })
  }
}

describe('simulated Raft cores', () => {
  test('keep every safety property under faults, and come together after them', { timeout: 3_600_000 }, () => {
    const seeds = seedsOf(seedCount)
    const results = seeds.map(run)
    // A run in which nothing happens shows nothing.
    const total = (value: (result: RunResult) => number) => results.reduce((sum, result) => sum + value(result), 0)
    expect(total((result) => result.events)).toBeGreaterThanOrEqual(seeds.length * eventsPerSeed)
    expect(total((result) => result.committed)).toBeGreaterThan(seeds.length * 100)
    expect(total((result) => result.maxTerm)).toBeGreaterThan(seeds.length * 3)
    expect(total((result) => result.snapshotsInstalled)).toBeGreaterThan(seeds.length / 2)
    expect(total((result) => result.membershipsCommitted)).toBeGreaterThan(seeds.length)
    expect(total((result) => result.handovers)).toBeGreaterThan(seeds.length / 2)
    expect(total((result) => result.wipes)).toBeGreaterThan(seeds.length / 10)
  })

  // A voter is added and removed, and restarts before it has stored that either is committed. The leader's disk is then lost.
  test('elect a removed voter whose log is the longest', () => {
    expect(run(1_798_997_041_619).committed).toBeGreaterThan(52)
  })

  test('do the same again for the same seed', () => {
    for (const seed of [3, 5, 8]) expect(run(seed)).toEqual(run(seed))
    expect(run(3).traceHash).not.toBe(run(4).traceHash)
  })
})

test('three voters and an observer keep their leader for 24 hours without faults', {
  timeout: 3_600_000,
  tags: 'long',
}, () => {
  const result = runQuietly({ hours: 24, seed: 7 })
  expect(result).toMatchObject({ leaders: 1, term: 1, observerIndex: result.commitIndex })
  expect(result.commitIndex).toBeGreaterThan(24 * 60)
})

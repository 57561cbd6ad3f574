import { describe, expect, test } from 'vitest'
import { badDiskBugs } from './bad-disks/bugs.ts'
import { runBadDisks } from './bad-disks/run.ts'
import { PropertyViolation } from './checkers/checker.ts'

const seedCount = Number(process.env.ROOKERY_DISK_SEEDS ?? 40)
/** Each planted bug shows within this many seeds. */
const seedsForABug = 150

test('three brokers with failing disks keep acknowledged records', { timeout: 3_600_000 }, async () => {
  const totals = { acked: 0, repairs: 0 }
  for (let seed = 1; seed <= seedCount; seed++) {
    // The seed also chooses the scenario, by its last digit.
    const threads = seed % 3 === 0
    const { acked, repairs } = await runBadDisks({ seed, threads }).catch((cause: Error) => {
      const replay = `npm run simulate -- --bad-disks${threads ? ' --threads' : ''} --seeds 1 --from ${seed}`
      throw new Error(`Seed ${seed} failed: ${cause.message}\nReplay it alone: ${replay}`, { cause })
    })
    totals.acked += acked
    totals.repairs += repairs
  }
  expect(totals.acked).toBeGreaterThan(seedCount * 10)
  expect(totals.repairs).toBeGreaterThanOrEqual(Math.floor(seedCount / 20))
})

test.each(['restoredCopy', 'fullFollower'] as const)(
  'they get over the scenario %s',
  async (scenario) => {
    for (const seed of [1, 2]) await expect(runBadDisks({ seed, scenario })).resolves.toBeDefined()
  },
  600_000,
)

test.each([
  ['a base offset under lost indexes', 40_136],
  ['a leader epoch that a follower would copy', 41_552],
  ['the uncommitted tail of the longest log', 42_983],
  ['the stored leader epochs of a replica in doubt', 50_682],
])('they get over a flipped bit in %s', async (_, seed) => {
  await expect(runBadDisks({ seed })).resolves.toBeDefined()
})

describe('the simulation of failing disks finds the bug when', () => {
  test.each(Object.entries(badDiskBugs))('%s', { timeout: 3_600_000 }, async (_name, bug) => {
    const takeBack = bug.install()
    try {
      for (let seed = bug.firstSeed; seed < bug.firstSeed + seedsForABug; seed++) {
        try {
          await runBadDisks({ seed, scenario: bug.scenario })
        } catch (error) {
          expect(error).toBeInstanceOf(PropertyViolation)
          expect((error as PropertyViolation).property).toMatch(bug.property)
          return
        }
      }
    } finally {
      takeBack()
    }
    expect.fail(`not within ${seedsForABug} seeds`)
  })
})

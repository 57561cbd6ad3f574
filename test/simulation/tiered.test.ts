import { expect, onTestFinished, test } from 'vitest'
import { PropertyViolation } from './checkers/checker.ts'
import { tieredBugs } from './tiered/bugs.ts'
import { runTiered } from './tiered/run.ts'

const seedCount = Number(process.env.ROOKERY_TIERED_SEEDS ?? 10)
const seedsForABug = 8
const timeout = 3_600_000

test('a tiered topic keeps its records under a store that fails', { timeout }, async () => {
  const totals = { remoteRecords: 0, transactions: 0, storeErrors: 0, deletedSlices: 0 }
  for (let seed = 1; seed <= seedCount; seed++) {
    const threads = seed % 3 === 0
    const result = await runTiered({ seed, threads }).catch((cause: Error) => {
      const replay = `npm run simulate -- --tiered${threads ? ' --threads' : ''} --seeds 1 --from ${seed}`
      throw new Error(`Seed ${seed} failed: ${cause.message}\nReplay it alone: ${replay}`, { cause })
    })
    for (const key of Object.keys(totals) as (keyof typeof totals)[]) totals[key] += result[key]
  }
  for (const [key, total] of Object.entries(totals)) expect(total, key).toBeGreaterThan(0)
})

test('a share fetch does not wait for a store that hangs', { timeout }, async () => {
  await expect(runTiered({ seed: 5, steps: ['outage'] })).resolves.toBeDefined()
})

test.each(Object.entries(tieredBugs))(
  'the simulation of tiered storage finds the bug when %s',
  { timeout },
  async (_, bug) => {
    onTestFinished(bug.install())
    // A bug may break another invariant first.
    const broken: string[] = []
    for (let seed = 1; seed <= seedsForABug && !broken.includes(bug.property); seed++) {
      await runTiered({ seed, steps: bug.steps }).catch((error: unknown) => {
        if (!(error instanceof PropertyViolation)) throw error
        broken.push(error.property)
      })
    }
    expect(broken).toContain(bug.property)
  },
)

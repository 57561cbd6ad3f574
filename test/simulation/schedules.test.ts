import { expect, onTestFinished, test } from 'vitest'
import { scheduleBugs } from './schedules/bugs.ts'
import { runSchedules } from './schedules/run.ts'

const seedCount = Number(process.env.ROOKERY_SCHEDULE_SEEDS ?? 1)
const seedsForABug = 40
const timeout = 3_600_000

test.each(['', 'threads', 'zookeeper'] as const)(
  'each due record is delivered once, and no cancelled one, under random faults (%s)',
  { timeout },
  async (mode) => {
    const totals = { deliveries: 0, replacements: 0, cancellations: 0 }
    for (let seed = 1; seed <= seedCount; seed++) {
      const options = { seed, threads: mode === 'threads', zookeeper: mode === 'zookeeper' }
      const result = await runSchedules(options).catch((cause: Error) => {
        const replay = `npm run simulate -- --schedules${mode && ` --${mode}`} --seeds 1 --from ${seed}`
        throw new Error(`Seed ${seed} failed: ${cause.message}\nReplay it alone: ${replay}`, { cause })
      })
      for (const key of Object.keys(totals) as (keyof typeof totals)[]) totals[key] += result[key]
    }
    for (const [key, total] of Object.entries(totals)) expect(total, key).toBeGreaterThanOrEqual(seedCount)
  },
)

test.each(Object.entries(scheduleBugs))(
  'the simulation of a schedule topic finds the bug when %s',
  { timeout },
  async (_name, bug) => {
    onTestFinished(bug.install())
    const search = async () => {
      for (let seed = 1; seed <= seedsForABug; seed++) await runSchedules({ seed, faults: [] })
    }
    await expect(search()).rejects.toThrow(bug.property)
  },
)

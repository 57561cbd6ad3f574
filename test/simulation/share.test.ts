import { expect, onTestFinished, test } from 'vitest'
import { shareBugs } from './share/bugs.ts'
import { runQueue } from './share/run.ts'

const seedCount = Number(process.env.ROOKERY_QUEUE_SEEDS ?? 2)
/** Most seeds show each bug. */
const seedsForABug = 30
const timeout = 3_600_000

test('a share group delivers every record within its rules under random faults', { timeout }, async () => {
  const totals = { acceptances: 0, redeliveries: 0, deadLetters: 0, loads: 0 }
  for (let seed = 1; seed <= seedCount; seed++) {
    const result = await runQueue({ seed }).catch((cause: Error) => {
      const replay = `npm run simulate -- --queues --seeds 1 --from ${seed}`
      throw new Error(`Seed ${seed} failed: ${cause.message}\nReplay it alone: ${replay}`, { cause })
    })
    for (const key of Object.keys(totals) as (keyof typeof totals)[]) totals[key] += result[key]
  }
  for (const [key, total] of Object.entries(totals)) expect(total, key).toBeGreaterThanOrEqual(2 * seedCount)
})

test.each(Object.entries(shareBugs))(
  'the simulation of a share group finds the bug when %s',
  { timeout },
  async (_name, bug) => {
    onTestFinished(bug.install())
    const search = async () => {
      for (let seed = 1; seed <= seedsForABug; seed++) await runQueue({ seed, faults: ['kill', 'stop'] })
    }
    await expect(search()).rejects.toThrow(bug.property)
  },
)

import { expect, onTestFinished, test } from 'vitest'
import { runBackups } from './copies/backup-run.ts'
import { backupBugs } from './copies/bugs.ts'

const seedCount = Number(process.env.ROOKERY_BACKUP_SEEDS ?? 2)
const firstSeed = Number(process.env.ROOKERY_BACKUP_SEED ?? 1)
const seedsForABug = 20
const timeout = 3_600_000

test('a restore gives back whatever a job reported, or verify and the metrics say that it cannot', {
  timeout,
}, async () => {
  const totals = { reports: 0, restoredTopics: 0, deletedTopics: 0, kills: 0 }
  for (let seed = firstSeed; seed < firstSeed + seedCount; seed++) {
    const result = await runBackups(seed).catch((cause: Error) => {
      throw new Error(`ROOKERY_BACKUP_SEED=${seed} failed: ${cause.message}`, { cause })
    })
    for (const key of Object.keys(totals) as (keyof typeof totals)[]) totals[key] += result[key]
  }
  for (const [key, total] of Object.entries(totals)) expect(total, key).toBeGreaterThan(0)
})

test.each(Object.entries(backupBugs))(
  'the simulation of backups finds the bug when %s',
  { timeout },
  async (_, bug) => {
    onTestFinished(bug.install())
    const search = async () => {
      for (let count = 0; count < seedsForABug; count++) await runBackups(bug.firstSeed + 2 * count)
    }
    await expect(search()).rejects.toThrow(bug.property)
  },
)

import { expect, onTestFinished, test } from 'vitest'
import { DeadLetterWriter } from '../../../../src/client/queue/dead-letter-writer.ts'
import { seedsOf } from '../../../support/seeds.ts'
import { runJobs } from './run.ts'

const timeout = 3_600_000

test('every job ends as done, failed or cancelled while workers and brokers are killed', {
  tags: 'long',
  timeout,
}, async () => {
  const totals = { jobs: 0, failed: 0, brokerKills: 0 }
  for (const seed of seedsOf(1)) {
    const result = await runJobs(seed).catch((cause: Error) => {
      throw new Error(`Seed ${seed} failed: ${cause.message}`, { cause })
    })
    for (const key of Object.keys(totals) as (keyof typeof totals)[]) totals[key] += result[key]
  }
  for (const [key, total] of Object.entries(totals)) expect(total, key).toBeGreaterThan(0)
})

test('the simulation of jobs finds a job that fails without its dead letter', { timeout, tags: 'long' }, async () => {
  const { write } = DeadLetterWriter.prototype
  onTestFinished(() => void Object.assign(DeadLetterWriter.prototype, { write }))
  DeadLetterWriter.prototype.write = async () => undefined
  await expect(runJobs(1)).rejects.toThrow('has ended as vanished')
})

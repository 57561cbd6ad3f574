import { expect, test } from 'vitest'
import { Occurrences } from '../../../../src/client/queue/occurrences.ts'

const aheadMs = 30 * 86_400_000

test.each([
  ['the option repeat', 'skip'],
  ['the header repeat', undefined],
])('a job with %s runs again after a clock that was ahead is corrected', (_, missed) => {
  const occurrences = new Occurrences()
  const isSkipped = (nextMs: number, nowMs: number) => {
    const headers: Record<string, string | undefined> = { 'job-next-at': `${nextMs}`, 'job-missed': missed }
    const job = { topic: 'jobs', id: 'tick', header: (name: string) => headers[name] }
    return occurrences.isSuperseded(job as never, { facts: { nowMs }, deliveryCount: 1 } as never)
  }
  expect(isSkipped(1000, aheadMs)).toBe(true)
  // Two occurrences have piled up by the time of the correction.
  expect([isSkipped(2000, 2500), isSkipped(3000, 2500), isSkipped(4000, 3000)]).toEqual([true, false, false])
})

import { expect, test } from 'vitest'
import { RequestMeter } from '../../../../../src/broker/api/quotas/request-meter.ts'

test('a quota gets the time beyond what the dispatcher has charged itself', () => {
  const counted: number[] = []
  const meter = new RequestMeter()
  meter.quota = { burstBytes: 0, charge: () => expect.unreachable(), count: (usedMs) => counted.push(usedMs) }
  meter.prepay(3)
  for (const usedMs of [1, 4, 50]) meter.count(usedMs, 0)
  expect(counted).toEqual([2, 50])
})

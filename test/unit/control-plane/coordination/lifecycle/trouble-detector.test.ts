import { expect, test } from 'vitest'
import { TroubleDetector } from '../../../../../src/control-plane/coordination/lifecycle/trouble-detector.ts'

function judge({ syncMs = 0, overdueMs = 0, lateMs = 0, sessionTimeoutMs = 3000 }) {
  const vitals = { takeLongestSyncMs: () => syncMs, isUnreachable: (limitMs: number) => overdueMs >= limitMs }
  return new TroubleDetector(vitals, sessionTimeoutMs).judge(lateMs, 0)
}

test.each([
  [{ syncMs: 999, overdueMs: 749 }, {}],
  [{ syncMs: 1000 }, { nearTrouble: 'disk' }],
  [{ overdueMs: 750 }, { nearTrouble: 'unreachable' }],
  [{ overdueMs: 1500 }, { trouble: 'unreachable', nearTrouble: 'unreachable' }],
  [
    { syncMs: 2000, overdueMs: 1500 },
    { trouble: 'disk', nearTrouble: 'disk' },
  ],
  [{ syncMs: 3000, overdueMs: 3000, lateMs: 800 }, {}],
  [{ syncMs: 3000, overdueMs: 3000, sessionTimeoutMs: 18_000 }, {}],
])('TroubleDetector judges %o as %o', (vitals, report) => {
  expect(judge(vitals)).toEqual(report)
})

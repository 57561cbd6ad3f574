import { expect, test } from 'vitest'
import { previewsOf, previewText } from '../../../../src/cli/cluster-changes/election-preview.ts'

test('the preview of an unclean election names the records that only other replicas may have', () => {
  const logs = [
    { brokerId: 2, state: 'sound', endOffset: 10 },
    { brokerId: 3, state: 'damaged', endOffset: 30 },
  ]
  const waiting = [{ topic: 'orders', partition: 0, reason: 'member-away', brokerIds: [1], logs }]
  const text = previewText(previewsOf(['orders-0', 'other-0'], waiting))
  expect(text).toMatch(/orders-0 +10 +any later records on broker 1 \(away\), up to 20 records on broker 3 \(damaged\)/)
  expect(text).toMatch(/other-0 .* unknown/)
})

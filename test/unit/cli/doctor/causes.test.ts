import { expect, test } from 'vitest'
import { causesText, partitionCauses } from '../../../../src/cli/doctor/causes.ts'
import { unreadableAdvice } from '../../../../src/client/engine/index.ts'
import { zeroUuid } from '../../../../src/foundation/base/index.ts'

test.each([
  { isr: [1], up: [2], advice: 'Node 1 is down: 1 partition is offline. Start node 1.' },
  { isr: [1], up: [1], advice: 'Start nodes 2 and 3.' },
  { isr: [1], up: [1, 2, 3], advice: 'Node 1 cannot lead' },
])('doctor says whom a partition with ISR $isr waits for while $up are up', ({ isr, up, advice }) => {
  const partitions = [{ partition: 0, leaderId: -1, replicas: [1, 2, 3], isr, offlineReplicas: [], leaderEpoch: 0 }]
  expect(
    causesText(
      partitionCauses([{ name: 'orders', topicId: zeroUuid, isInternal: false, partitions }], ['orders-0'], (id) =>
        up.includes(id),
      ),
    ),
  ).toContain(advice)
})

test('doctor suspects no damage while new leaders only wait for their followers', () => {
  const waiting = { errorName: 'OFFSET_NOT_AVAILABLE' }
  expect(unreadableAdvice([waiting])).toContain('Start the brokers that are down')
  expect(unreadableAdvice([waiting, { errorName: 'KAFKA_STORAGE_ERROR' }])).toContain('rookery log verify')
})

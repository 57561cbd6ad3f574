import { expect, test } from 'vitest'
import { ReplicaSizes } from '../../../../src/client/engine/admin/replica-sizes.ts'
import type { ClusterLayout, PartitionLayout } from '../../../../src/operations/rebalance/cluster-layout.ts'
import { planMoves } from '../../../../src/operations/rebalance/move-plan.ts'

/** Brokers 1, 2, 3, ... in these racks; a capital letter is a broker that is down. */
function layoutOf(
  racks: string,
  partitions: (Partial<PartitionLayout> & { replicas: number[] })[],
  freeBytes = 1e9,
): ClusterLayout {
  const brokers = [...racks].map((rack, i) => ({ id: i + 1, rack: rack.toLowerCase(), isDown: rack < 'a' }))
  const directory = { path: '/data', isOffline: false, totalBytes: 1e9, freeBytes, replicas: [] }
  return {
    brokers,
    partitions: partitions.map((each, partition) => ({
      ...{ topic: 'orders', partition, bytes: 100, isReassigning: false },
      ...{ original: each.replicas, isr: each.replicas, leaderId: each.replicas[0]! },
      ...each,
    })),
    reassignments: [],
    sizes: new ReplicaSizes(new Map(brokers.map(({ id }) => [id, [directory]]))),
  }
}

test('a plan names the dead broker that a moving partition would wait for', () => {
  const layout = layoutOf('aBc', [{ replicas: [1, 2] }])
  expect(planMoves(layout, { leaving: [1] }).awaitedBrokers).toEqual([2])
  expect(planMoves(layout, { leaving: [2] }).awaitedBrokers).toEqual([])
})

test('a plan names the broker whose disk is too small for its new replicas', () => {
  expect(planMoves(layoutOf('ab', [{ replicas: [1] }], 99), { leaving: [1] }).overfullBrokers).toEqual([2])
  expect(planMoves(layoutOf('ab', [{ replicas: [1] }], 100), { leaving: [1] }).overfullBrokers).toEqual([])
})

test('a plan counts the partitions that lose a rack', () => {
  expect(planMoves(layoutOf('aba', [{ replicas: [1, 2] }]), { leaving: [2] }).narrowedPartitions).toBe(1)
  expect(planMoves(layoutOf('abb', [{ replicas: [1, 2] }]), { leaving: [2] }).narrowedPartitions).toBe(0)
})

test('a plan gives the leadership back to a preferred replica only if that is in sync', () => {
  const partitions = [
    { replicas: [1, 2], leaderId: 2 },
    { replicas: [2, 1], leaderId: 1, isr: [1] },
  ]
  expect(planMoves(layoutOf('ab', partitions), {}).moves).toMatchObject([{ partition: 0, from: [1, 2], to: [1, 2] }])
})

import { expect, test } from 'vitest'
import { ReplicaRepairs } from '../../../src/replication/index.ts'
import type { ReplicaRepairsOptions } from '../../../src/replication/replica-repairs.ts'

test.each([
  ['in a full ISR', { leader: 2, isr: [1, 2, 3] }, [], true],
  ['outside the ISR', { leader: 2, isr: [2, 3] }, [], true],
  ['in an ISR at its minimum', { leader: 2, isr: [1, 2] }, [], false],
  ['that leads while the third broker restarts', { leader: 1, isr: [1, 2] }, [3], false],
  ['that leads while the third broker has to copy from it', { leader: 1, isr: [1, 2] }, [], true],
  ['alone in the ISR', { leader: 1, isr: [1] }, [], false],
  ['alone in the ISR, beside an eligible replica', { leader: 1, isr: [1], elr: [2] }, [], true],
  ['alone in the ISR, beside an eligible replica that is down', { leader: 1, isr: [1], elr: [2] }, [2], false],
])('ReplicaRepairs.canSpare() judges a damaged replica %s', (_, state, fenced: number[], canSpare) => {
  const replica = { image: { replicas: [1, 2, 3], elr: [], ...state }, config: { minInSyncReplicas: 2 } }
  const image = {
    cluster: { broker: (id: number) => ({ fenced: fenced.includes(id) }) },
    features: { get: () => 5 },
  }
  const options = { localId: 1, replicas: { hosted: () => replica }, image: () => image }
  expect(new ReplicaRepairs(options as unknown as ReplicaRepairsOptions).canSpare('orders', 0)).toBe(canSpare)
})

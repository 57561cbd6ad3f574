import { expect, test } from 'vitest'
import { ReplicaRepairs } from '../../../../src/broker/replication/index.ts'
import type { ReplicaRepairsOptions } from '../../../../src/broker/replication/replica-repairs.ts'
import { silentLogger } from '../../../../src/foundation/telemetry/index.ts'
import { createSimulation } from '../../../simulation/simulator/platform/index.ts'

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

test('a repair waits until the leader answers, and learns that the replica has joined the ISR since', async () => {
  const simulation = createSimulation({ seed: 1 })
  let image = { partition: 0, replicas: [1, 2], leader: 2, leaderEpoch: 3, isr: [2], elr: [] }
  const hosted = () => ({ topic: 'orders', image, failure: new Error('damaged') })
  let isEligible: (() => boolean) | undefined
  const repair = (_topic: string, _partition: number, ask: () => boolean) => {
    isEligible = ask
    return new Promise(() => {})
  }
  const logs = { damageOf: () => ({}), repair }
  let answerCount = 0
  const leaderServes = async () => ++answerCount > 3
  const { timers } = simulation.host('a').platform
  const options = { localId: 1, timers, logger: silentLogger, replicas: { hosted }, logs, leaderServes }
  const repairs = new ReplicaRepairs(options as unknown as ReplicaRepairsOptions)
  repairs.onChange(hosted() as unknown as Parameters<ReplicaRepairs['onChange']>[0])
  await simulation.runUntil(() => isEligible !== undefined)
  expect([answerCount, isEligible!()]).toEqual([4, false])
  image = { ...image, leader: 1, leaderEpoch: 4, isr: [1] }
  expect(isEligible!()).toBe(true)
  repairs.stop()
})

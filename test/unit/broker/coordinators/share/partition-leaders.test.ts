import { expect, test } from 'vitest'
import { ShareMetrics } from '../../../../../src/broker/coordinators/share/metrics.ts'
import { PartitionLeaders } from '../../../../../src/broker/coordinators/share/partition-leaders.ts'
import { refused, type StateCall, type StateInput } from '../../../../../src/broker/coordinators/share/state-calls.ts'
import { ShareStateMachine } from '../../../../../src/broker/coordinators/share/state-machine.ts'
import { zeroUuid } from '../../../../../src/foundation/base/index.ts'
import { Metrics } from '../../../../../src/foundation/telemetry/index.ts'
import { createSimulation } from '../../../../simulation/simulator/platform/index.ts'

const key = { groupId: 'workers', topicId: zeroUuid, partition: 0 }

/** A broker that has loaded a share partition at offset 10. The coordinators are on another broker. */
async function setUp() {
  const simulation = createSimulation({ seed: 1 })
  const { platform } = simulation.host('a')
  const machine = new ShareStateMachine()
  const states = {
    isDown: false,
    async call<Call extends StateCall>(call: Call, _key: unknown, input: StateInput<Call>) {
      if (states.isDown) return refused('COORDINATOR_NOT_AVAILABLE')
      const { result, records } = machine.decide(call, key, input, { wallMs: 0 } as never)
      for (const record of records) machine.replay(record)
      return result
    },
  }
  const replica = { topic: 'jobs', leaderEpoch: 0, log: { logStartOffset: 0 }, watch() {}, unwatch() {} }
  const leaders = new PartitionLeaders({
    platform,
    ruleTime: platform,
    states,
    shareMetrics: new ShareMetrics(new Metrics()),
    brokers: { image: () => ({ topics: { byId: () => ({ name: 'jobs', partitions: [replica] }) } }) },
    replicas: { led: () => replica, leads: () => true },
    groupSettings: () => ({ shareDeliveryCountLimit: 5 }),
    refreshSettings: async () => true,
    onChange() {},
  } as never)
  const startOfNewSession = async () => {
    const opened = await simulation.run(leaders.open(key))
    return typeof opened === 'object' ? opened.state.startOffset : opened
  }
  await states.call('initialize', key, { stateEpoch: 1, startOffset: 10 })
  await startOfNewSession()
  return { simulation, states, leaders, startOfNewSession }
}

test('a new session gets no share partition from before a reset while the share coordinator is unavailable', async () => {
  const { states, startOfNewSession } = await setUp()
  await states.call('initialize', key, { stateEpoch: 2, startOffset: 50 })
  states.isDown = true
  expect(await startOfNewSession()).toBeUndefined()
  states.isDown = false
  expect(await startOfNewSession()).toBe(50)
})

test('a share partition stays loaded for its other sessions if the check for a new one fails', async () => {
  const { states, leaders, startOfNewSession } = await setUp()
  const leader = leaders.get(key)!
  states.isDown = true
  await startOfNewSession()
  expect(leader.isOpen).toBe(true)
})

test('a share partition notices a late reset although a fetch is always waiting', async () => {
  const { simulation, states, leaders } = await setUp()
  const leader = leaders.get(key)!
  leader.takers.add({ wake() {} } as never)
  await simulation.runFor(11_000)
  expect(leader.isOpen).toBe(true)
  await states.call('initialize', key, { stateEpoch: 2, startOffset: 0 })
  await simulation.runFor(11_000)
  expect(leader.isOpen).toBe(false)
})

import { expect, test, vi } from 'vitest'
import { ControllerClient } from '../../../../src/control-plane/coordination/controller-client.ts'
import { Gate } from '../../../../src/control-plane/coordination/gate.ts'
import { untilOutcomeKnown } from '../../../../src/control-plane/coordination/index.ts'
import { createSimulation } from '../../../simulation/simulator/platform/index.ts'

test('a request that fails at once, and is always repeated, lets time pass and ends at its deadline', async () => {
  const simulation = createSimulation({ seed: 1 })
  const { platform } = simulation.host('a')
  // A node with a new disk may know the leader's id before its address.
  const ask = vi.fn(async () => {
    if (ask.mock.calls.length > 100) throw new Error('The loop never waits')
    return { ok: false, reason: 'not-controller', mayBeStored: true }
  })
  const quorum = { state: { isActive: false, leaderId: 2 }, ask }
  const client = new ControllerClient({ quorum, brokerId: 1, gate: new Gate(platform), platform } as never)
  const deadlineMs = platform.clock.monotonic() + 1000
  const asking = untilOutcomeKnown(() => client.ask('updateFeatures', { updates: [], validateOnly: false }, deadlineMs))
  await expect(simulation.run(asking)).rejects.toMatchObject({ reason: 'timed-out' })
})

test('a change is sent once although its caller has gone, but not again', async () => {
  const simulation = createSimulation({ seed: 1 })
  const { platform } = simulation.host('a')
  const ask = vi.fn(async () => ({ ok: false, reason: 'not-controller', mayBeStored: false }))
  const quorum = { state: { isActive: false, leaderId: 2 }, ask }
  const client = new ControllerClient({ quorum, brokerId: 1, gate: new Gate(platform), platform } as never)
  const deadlineMs = platform.clock.monotonic() + 1000
  const asking = client.ask('alterConfigs', { requests: [], validateOnly: false }, deadlineMs, {
    signal: AbortSignal.abort(),
  })
  await expect(simulation.run(asking)).rejects.toThrow('The caller of alterConfigs has gone')
  expect(ask).toHaveBeenCalledOnce()
})

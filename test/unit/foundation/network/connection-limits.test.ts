import { expect, test } from 'vitest'
import { ConnectionGate, type ConnectionLimits } from '../../../../src/foundation/network/connection-limits.ts'
import type { Socket } from '../../../../src/foundation/platform/index.ts'
import { ManualTime } from '../../../support/fakes/manual-time.ts'

function gateWith(limits: Partial<ConnectionLimits>) {
  const time = new ManualTime()
  const gate = new ConnectionGate(
    { max: 9999, maxPerAddress: 9999, overrides: new Map(), ...limits },
    { clock: time, timers: time },
  )
  const counts = { served: 0, destroyed: 0 }
  const enter = (listener = 'OUT', remoteAddress = '10.0.0.1') =>
    gate.enter({ remoteAddress, destroy: () => void counts.destroyed++ } as Socket, listener, () => counts.served++)
  return { time, gate, counts, enter }
}

test("a listener's limit affects only that listener", () => {
  const { gate, enter } = gateWith({ listeners: new Map([['OUT', { max: 1, rate: 100 }]]) })
  expect([enter(), enter(), enter('IN')]).toEqual([undefined, 'listener.name.out.max.connections', undefined])
  gate.leave('10.0.0.1', 'OUT')
  expect(enter()).toBeUndefined()
})

test("brokers connect beyond the node's limits, while files can be opened", () => {
  const { enter, counts } = gateWith({ max: 1, rate: 0, maxOpen: 2, protectedListener: 'IN' })
  expect([enter(), enter(), enter('IN'), enter('IN')]).toEqual([
    undefined,
    'max.connections',
    undefined,
    'max.connections',
  ])
  expect(counts.served).toBe(1)
})

test.each([{ rate: 5 }, { listeners: new Map([['OUT', { max: 9999, rate: 5 }]]) }])(
  'connections above a rate wait in a bounded queue: %#',
  (limits) => {
    const { time, gate, counts, enter } = gateWith(limits)
    for (let i = 0; i < 1050; i++) expect(enter()).toBeUndefined()
    expect([counts.served, enter()]).toEqual([50, 'max.connection.creation.rate'])
    time.advance(100_000)
    expect(counts.served).toBeGreaterThan(480)
    expect(counts.served).toBeLessThan(620)
    gate.close()
    expect([counts.served + counts.destroyed, time.pendingCount]).toEqual([1050, 0])
  },
)

test('an address above its rate is refused for a while', () => {
  const { time, enter } = gateWith({ rateOfAddress: () => 1 })
  for (let i = 0; i < 10; i++) expect(enter()).toBeUndefined()
  expect([enter(), enter('OUT', '10.0.0.2')]).toEqual(['connection_creation_rate', undefined])
  time.advance(11_000)
  expect(enter()).toBeUndefined()
})

import { expect, test } from 'vitest'
import { VoterChange } from '../../../../src/control-plane/raft/voter-change.ts'
import { config, Host, membershipOf } from './core/host.ts'

/** Node 4 is to join before tick 30. The log has 2 entries, which are committed. */
function joining() {
  const host = new Host().lead()
  const next = membershipOf(4)
  const change = new VoterChange(host.core, config.electionTicks, 30, () => next, next.voters[3])
  expect(change.drive()).toBeUndefined()
  host.receive(2, 'appendResponse', { index: 2 })
  const isAddedAt = (matchIndex: number) => {
    host.acknowledge(4, matchIndex)
    return change.drive() !== undefined
  }
  return { host, change, isAddedAt }
}

test.each([
  [10, [true, false]],
  [11, [false, true]],
])('a new voter whose first round takes %i ticks is added after the rounds %j', (ticks, expected) => {
  const { host, isAddedAt } = joining()
  host.tick(3, [2])
  expect(isAddedAt(1)).toBe(false)
  host.propose('more')
  host.tick(ticks, [2])
  expect([isAddedAt(2), isAddedAt(3)]).toEqual(expected)
})

test('a change of voters times out at its deadline', async () => {
  const { host, change, isAddedAt } = joining()
  host.tick(30, [2])
  expect(isAddedAt(2)).toBe(false)
  expect(await change.result).toEqual({ ok: false, reason: 'timeout' })
})

test('a change of voters that has failed appends nothing later', () => {
  const { change, isAddedAt } = joining()
  change.finish({ ok: false, reason: 'stopped' })
  expect(isAddedAt(2)).toBe(false)
})

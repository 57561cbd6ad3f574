import { expect, test } from 'vitest'
import type { JoinGroupRequest } from '../../../../../src/broker/coordinators/group/index.ts'
import { Bench, good, sessionMs } from './bench.ts'

const graceMs = 2000

/** A stable classic group of one member, which sends its heartbeats on connection 1. */
function stage(request: Partial<JoinGroupRequest> = {}) {
  const bench = new Bench({ disconnectedMemberGraceMs: graceMs })
  const { disconnected } = bench.machine
  const note = (memberId: string, connectionId: number, isNewMember: boolean, openedMs = bench.now.monotonicMs) =>
    bench.apply(
      disconnected.onRequest({ groupId: 'g', memberId, isNewMember, connectionId, openedMs }, bench.now, () => true),
    )
  const { ids, generation } = bench.stable(1, request)
  const old = ids[0]!
  let count = 1
  note(old, 1, true)
  bench.advance(100)
  return {
    bench,
    old,
    generation,
    isOldMember: () => bench.machine.kindOf('g', old) !== undefined,
    close(connectionId: number) {
      bench.apply(disconnected.onClientClose(connectionId, bench.now.monotonicMs, bench.now))
      bench.advance(100)
    },
    join(connectionId: number, openedMs?: number) {
      const reply = bench.join()
      note(`member-${++count}`, connectionId, true, openedMs)
      return reply
    },
    heartbeat(connectionId: number) {
      bench.heartbeat(old, generation)
      note(old, connectionId, false)
    },
  }
}

test('a successor leads the group alone once the grace period has passed since the close', () => {
  const { bench, old, generation, close, join } = stage()
  close(1)
  const successor = join(2)
  bench.advance(graceMs - 101)
  expect(successor.answer).toBeUndefined()
  bench.advance(1)
  expect(good(successor.answer).members.map(({ memberId }) => memberId)).toEqual(['member-2'])
  expect(bench.commit({ memberId: old, generationId: generation })).toEqual({ ok: false, reason: 'unknown-member-id' })
})

test('a successor that joins after the grace period does not wait', () => {
  const { bench, close, join } = stage()
  close(1)
  bench.advance(graceMs)
  const successor = join(2)
  bench.advance(0)
  expect(successor.answer?.ok).toBe(true)
})

test('a successor that is killed while its join waits is dropped too', () => {
  const { bench, close, join } = stage()
  close(1)
  join(2)
  close(2)
  join(3)
  bench.advance(graceMs)
  expect(good(bench.describe()).members.map(({ memberId }) => memberId)).toEqual(['member-3'])
})

test("the memory for a member's connection counts once, and only until the member is forgotten", () => {
  const { bench, heartbeat } = stage()
  const watchBytes = () => bench.machine.disconnected.sizeBytes
  const bytes = watchBytes()
  expect(bytes).toBeGreaterThan(1000)
  heartbeat(2)
  expect(watchBytes()).toBe(bytes)
  bench.advance(sessionMs + 60_000)
  expect(watchBytes()).toBe(0)
})

test('a group takes as much of the memory budget as without a grace period', () => {
  const without = new Bench()
  without.stable(1)
  expect(stage().bench.machine.sizeBytes).toBe(without.machine.sizeBytes)
})

test('without room, a member that has moved to a new connection is not dropped for the close of its old one', () => {
  const { bench, old, close, join, isOldMember } = stage()
  close(1)
  const request = { groupId: 'g', memberId: old, isNewMember: false, connectionId: 3, openedMs: bench.now.monotonicMs }
  bench.apply(bench.machine.disconnected.onRequest(request, bench.now, () => false))
  expect(bench.machine.disconnected.sizeBytes).toBe(0)
  join(2)
  bench.advance(sessionMs - 500)
  expect(isOldMember()).toBe(true)
})

type Stage = ReturnType<typeof stage>

test.each<[string, (staged: Stage) => unknown, Partial<JoinGroupRequest>?]>([
  ['its connection stays open', ({ join }) => join(2)],
  ['nobody joins', ({ close }) => close(1)],
  ['the new member had connected before the close', ({ close, join }) => [close(1), join(2, 50)]],
  ['the new member had joined before the close', ({ close, join }) => [join(2), close(1)]],
  ['it sends a heartbeat in time', ({ close, join, heartbeat }) => [close(1), join(2), heartbeat(3)]],
  [
    'its heartbeats have moved to another connection',
    ({ close, join, heartbeat }) => [heartbeat(3), close(1), join(2)],
  ],
  ['it is static', ({ close, join }) => [close(1), join(2)], { groupInstanceId: 'one' }],
])('a member keeps its whole session if %s', (_, act, request) => {
  const staged = stage(request)
  act(staged)
  staged.bench.advance(sessionMs - 500)
  expect(staged.isOldMember()).toBe(true)
})

test('heartbeats are frequent only from the join of a successor until shortly after the drop', () => {
  const { bench, close, join } = stage()
  const intervalMs = () => bench.machine.disconnected.heartbeatIntervalOf('g', 5000, bench.now.monotonicMs)
  close(1)
  expect(intervalMs()).toBe(5000)
  join(2)
  expect(intervalMs()).toBe(1000)
  bench.advance(graceMs + 1000)
  expect(intervalMs()).toBe(5000)
})

test('a member that has left leaves no timer behind', () => {
  const { bench, old } = stage()
  bench.leave(old)
  bench.advance(60_000)
  expect(bench.timerCount).toBe(new Bench().timerCount)
})

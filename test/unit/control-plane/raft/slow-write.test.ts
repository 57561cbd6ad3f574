import { expect, test } from 'vitest'
import { SlowWrite } from '../../../../src/control-plane/raft/slow-write.ts'
import { zeroUuid } from '../../../../src/foundation/base/index.ts'
import { entry, membership } from './storage/store-fixture.ts'

/** Node 1, in term 2, has waited `waitedTicks` for the write of entry 5 when the messages come. */
function stalled(role: string, waitedTicks: number, ...messages: object[]) {
  const core = { id: 1, term: 2, role, membership, recentVoteTicks: 0, farewell: (to: number) => ({ to }) }
  const farewells: string[] = []
  const durationsMs: number[] = []
  let ticks = 0
  const write: SlowWrite = new SlowWrite({
    ...{ core: core as never, tickMs: 10, electionTicks: 8, onSlow() {}, onResign() {} },
    send: ({ to }) => void farewells.push(`${to} at tick ${ticks}`),
    onChange: () => void durationsMs.push(write.stall.durationMs),
  })
  const usual = {
    type: 'appendResponse',
    from: 2,
    fromDirectoryId: zeroUuid,
    to: 1,
    term: 2,
    index: 5,
    rejection: null,
  }
  write.begin({ entriesToPersist: [entry(5, 2)], messages: [] } as never)
  for (ticks = 1; ticks <= 14; ticks++) {
    write.onTick()
    if (ticks === waitedTicks) for (const message of messages) write.onMessage({ ...usual, ...message } as never)
  }
  const { leader } = write.stall
  write.end()
  write.onTick()
  return { farewells, durationsMs, leader }
}

test('a leader with a stalled disk names the first voter that has stored its entries, once', () => {
  expect(stalled('leader', 2, {}, { from: 3 })).toMatchObject({ farewells: ['2 at tick 8'], durationsMs: [50, 100, 0] })
  expect(stalled('follower', 2, {}).farewells).toEqual([])
})

test.each([{ index: 4 }, { rejection: {} }, { from: 9 }, { to: 3 }, { term: 1 }])(
  'a response with %j names no successor',
  (message) => {
    expect(stalled('leader', 2, message).farewells).toEqual([])
  },
)

test.each([
  ['heartbeat', 2, { id: 2, term: 2 }],
  ['append', 2, { id: 2, term: 2 }],
  ['append', 1, undefined],
  ['vote', 2, undefined],
])('a follower that gets a %s after a write of %i ticks reports the leader %j', (type, ticks, leader) => {
  expect(stalled('follower', ticks, { type }, { type, from: 3 }).leader).toEqual(leader)
})

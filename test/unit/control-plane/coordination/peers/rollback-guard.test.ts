import { expect, test } from 'vitest'
import { RollbackGuard } from '../../../../../src/control-plane/coordination/peers/rollback-guard.ts'
import type { MetadataImage } from '../../../../../src/control-plane/metadata/index.ts'
import type { Message, RaftState } from '../../../../../src/control-plane/raft/index.ts'
import { silentLogger } from '../../../../../src/foundation/telemetry/index.ts'

/** The guard of one of three voters. Its image has every registration at index 20. */
function guardOf(lastIndex: number, registration: object = {}): RollbackGuard {
  const broker = { brokerEpoch: 20, fenced: false, inControlledShutdown: false, ...registration }
  const image = () => ({ cluster: { broker: () => broker } }) as unknown as MetadataImage
  const state = () => ({ lastIndex, membership: { voters: [1, 2, 3].map((id) => ({ id })) } }) as unknown as RaftState
  return new RollbackGuard({ image, state, logger: silentLogger })
}

function message(type: Message['type'], from: number, lastIndex = 30, lastTerm = 1): Message {
  return { type, from, to: from === 1 ? 2 : 1, lastIndex, lastTerm } as Message
}

/** Whether voter 1, whose log ends at `lastIndex`, takes a first message from voter 2. */
function isAdmitted(type: Message['type'], lastIndex: number, registration: object = {}): boolean {
  return guardOf(lastIndex).admits(message(type, 2), guardOf(30, registration).onSend(message(type, 2)))
}

test.each(['preVote', 'vote', 'preVoteResponse', 'voteResponse'] as const)('a rolled-back voter drops a %s', (type) => {
  expect(isAdmitted(type, 19)).toBe(false)
  expect(isAdmitted(type, 19, { fenced: true, inControlledShutdown: true })).toBe(false)
  expect(isAdmitted(type, 20)).toBe(true)
})

test('a rolled-back voter takes entries from a leader', () => {
  expect(isAdmitted('append', 19)).toBe(true)
})

test('a voter that crashed before it stored its registration still votes', () => {
  expect(isAdmitted('vote', 19, { fenced: true })).toBe(true)
})

test('a rolled-back voter that has heard all voters supports only the newest log', () => {
  const guard = guardOf(10)
  guard.onSend(message('preVote', 1, 10))
  expect(guard.admits(message('preVote', 3, 30), 20)).toBe(false)
  // Voter 2 lags too, and knows nothing of the rollback.
  expect(guard.admits(message('preVote', 2, 15), 0)).toBe(false)
  expect(guard.admits(message('preVoteResponse', 2), 0)).toBe(false)
  expect(guard.admits(message('preVote', 3, 30), 20)).toBe(true)
  expect(guard.admits(message('vote', 3, 30), 20)).toBe(true)
})

test('a voter of another history does not keep a later term from winning', () => {
  const guard = guardOf(10)
  guard.onSend(message('preVote', 1, 10, 2))
  guard.admits(message('preVote', 3, 30), 20)
  expect(guard.admits(message('preVote', 2, 10, 2), 0)).toBe(true)
  expect(guard.admits(message('preVoteResponse', 2), 0)).toBe(true)
})

test.each(['heartbeat', 'heartbeatResponse'] as const)("a voter forgets a peer's index at a %s", (type) => {
  const guard = guardOf(10)
  guard.admits(message('preVote', 3, 30), 20)
  guard.admits(message(type, 2), 0)
  expect(guard.admits(message('preVote', 2, 10), 0)).toBe(true)
})

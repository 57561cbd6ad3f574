import { expect, test } from 'vitest'
import { RollbackGuard } from '../../../../src/control-plane/peers/rollback-guard.ts'
import type { MetadataImage } from '../../../../src/metadata/index.ts'
import type { Message } from '../../../../src/raft/index.ts'
import { silentLogger } from '../../../../src/telemetry/index.ts'

/** Whether a voter whose log ends at `lastIndex` takes a message from a peer that has its registration at index 20. */
function isAdmitted(type: Message['type'], lastIndex: number, registration: object = {}): boolean {
  const broker = { brokerEpoch: 20, fenced: false, inControlledShutdown: false, ...registration }
  const image = () => ({ cluster: { broker: () => broker } }) as unknown as MetadataImage
  const guard = new RollbackGuard({ image, lastIndex: () => lastIndex, logger: silentLogger })
  return guard.admits(guard.reachedIndexFor({ type, to: 1 } as Message))
}

test.each(['preVote', 'vote', 'preVoteAnswer', 'voteAnswer'] as const)('a rolled-back voter drops a %s', (type) => {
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

import { expect, test, vi } from 'vitest'
import { FollowerStarts } from '../../../../../src/broker/replication/leader/follower-starts.ts'
import type { BrokerId } from '../../../../../src/foundation/base/index.ts'
import type { PartitionLog } from '../../../../../src/storage/log/index.ts'
import { turn } from '../../../../support/condition.ts'

test('a follower that starts later than its leader is complete only if the records between have expired', async () => {
  const hasExpiredBelow = vi.fn(async (offset: number) => offset <= 20).mockRejectedValueOnce(new Error('EIO'))
  const onChecked = vi.fn()
  const starts = new FollowerStarts({ logStartOffset: 10, hasExpiredBelow } as unknown as PartitionLog, onChecked)
  const ids = [2, 3, 4] as BrokerId[]
  for (const id of ids) starts.note(id, 10 * id)
  const rounds: string[] = []
  for (; rounds.length < 4; await turn()) rounds.push(ids.map((id) => starts.isComplete(id) ?? '?').join(' '))
  expect(rounds).toEqual(['? ? ?', '? ? ?', 'true ? ?', 'true false false'])
  expect([onChecked.mock.calls.length, starts.worstOf(ids), starts.isComplete(ids[1]!, 30)]).toEqual([2, 4, true])
  starts.note(ids[2]!, 10)
  expect(starts.worstOf(ids)).toBe(3)
})

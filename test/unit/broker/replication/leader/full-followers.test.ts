import { afterEach, expect, test, vi } from 'vitest'
import { FullFollowers } from '../../../../../src/broker/replication/index.ts'
import { KafkaClient } from '../../../../../src/foundation/network/index.ts'
import { ErrorCode } from '../../../../../src/foundation/protocol/index.ts'
import { turn } from '../../../../support/condition.ts'
import { recordingLogger } from '../../coordinators/runtime/support.ts'

afterEach(() => vi.restoreAllMocks())

/** Broker 1 has a full log that ends at 50, and one that is not loaded. The leader answers with `offset`. */
function followerWith({ leader = 2, keepsCutPrefix = false, offset = 30, errorCode = 0, ...changes }) {
  const request = vi.fn(async () => ({
    topics: [{ name: 'a', partitions: [{ partitionIndex: 0, errorCode, offset }] }],
  }))
  vi.spyOn(KafkaClient, 'connect').mockResolvedValue({ request, close() {} } as never)
  const [remove, logger] = [vi.fn(), recordingLogger()]
  const log = { topic: 'a', partition: 0, isOnline: false, isReadable: true, sizeBytes: 1, logEndOffset: 50, remove }
  const image = { leader, partition: 0 }
  const followers = new FullFollowers({
    ...{ localId: 1, logger, listenerName: 'PLAINTEXT' },
    image: () => ({ cluster: { broker: () => ({ endpoints: [{ name: 'PLAINTEXT' }] }) } }),
    hosted: () => [{ image, partition: { log: { ...log, ...changes }, keepsCutPrefix } }, { image }],
  } as never)
  return { followers, request, remove, logger }
}

test.each([
  [{}, [30]],
  [{ offset: 70 }, [50]],
  [{ errorCode: ErrorCode.FENCED_LEADER_EPOCH }, []],
  [{ leader: 1 }, []],
  [{ leader: -1 }, []],
  [{ isOnline: true }, []],
  [{ isReadable: false }, []],
  [{ sizeBytes: 0 }, []],
  [{ keepsCutPrefix: true }, []],
])('a full follower with %j moves its log start to %j', async (changes, offsets) => {
  const { followers, remove } = followerWith(changes)
  followers.followLogStarts()
  await turn()
  expect(remove.mock.calls).toEqual(offsets.map((offset) => [{ cause: 'leader-log-start', offset }]))
})

test('a full follower has one request to a leader at a time, and asks again after a failure', async () => {
  const { followers, request, remove, logger } = followerWith({})
  remove.mockRejectedValueOnce(new Error('ENOSPC'))
  for (const count of [1, 2]) {
    for (let i = 0; i < 3; i++) followers.followLogStarts()
    await turn()
    expect([request.mock.calls.length, logger.lines.length]).toEqual([count, 1])
  }
})

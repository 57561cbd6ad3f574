import { expect, test } from 'vitest'
import { queueHoldsOf } from '../../../../src/broker/retention/queue-holds.ts'
import { queuesResource } from '../../../../src/control-plane/metadata/index.ts'
import { ManualTime } from '../../../support/fakes/manual-time.ts'
import { imageOf, registration, topicRecords, uuid } from '../../control-plane/metadata/support.ts'

const [queueId, otherId] = [uuid(1), uuid(2)]
const image = imageOf(
  registration(1),
  ...topicRecords('jobs', queueId, [[1]]),
  ...topicRecords('events', otherId, [[1]]),
  ...topicRecords('__share_group_state', uuid(3), [[1]]),
  { type: 'Config', ...queuesResource, key: queueId, value: 'true' },
)
const holdsAll = [{ offset: 0, extensionMs: Number.POSITIVE_INFINITY, isGuess: true }]

test.each([
  ['a queue on a disk with room', queueId, true, holdsAll],
  ['another topic on a disk with room', otherId, true, holdsAll],
  ['a queue on a full disk', queueId, false, holdsAll],
  ['another topic on a full disk', otherId, false, []],
])('the holds of %s, if no coordinator has ever answered', async (_name, topicId, isOnline, holds) => {
  const shareStarts = async () => undefined
  const holdsOf = queueHoldsOf({ image: () => image, clock: new ManualTime(), shareStarts, extensionMs: 1000 })
  expect(await holdsOf({ topicId, partition: 0, isOnline })).toEqual(holds)
})

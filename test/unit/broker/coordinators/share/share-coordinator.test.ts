import { expect, test } from 'vitest'
import { ShareCoordinator } from '../../../../../src/broker/coordinators/share/share-coordinator.ts'
import { zeroUuid } from '../../../../../src/foundation/base/index.ts'
import { inlineOffload, ManualTime, MemoryStore, recordingLogger } from '../runtime/support.ts'

test('a replaced coordinator gives a summary, unless it must be current', async () => {
  const [time, store] = [new ManualTime(), new MemoryStore()]
  const topic = { partitions: [{ leaderEpoch: 0 }] }
  const coordinator = new ShareCoordinator({
    store,
    platform: { clock: time, timers: time, offload: inlineOffload },
    logger: recordingLogger(),
    writeTimeoutMs: 5000,
    brokers: { image: () => ({ topics: { byName: () => topic, byId: () => topic } }) },
  } as never)
  coordinator.becomeLeader(0, store.lead(0, 1))
  await time.settle()
  const summary = (mustBeCurrent: boolean) =>
    coordinator.call(
      'summary',
      { groupId: 'mailers', topicId: zeroUuid, partition: 0 },
      { leaderEpoch: 0, mustBeCurrent },
    )
  expect(await summary(true)).toMatchObject({ ok: true })

  store.proveLeadership = async () => false
  expect(await summary(false)).toMatchObject({ ok: true })
  expect(await summary(true)).toMatchObject({ ok: false, error: 'NOT_COORDINATOR' })
})

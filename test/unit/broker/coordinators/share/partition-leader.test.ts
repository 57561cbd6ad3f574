import { expect, test } from 'vitest'
import { ShareMetrics } from '../../../../../src/broker/coordinators/share/metrics.ts'
import { PartitionLeader } from '../../../../../src/broker/coordinators/share/partition-leader.ts'
import { SharePartition } from '../../../../../src/broker/coordinators/share/share-partition.ts'
import { emptyImage } from '../../../../../src/control-plane/metadata/index.ts'
import { zeroUuid } from '../../../../../src/foundation/base/index.ts'
import { jobOutcomes } from '../../../../../src/foundation/protocol/index.ts'
import { Metrics } from '../../../../../src/foundation/telemetry/index.ts'
import { ManualTime } from '../../../../support/fakes/manual-time.ts'

test('an offset beyond the end of the log cannot be cancelled, because its later job would never run', () => {
  const time = new ManualTime()
  const platform = { clock: time, timers: time }
  const parts = {
    platform,
    ruleTime: platform,
    shareMetrics: new ShareMetrics(new Metrics()),
    brokers: { image: () => emptyImage },
    replicas: { leads: () => true },
    groupSettings: () => ({ shareRecordLockDurationMs: 30_000, shareDeliveryCountLimit: 5 }),
  }
  const replica = { topic: 'jobs', leaderEpoch: 0, highWatermark: 3, watch: () => undefined }
  const state = new SharePartition(0, [])
  const key = { groupId: 'workers', topicId: zeroUuid, partition: 0 }
  const leader = new PartitionLeader(parts as never, key, replica as never, {
    stateEpoch: 1,
    state,
    inheritedEndOffset: 0,
  })
  const { id, type } = jobOutcomes.cancel
  const cancel = (offset: number) =>
    leader.acknowledge('console', [
      { firstOffset: offset, lastOffset: offset, acknowledgeTypes: [type], job: { outcome: id, delayMs: 0 } },
    ])
  expect(cancel(3)).toMatchObject({ error: 'INVALID_REQUEST' })
  void cancel(2)
  expect(state.beginWrite().stateBatches).toMatchObject([{ firstOffset: 2, lastOffset: 2 }])
})

import { expect, test } from 'vitest'
import { countElections } from '../../../../../src/broker/node/monitoring/instruments.ts'
import type { Coordination } from '../../../../../src/control-plane/coordination/index.ts'
import type { TopicImage } from '../../../../../src/control-plane/metadata/index.ts'
import { type BrokerId, zeroUuid } from '../../../../../src/foundation/base/index.ts'
import { Metrics } from '../../../../../src/foundation/telemetry/index.ts'
import { deltaOn, imageOfTopics, settledReplicas } from '../../../../support/fakes/partition-image.ts'

function topicWith(changes: object): TopicImage {
  const partition = {
    ...settledReplicas,
    partition: 0,
    leader: 1,
    isr: [1, 2],
    elr: [3],
    partitionEpoch: 5,
    ...changes,
  }
  return { name: 'orders', topicId: zeroUuid, partitions: [partition as never] }
}

test.each([
  ['an in-sync replica', 1, { leader: 2 }, 1, 0],
  ['an eligible replica', 1, { leader: 3 }, 1, 0],
  ['a replica that is behind', 1, { leader: 4 }, 1, 1],
  ['a replica that caught up in the same delta', 1, { leader: 4, partitionEpoch: 7 }, 1, 0],
  ['a replica that must recover', 1, { leader: 4, partitionEpoch: 7, leaderRecoveryState: 'recovering' }, 1, 1],
  ['nobody', 1, { leader: -1 }, 0, 0],
  ['a replica by another controller', 2, { leader: 4 }, 0, 0],
])('the election of %s is counted correctly', (_name, controllerId, changes, all, unclean) => {
  const topic = topicWith({ partitionEpoch: 6, ...changes })
  const changedTopics = new Map([[zeroUuid, { topic, partitions: new Set([0]) }]])
  const onMetadata: Coordination['onMetadata'] = (listener) =>
    listener(deltaOn(imageOfTopics([topicWith({})]), { changedTopics }), imageOfTopics([topic]))
  const metrics = new Metrics()
  countElections({ state: { controllerId }, onMetadata } as Coordination, 1 as BrokerId, metrics)
  expect(metrics.snapshot()).toEqual({ LeaderElectionsPerSec: all, UncleanLeaderElectionsPerSec: unclean })
})

import { expect, test } from 'vitest'
import { apis, configOperations, errorName, resourceTypes } from '../../../../src/foundation/protocol/index.ts'
import { offsets, onStage, type Stage } from './stage.ts'

/** Node 1 is the group coordinator, and has no replica of the copy. So no promotion waits for that node. */
const withCopy = (script: (s: Stage) => Promise<void>) =>
  onStage({ voterIds: [4] }, async (s) => {
    await s.create('t', [2, 3], { 'mirror.state': 'following', 'retention.ms': '-1' })
    await s.placeCoordinator(offsets, 1)
    await script(s)
  })

test("a broker with late metadata does not pass on a mirror's settings for a promoted topic", () =>
  withCopy(async (s) => {
    s.network.delay('n4', 'n1', 300)
    await s.configure('t', 'mirror.state', 'promoted', 2)
    const configs = [{ name: 'retention.ms', value: '1', configOperation: configOperations.set }]
    const { responses } = await s.ask(1, apis.IncrementalAlterConfigs, 1, {
      resources: [{ resourceType: resourceTypes.topic, resourceName: 't', configs }],
      validateOnly: false,
      mirrorFence: [{ topic: 't', lastState: 'promoting' }],
    })
    expect(s.parts().coordination.image.configs.of('topic', 't').get('retention.ms')).toBe('-1')
    expect(errorName(responses[0]!.errorCode)).toBe('FENCED_STATE_EPOCH')
  }))

test("a coordinator with late metadata does not let a mirror undo the promotion's last offset", () =>
  withCopy(async (s) => {
    const commit = (committedOffset: number, lastState: string) =>
      s.ask(1, apis.OffsetCommit, 9, {
        groupId: 'g',
        memberId: '',
        topics: [{ name: 't', partitions: [{ partitionIndex: 0, committedOffset, committedMetadata: '' }] }],
        mirrorFence: [{ topic: 't', lastState }],
      })
    s.network.delay('n4', 'n1', 300)
    await s.configure('t', 'mirror.state', 'promoting', 2)
    await commit(3, 'promoting')
    await commit(1, 'following')
    expect(await s.committed('t', 1)).toBe(3)
  }))

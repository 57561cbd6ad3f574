import { describe, expect, test } from 'vitest'
import { FenceNotices } from '../../../../../src/broker/node/failover/fence-notices.ts'
import type { MetadataImage } from '../../../../../src/control-plane/metadata/index.ts'
import type { BrokerEpoch, BrokerId } from '../../../../../src/foundation/base/index.ts'
import { type Network, NetworkError } from '../../../../../src/foundation/platform/index.ts'
import { turn } from '../../../../support/condition.ts'
import { ManualTime } from '../../../../support/fakes/manual-time.ts'
import { deltaOn } from '../../../../support/fakes/partition-image.ts'
import { imageWith, self } from './support.ts'

describe('FenceNotices', () => {
  function setUp(systemCode = 'ETIMEDOUT') {
    const time = new ManualTime()
    const notices: (readonly BrokerId[])[] = []
    const orphanedTopics: string[] = []
    let image = imageWith()
    const connect = async () => {
      if (systemCode === 'accepted') return { start() {}, destroy() {} }
      throw Object.assign(Object.create(NetworkError.prototype), { systemCode })
    }
    const fences = new FenceNotices({
      brokerId: self,
      listenerName: 'PLAINTEXT',
      platform: { timers: time, network: { connect } as unknown as Network },
      image: () => image,
      onFence: () => undefined,
      onNotice: (fencedIds, topics) => {
        notices.push(fencedIds)
        orphanedTopics.push(...topics)
      },
    })
    const change = async (next: MetadataImage) => {
      const delta = deltaOn(image, { changedBrokers: new Set([1, 2, 3] as BrokerId[]) })
      image = next
      fences.applyDelta(delta, next)
      await turn()
    }
    return { time, notices, orphanedTopics, change }
  }
  const fenced = { fenced: true }

  test('gives a notice after a silent leader is fenced, and the next one 10 s later at the earliest', async () => {
    const { time, notices, change } = setUp()
    await change(imageWith({ 2: fenced }))
    await change(imageWith({ 2: fenced, 3: fenced }))
    time.advance(9999)
    expect(notices).toEqual([[2]])
    time.advance(1)
    expect(notices).toEqual([[2], [3]])
  })

  test.each(['ETIMEDOUT', 'accepted'])('names the topics of the fenced leader (connection: %s)', async (outcome) => {
    const { notices, orphanedTopics, change } = setUp(outcome)
    await change(imageWith({ 2: fenced }))
    expect([notices, orphanedTopics]).toEqual([[[2]], ['led-by-2']])
  })

  test('gives none for a crash, a shutdown, a restart, a broker that led nothing, or itself', async () => {
    const cases: [string, ...MetadataImage[]][] = [
      ['ECONNREFUSED', imageWith({ 2: fenced })],
      ['ETIMEDOUT', imageWith({ 2: { inControlledShutdown: true } }), imageWith({ 2: fenced })],
      ['ETIMEDOUT', imageWith({ 2: { ...fenced, brokerEpoch: 9 as BrokerEpoch } })],
      ['ETIMEDOUT', imageWith({}, [1, 3]), imageWith({ 2: fenced })],
      ['ETIMEDOUT', imageWith({ 1: fenced })],
    ]
    for (const [systemCode, ...images] of cases) {
      const { notices, change } = setUp(systemCode)
      for (const image of images) await change(image)
      expect(notices).toEqual([])
    }
  })
})

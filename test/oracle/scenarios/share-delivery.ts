import { type Uuid, zeroUuid } from '../../../src/foundation/base/index.ts'
import { apis, coordinatorKeyTypes, type MessageInput, resourceTypes } from '../../../src/foundation/protocol/index.ts'
import { until } from '../../support/condition.ts'
import { all, batchesFor, type Verdicts } from '../../support/groups/share-member.ts'
import { batchOf } from '../batches.ts'
import type { Recorder } from '../recorder.ts'
import type { Scenarios } from '../scenario.ts'
import { TransactionalClient } from '../transactional-client.ts'
import { versionsOf } from '../versions.ts'

const missingTopic = 'bWlzc2luZy10b3BpYy1pZA' as Uuid
/** For a fetch that must find records. Kafka loads a share partition, and frees records, behind its responses. */
const waits = { maxWaitMs: 10_000 }

type FetchFields = Partial<MessageInput<typeof apis.ShareFetch.request>>

/** A new topic of one partition, and a share group of the same name. */
async function queueOf(broker: Recorder, name: string, settings: Record<string, string> = {}) {
  const groupId = broker.named(name)
  const topicId = await broker.createTopic(groupId)
  const ofGroup = <Fields>(fields: Fields) => ({
    groupId,
    topics: [{ topicId, partitions: [{ partition: 0, ...fields }] }],
  })
  const summary = ofGroup({ leaderEpoch: 0 })
  await broker.unrecorded(apis.FindCoordinator, 6, {
    keyType: coordinatorKeyTypes.share,
    coordinatorKeys: [`${groupId}:${topicId}:0`],
  })
  const summaryNow = async () =>
    (await broker.unrecorded(apis.ReadShareGroupStateSummary, 1, summary)).results[0]!.partitions[0]!
  await until(async () => (await summaryNow()).errorCode === 0, 'the share coordinator serves')
  const configs = Object.entries(settings).map(([name, value]) => ({ name, configOperation: 0, value }))
  const resource = { resourceType: resourceTypes.group, resourceName: groupId }
  if (configs.length > 0) {
    await broker.unrecorded(apis.IncrementalAlterConfigs, 1, {
      resources: [{ ...resource, configs }],
      validateOnly: false,
    })
    // Kafka applies changes in order, so a later topic shows that it has the settings.
    await broker.createTopic(`${groupId}-later`)
  }
  return {
    groupId,
    topicId,
    ofGroup,
    initialize: (startOffset = 0, stateEpoch = 1) =>
      broker.ask(apis.InitializeShareGroupState, 0, ofGroup({ stateEpoch, startOffset })),
    summary: () => broker.ask(apis.ReadShareGroupStateSummary, 1, summary),
    /** Kafka releases the records of a closed session behind its response, and that wakes no waiting fetch. */
    untilReleased: (offset: number) =>
      until(async () => {
        const { results } = await broker.unrecorded(apis.ReadShareGroupState, 0, summary)
        return results[0]!.partitions[0]!.stateBatches.some(
          (each) => each.lastOffset === offset && each.deliveryState === 0,
        )
      }, `offset ${offset} is released`),
    produce: (count: number) => {
      const topicData = [{ name: groupId, partitionData: [{ index: 0, records: batchOf(count) }] }]
      return broker.ask(apis.Produce, 9, { acks: -1, timeoutMs: 20_000, topicData })
    },
    member: (memberId: string, version = 2) => memberOf(broker, { groupId, memberId }, topicId, version),
  }
}

function memberOf(broker: Recorder, ids: { groupId: string; memberId: string }, topicId: Uuid, version: number) {
  let epoch = 0
  const options = { client: ids.memberId }
  const topicsWith = (acknowledgementBatches: ReturnType<typeof batchesFor>) => [
    { topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] },
  ]
  const limits = { maxWaitMs: 0, minBytes: 1, maxRecords: 500, batchSize: 500, forgottenTopicsData: [] }
  return {
    topicsWith,
    async fetch(fields: FetchFields = {}, verdicts: Verdicts = []) {
      const body = { ...ids, ...limits, shareSessionEpoch: epoch, topics: topicsWith(batchesFor(verdicts)), ...fields }
      const { errorCode } = await broker.ask(apis.ShareFetch, version, body, options)
      if (errorCode === 0) epoch = body.shareSessionEpoch + 1
    },
    async acknowledge(verdicts: Verdicts, fields: Partial<MessageInput<typeof apis.ShareAcknowledge.request>> = {}) {
      const body = { ...ids, shareSessionEpoch: epoch, topics: topicsWith(batchesFor(verdicts)), ...fields }
      const { errorCode } = await broker.ask(apis.ShareAcknowledge, version, body, options)
      if (errorCode === 0) epoch = body.shareSessionEpoch + 1
    },
  }
}

const stateBatch = (firstOffset: number, lastOffset: number, deliveryState: number, deliveryCount: number) => ({
  firstOffset,
  lastOffset,
  deliveryState,
  deliveryCount,
})

export const shareDeliveryScenarios: Scenarios = {
  'accept, release and reject, every version': async (broker) => {
    for (const version of versionsOf(apis.ShareFetch)) {
      const queue = await queueOf(broker, `q${version}`)
      const [a, b] = [queue.member('a', version), queue.member('b', version)]
      await queue.initialize()
      for (const count of [3, 3, 2]) await queue.produce(count)
      await a.fetch({ ...waits, maxRecords: 2 })
      await b.fetch({ ...waits, batchSize: 2 })
      await a.fetch()
      await a.acknowledge(all('accept', [2, 3]))
      await a.acknowledge(all('accept', [20]))
      await a.acknowledge([...all('accept', [0]), ...all('release', [1]), ...all('reject', [2])])
      await queue.summary()
      await b.fetch(waits, all('accept', [3, 4, 5]))
      await b.acknowledge(all('accept', [3]))
      await b.acknowledge([...all('accept', [1]), ...all('gap', [6])])
      await a.acknowledge(all('accept', [0]))
      await b.fetch({ shareSessionEpoch: -1 })
      await queue.untilReleased(7)
      await a.fetch(waits)
      await a.acknowledge(all('accept', [7]), { shareSessionEpoch: -1 })
      await queue.summary()
    }
  },

  'sessions, every version': async (broker) => {
    for (const version of versionsOf(apis.ShareFetch)) {
      const queue = await queueOf(broker, `q${version}`)
      const a = queue.member('a', version)
      await queue.initialize()
      await queue.produce(1)
      for (const shareSessionEpoch of [1, -1]) await a.fetch({ shareSessionEpoch })
      for (const shareSessionEpoch of [0, 1, -1]) await a.acknowledge([], { shareSessionEpoch })
      await a.fetch({}, all('accept', [0]))
      for (const memberId of [null, '', 'm'.repeat(37)]) {
        await a.fetch({ memberId })
        await a.acknowledge([], { memberId, shareSessionEpoch: 1 })
      }
      await a.fetch({ groupId: null })
      await a.acknowledge([], { groupId: null, shareSessionEpoch: 1 })
      await a.fetch(waits)
      await a.fetch({ shareSessionEpoch: 5 })
      await a.acknowledge([], { shareSessionEpoch: 5 })
      await a.fetch({ shareSessionEpoch: 0 })
      await a.acknowledge(all('accept', [0]))
      await queue.produce(1)
      await a.fetch({ ...waits, topics: [] })
      await queue.produce(1)
      await a.fetch({ topics: [], forgottenTopicsData: [{ topicId: queue.topicId, partitions: [0] }] })
      await a.fetch(waits)
      await a.acknowledge([], { topics: [], shareSessionEpoch: -1 })
      await a.fetch({ shareSessionEpoch: 1 })
    }
  },

  'unknown partitions and invalid acknowledgements, every version': async (broker) => {
    for (const version of versionsOf(apis.ShareFetch)) {
      const queue = await queueOf(broker, `q${version}`)
      const [a, b] = [queue.member('a', version), queue.member('b', version)]
      const unknown = (acknowledgementBatches: ReturnType<typeof batchesFor>) => [
        { topicId: missingTopic, partitions: [{ partitionIndex: 0, acknowledgementBatches }] },
        { topicId: queue.topicId, partitions: [{ partitionIndex: 7, acknowledgementBatches }] },
      ]
      await b.fetch({ topics: unknown([]) })
      await b.fetch({ topics: unknown(batchesFor(all('accept', [0]))) })
      await b.acknowledge([], { topics: unknown(batchesFor(all('accept', [0]))) })
      await b.acknowledge(all('accept', [0]))
      await queue.initialize()
      await queue.produce(4)
      await a.fetch(waits)
      const batch = (firstOffset: number, lastOffset: number, ...acknowledgeTypes: number[]) => ({
        firstOffset,
        lastOffset,
        acknowledgeTypes,
      })
      for (const batches of [
        [batch(2, 1, 1)],
        [batch(2, 3, 1), batch(0, 1, 1)],
        [batch(0, 1)],
        [batch(0, 2, 1, 1)],
        [batch(0, 0, 5)],
        [batch(0, 0, -1)],
        [batch(0, 0, 4)],
      ]) {
        await a.acknowledge([], { topics: a.topicsWith(batches) })
        await a.fetch({ topics: a.topicsWith(batches) })
      }
      await a.acknowledge([], { topics: a.topicsWith([batch(0, 3, 1)]) })
      await a.acknowledge(all('accept', [4]))
    }
  },

  'record_limit, renewals and the delivery limit': async (broker) => {
    const queue = await queueOf(broker, 'q', {
      'share.delivery.count.limit': '2',
      'share.record.lock.duration.ms': '45000',
    })
    const [a, b] = [queue.member('a'), queue.member('b')]
    const renews = { isRenewAck: true, maxBytes: 0, minBytes: 0, maxRecords: 0 }
    await queue.initialize()
    for (const count of [3, 3]) await queue.produce(count)
    await a.fetch({ ...waits, shareAcquireMode: 1, maxRecords: 1 })
    await b.fetch({ ...waits, shareAcquireMode: 1, maxRecords: 2 })
    await a.acknowledge(all('renew', [0]), { isRenewAck: true })
    await a.acknowledge(all('renew', [1]), { isRenewAck: true })
    await b.fetch(renews, [...all('renew', [1]), ...all('accept', [2])])
    await b.fetch({ isRenewAck: true }, all('renew', [1]))
    await a.acknowledge(all('release', [0]))
    await a.fetch({ ...waits, shareAcquireMode: 1, maxRecords: 1 })
    await a.acknowledge(all('release', [0]))
    await a.fetch(waits)
    await queue.summary()
    const fixed = await queueOf(broker, 'fixed', { 'share.renew.acknowledge.enable': 'false' })
    const c = fixed.member('c')
    await fixed.initialize()
    await fixed.produce(1)
    await c.fetch(waits)
    await c.acknowledge(all('renew', [0]), { isRenewAck: true })
  },

  'read_committed from the earliest offset': async (broker) => {
    const settings = { 'share.auto.offset.reset': 'earliest', 'share.isolation.level': 'read_committed' }
    const committed = await queueOf(broker, 'committed', settings)
    const b = committed.member('b')
    await committed.initialize(-1)
    await committed.produce(1)
    const producer = await new TransactionalClient(broker, 'producer', committed.groupId).init()
    await producer.produce(12)
    await b.fetch(waits)
    await b.fetch({}, all('accept', [0]))
    await committed.summary()
    await producer.end(5, false)
  },

  'the share coordinator, every version': async (broker) => {
    for (const version of versionsOf(apis.WriteShareGroupState)) {
      const queue = await queueOf(broker, `q${version}`)
      const { ofGroup } = queue
      const read = (leaderEpoch: number) => broker.ask(apis.ReadShareGroupState, 0, ofGroup({ leaderEpoch }))
      const summary = () => broker.ask(apis.ReadShareGroupStateSummary, version, ofGroup({ leaderEpoch: 0 }))
      const state = { stateEpoch: 2, leaderEpoch: 3, startOffset: 5, deliveryCompleteCount: 0, stateBatches: [] }
      const write = (fields: object) => broker.ask(apis.WriteShareGroupState, version, ofGroup({ ...state, ...fields }))
      const remove = () => broker.ask(apis.DeleteShareGroupState, 0, ofGroup({}))
      for (const call of [summary, () => read(3), () => write({}), remove]) await call()
      await queue.initialize(5, 2)
      await summary()
      await queue.initialize(9, 1)
      await read(3)
      await read(2)
      await write({ leaderEpoch: 2 })
      await write({ stateEpoch: 1 })
      await write({ deliveryCompleteCount: 3, stateBatches: [stateBatch(5, 9, 0, 1), stateBatch(12, 14, 2, 1)] })
      await write({
        startOffset: 7,
        deliveryCompleteCount: 4,
        stateBatches: [stateBatch(8, 8, 4, 2), stateBatch(9, 10, 0, 2)],
      })
      await read(3)
      await summary()
      await queue.initialize(-1, 3)
      await read(3)
      await remove()
      await summary()
      const calls = [
        [apis.InitializeShareGroupState, 0],
        [apis.ReadShareGroupState, 0],
        [apis.WriteShareGroupState, version],
        [apis.DeleteShareGroupState, 0],
        [apis.ReadShareGroupStateSummary, version],
      ] as const
      for (const [api, apiVersion] of calls) {
        const valid = ofGroup(state)
        for (const body of [
          ofGroup({ ...state, partition: -1 }),
          ofGroup({ ...state, partition: 7 }),
          { ...valid, topics: [{ ...valid.topics[0]!, topicId: missingTopic }] },
          { ...valid, topics: [{ topicId: queue.topicId, partitions: [] }] },
          { ...valid, topics: [] },
          { ...valid, groupId: '' },
        ])
          await broker.ask(api as typeof apis.WriteShareGroupState, apiVersion, body)
      }
    }
    const coordinatorKeys = [
      `a:b:${missingTopic}:3`,
      `:${missingTopic}:3`,
      `g:${missingTopic}:x`,
      `g:${zeroUuid}`,
      'g:t:0',
    ]
    await broker.ask(apis.FindCoordinator, 6, { keyType: coordinatorKeyTypes.share, coordinatorKeys })
  },
}

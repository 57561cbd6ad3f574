import type { Uuid } from '../../../src/foundation/base/index.ts'
import { apis } from '../../../src/foundation/protocol/index.ts'
import type { Recorder } from '../recorder.ts'
import type { Scenarios } from '../scenario.ts'
import { TransactionalClient } from '../transactional-client.ts'
import { versionsOf } from '../versions.ts'

/** The request versions of kafkajs, and of Java with each transaction version. */
const protocols = {
  kafkajs: { produce: 7, commit: 1, end: 1, add: 1 },
  first: { produce: 11, commit: 4, end: 4, add: 3 },
  second: { produce: 13, commit: 5, end: 5, add: undefined },
}
const { kafkajs, first, second } = protocols
type Protocol = (typeof protocols)[keyof typeof protocols]

export const transactionScenarios: Scenarios = {
  'commits and aborts, with the protocol versions in turn on one id': async (broker) => {
    const client = await (await clientsOf(broker))('t')
    let offset = 0
    for (const protocol of [kafkajs, second, first, second]) {
      await client.init()
      for (const [i, committed] of [true, false, true].entries()) {
        await write(client, protocol, ++offset, protocol === second ? 0 : i)
        await client.observe()
        await client.end(protocol.end, committed)
        await client.observe()
      }
    }
  },

  'the coordinator and its topic': async (broker) => {
    for (const version of versionsOf(apis.FindCoordinator, 1)) {
      for (const key of ['t', ''])
        await broker.ask(apis.FindCoordinator, version, { key, keyType: 1, coordinatorKeys: [key] })
    }
    const name = '__transaction_state'
    await broker.ask(apis.Metadata, 9, { topics: [{ name }] })
    const configurationKeys = [
      'cleanup.policy',
      'compression.type',
      'min.insync.replicas',
      'segment.bytes',
      'unclean.leader.election.enable',
    ]
    await broker.ask(apis.DescribeConfigs, 1, {
      resources: [{ resourceType: 2, resourceName: name, configurationKeys }],
    })
  },

  'InitProducerId with each timeout and epoch': async (broker) => {
    const create = await clientsOf(broker)
    for (const version of versionsOf(apis.InitProducerId)) {
      const client = await create(`t${version}`)
      for (const transactionTimeoutMs of [-1, 0, 900_001, 900_000]) await client.init(version, { transactionTimeoutMs })
      const { identity } = client
      for (const changes of [{}, {}, { producerEpoch: 0 }, { producerEpoch: 9 }, { producerId: 999_999 }])
        await client.init(version, { ...identity, ...changes })
      await client.add()
      await client.init(version, client.identity)
      await client.describe()
      await new TransactionalClient(broker, `new${version}`, '').init(version, identity)
    }
  },

  'EndTxn in each state, with the current and the previous epoch': async (broker) => {
    const create = await clientsOf(broker)
    for (const version of [1, 4, 5]) {
      for (const state of ['empty', 'ongoing', 'committed', 'aborted']) {
        for (const [committed, behind] of [
          [true, 0],
          [true, 1],
          [false, 0],
          [false, 1],
        ] as const) {
          const client = await (await create(`${version}-${state}-${committed}-${behind}`)).init()
          if (state !== 'empty') await client.add()
          if (state === 'committed' || state === 'aborted') await client.end(version, state === 'committed')
          await client.end(version, committed, { producerEpoch: client.identity.producerEpoch - behind })
          await client.describe()
        }
      }
    }
  },

  'a wrong id or epoch in each version of each request': async (broker) => {
    const client = await (await (await clientsOf(broker))('t')).init()
    const wrong = [
      { producerEpoch: 0 },
      { producerEpoch: 2 },
      { producerId: 999_999 },
      { transactionalId: broker.named('unknown') },
      { transactionalId: '' },
    ]
    for (const changes of wrong) {
      for (const version of versionsOf(apis.AddPartitionsToTxn)) await client.add(version, changes)
      for (const version of versionsOf(apis.AddOffsetsToTxn)) await client.addOffsets(version, changes)
      for (const version of versionsOf(apis.EndTxn)) await client.end(version, true, changes)
      for (const version of versionsOf(apis.TxnOffsetCommit)) await client.commitOffset(version, 1, changes)
      for (const version of versionsOf(apis.Produce, 10)) await client.produce(version, 0, changes)
    }
    await client.observe()
  },

  'partitions that are unknown or were not added': async (broker) => {
    const client = await (await clientsOf(broker))('t')
    for (const version of versionsOf(apis.Produce, 3, 11)) await client.produce(version)
    for (const version of versionsOf(apis.TxnOffsetCommit, 0, 4)) await client.commitOffset(version, 1)
    for (const version of versionsOf(apis.AddPartitionsToTxn)) {
      await client.add(version, { partitions: [1, 2] })
      await client.add(version)
      if (version >= 4) await client.add(version, { partitions: [0, 1], verifyOnly: true })
    }
    await client.observe()
  },

  'a new producer fences the old one, and so does a timeout': async (broker) => {
    const create = await clientsOf(broker)
    for (const [name, protocol] of Object.entries(protocols)) {
      const fenced = await create(`fenced-${name}`)
      await write(fenced, protocol, 1)
      await create(`fenced-${name}`)
      const late = await (await create(`late-${name}`)).init(5, { transactionTimeoutMs: 1 })
      await late.add()
      await late.untilNot(/^(Ongoing|Prepare)/)
      for (const client of [fenced, late]) {
        const { identity } = client
        await write(client, protocol, 2, 1)
        await client.end(protocol.end, true)
        await client.end(protocol.end, false)
        await client.observe()
        await client.init(5, identity)
      }
    }
  },

  'offsets of members, strangers and unknown partitions': async (broker) => {
    const client = await (await clientsOf(broker))('t')
    const groupId = client.transactionalId
    const versions = versionsOf(apis.TxnOffsetCommit)
    await client.addOffsets()
    for (const version of versions.slice(3))
      await client.commitOffset(version, 1, { memberId: 'm', generationIdOrMemberEpoch: 1 })
    const { memberId } = await broker.ask(apis.JoinGroup, 5, {
      groupId,
      memberId: '',
      groupInstanceId: 'static',
      sessionTimeoutMs: 60_000,
      rebalanceTimeoutMs: 60_000,
      protocolType: 'consumer',
      protocols: [{ name: 'range', metadata: Buffer.alloc(0) }],
    })
    const name = broker.named('topic')
    const partitions = [0, 9].map((partitionIndex) => ({
      partitionIndex,
      committedOffset: 1,
      committedMetadata: 'x'.repeat(5000),
    }))
    const variants = [
      {},
      { generationIdOrMemberEpoch: 2 },
      { generationIdOrMemberEpoch: -1 },
      { memberId: 'stranger' },
      { memberId: 'stranger', groupInstanceId: 'static' },
      { memberId: '', generationIdOrMemberEpoch: -1 },
      { groupId: '' },
      { topics: [{ name, topicId: broker.topicIds.get(name), partitions }] },
      { topics: [{ name: broker.named('missing'), topicId: 'BBBBBBBBBBBBBBBBBBBBBQ' as Uuid, partitions }] },
    ]
    for (const version of versions) {
      for (const [i, changes] of variants.entries())
        await client.commitOffset(version, i, { memberId, generationIdOrMemberEpoch: 1, ...changes })
    }
    await client.end(4, true)
    await client.observe()
  },

  'markers from a tool': async (broker) => {
    const create = await clientsOf(broker)
    for (const version of versionsOf(apis.WriteTxnMarkers)) {
      const client = await (await create(`t${version}`)).init()
      await client.produce(13)
      const topics = [{ name: broker.named('topic'), partitionIndexes: [0, 9] }]
      for (const [producerEpoch, coordinatorEpoch] of [
        [0, 5],
        [1, 5],
        [2, 5],
        [2, 5],
        [2, 4],
      ] as const) {
        const marker = {
          ...client.identity,
          producerEpoch,
          coordinatorEpoch,
          transactionResult: false,
          transactionVersion: 2,
          topics,
        }
        await broker.ask(apis.WriteTxnMarkers, version, { markers: [marker] })
      }
      await client.observe()
    }
  },

  'each request while a commit waits for its markers': async (broker) => {
    const create = await clientsOf(broker)
    for (const [name, protocol] of Object.entries(protocols)) {
      const client = await create(name)
      const { transactionalId, identity } = client
      // After this marker the partition takes the real coordinator for a stale one, so the commit never completes.
      const topics = [{ name: broker.named('topic'), partitionIndexes: [0] }]
      const markers = [{ ...identity, coordinatorEpoch: 1000, transactionResult: false, topics }]
      await broker.ask(apis.WriteTxnMarkers, 1, { markers })
      await client.add()
      const end = (committed: boolean, producerEpoch = identity.producerEpoch) =>
        broker.ask(apis.EndTxn, protocol.end, { transactionalId, ...identity, producerEpoch, committed })
      const ended = await end(true)
      await end(true)
      await end(false)
      await end(true, 9)
      if (protocol === second) client.identity = { ...identity, producerEpoch: ended.producerEpoch }
      await broker.ask(apis.InitProducerId, protocol.end, { transactionalId, transactionTimeoutMs: 1000 })
      await client.add(protocol.add)
      await client.add(protocol.add, { producerEpoch: 9 })
      await client.addOffsets(protocol.add)
      await client.produce(protocol.produce)
      await client.commitOffset(protocol.commit, 1)
      await client.describe()
    }
  },

  'listing and describing': async (broker) => {
    const create = await clientsOf(broker)
    const open = await create('open')
    await open.add()
    await create('idle')
    const filters = [
      {},
      { stateFilters: ['Ongoing', 'Dead'] },
      { stateFilters: ['ongoing'] },
      { producerIdFilters: [open.identity.producerId] },
      { durationFilter: 3_600_000 },
      ...['', '.*-op.n', 'open', '('].map((transactionalIdPattern) => ({ transactionalIdPattern })),
    ]
    for (const version of versionsOf(apis.ListTransactions)) {
      for (const filter of filters)
        await broker.ask(apis.ListTransactions, version, { stateFilters: [], producerIdFilters: [], ...filter })
    }
    await broker.ask(apis.DescribeTransactions, 0, {
      transactionalIds: [open.transactionalId, broker.named('unknown'), ''],
    })
  },
}

/** Creates the scenario's topic. The returned function starts a producer for it. */
async function clientsOf(broker: Recorder) {
  const topic = broker.named('topic')
  // The records are years older than their markers. Kafka would roll the log at each marker, and fetch one segment at a time.
  await broker.createTopic(topic, { partitions: 2, configs: { 'segment.ms': String(Number.MAX_SAFE_INTEGER) } })
  return (name: string) => new TransactionalClient(broker, name, topic).init()
}

/** Writes a record and an offset. */
async function write(client: TransactionalClient, protocol: Protocol, offset: number, sequence = 0): Promise<void> {
  if (protocol.add !== undefined) {
    await client.add(protocol.add)
    await client.addOffsets(protocol.add)
  }
  await client.produce(protocol.produce, sequence)
  await client.commitOffset(protocol.commit, offset)
}

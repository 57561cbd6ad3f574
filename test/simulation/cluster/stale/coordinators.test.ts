import { expect, test } from 'vitest'
import { apis, errorName } from '../../../../src/foundation/protocol/index.ts'
import { classicMember } from './members.ts'
import { offsets, onStage, type Stage, transactions } from './stage.ts'

/** A producer of transaction version 1, whose epoch stays the same from one transaction to the next. */
async function transactor(s: Stage) {
  await s.placeCoordinator(transactions, 1)
  const producer = { ...(await s.newProducer('shop')), transactionalId: 'shop' }
  const begin = () =>
    s.ask(s.state(transactions).leader, apis.AddPartitionsToTxn, 3, {
      v3AndBelowTransactionalId: 'shop',
      v3AndBelowProducerId: producer.producerId,
      v3AndBelowProducerEpoch: producer.producerEpoch,
      v3AndBelowTopics: [{ name: 't', partitions: [0] }],
    })
  const end = async (committed: boolean, at: number) =>
    errorName((await s.ask(at, apis.EndTxn, 3, { ...producer, committed })).errorCode)
  return { producer, begin, end }
}

async function commitAtNode1(s: Stage) {
  await s.create('t', [2, 3, 1])
  await s.placeCoordinator(offsets, 1)
  expect(await s.commit('t', 5)).toBe('NONE')
}

test('a replaced coordinator does not take the commit of a later transaction for a repeat', () =>
  onStage({}, async (s) => {
    await s.create('t', [2, 3, 1])
    const { begin, end } = await transactor(s)
    await begin()
    expect([await end(true, 1), await end(true, 1)]).toEqual(['NONE', 'NONE'])
    s.cutOff(1)
    await s.wait(15_000)
    await begin()
    expect([await end(true, 1), await end(false, 1)]).toEqual(['NOT_COORDINATOR', 'NOT_COORDINATOR'])
  }))

test('a coordinator with late metadata does not admit a batch to a transaction that its successor has aborted', () =>
  onStage({ voterIds: [4] }, async (s) => {
    await s.create('t', [1, 2, 3])
    const { producer, begin, end } = await transactor(s)
    await begin()
    s.cutOff(1, [4])
    await s.elect(transactions, 2, 2)
    void end(false, 2)
    await s.wait(200)
    expect(await s.produce('t', 'late', { at: 1, producer })).toBe('NOT_ENOUGH_REPLICAS')
    expect(await s.stored(1, 't')).toBe('')
  }))

test.each([
  ['Raft', {}],
  ['ZooKeeper', { usesZooKeeper: true }],
  ['data threads', { threadCount: 2 }],
])(
  'with %s, a cut-off coordinator serves neither offsets nor heartbeats, and shows offsets only to tools',
  (_, options) =>
    onStage(options, async (s) => {
      await commitAtNode1(s)
      const member = classicMember(s)
      await member.join('')
      await member.sync()
      s.cutOff(1)
      s.network.partition(['n1'], ['zookeeper'])
      await s.wait(25_000)
      const find = async (clientId: string) =>
        errorName((await s.ask(await s.connect(1, clientId), apis.FindCoordinator, 2, { key: 'g' })).errorCode)
      expect([await s.committed('t', 1), await member.beat(), await find('app')]).toEqual([
        'NOT_COORDINATOR',
        'NOT_COORDINATOR',
        'COORDINATOR_NOT_AVAILABLE',
      ])
      expect([await s.committed('t', 1, true), await find('rookery-cli')]).toEqual([5, 'NONE'])
    }),
)

test('the followers prove the leadership while the quorum is lost, so a group still starts', () =>
  onStage({ voterIds: [4] }, async (s) => {
    await commitAtNode1(s)
    s.cluster.kill([4])
    await s.wait(20_000)
    const member = classicMember(s)
    expect(await member.join('')).toBe('NONE')
    await member.sync()
    expect([await s.committed('t', 1), await member.beat(), await s.commit('t', 6, member)]).toEqual([
      5,
      'NONE',
      'NONE',
    ])
  }))

test('the quorum proves the leadership while an eligible replica is down, and readers share its entries', () =>
  onStage({ voterIds: [4, 5, 6] }, async (s) => {
    await commitAtNode1(s)
    s.cluster.kill([2, 3])
    await s.inSync(offsets, 1)
    await s.wait(1000)
    expect(s.state(offsets).elr).not.toEqual([])
    const { index } = s.parts().coordination.image
    expect(new Set(await Promise.all(Array.from({ length: 20 }, () => s.committed('t', 1))))).toEqual(new Set([5]))
    expect([1, 2]).toContain(s.parts().coordination.image.index - index)
  }))

test.each([
  ['Raft', false],
  ['ZooKeeper', true],
])('with %s, a controller that cannot write does not confirm that there is nothing to change', (_, usesZooKeeper) =>
  onStage({ usesZooKeeper }, async (s) => {
    await s.create('t', [1, 2, 3], { 'retention.ms': '-1' })
    const id = s.parts().coordination.state.controllerId!
    await s.configure('t', 'retention.ms', '-1', id)
    s.cutOff(id)
    s.network.partition([`n${id}`], ['zookeeper'])
    await expect(s.configure('t', 'retention.ms', '-1', id)).rejects.toMatchObject({ reason: 'timed-out' })
  }),
)

test('an offset whose topic is deleted while its transaction is checked is not served for the next topic of that name', () =>
  onStage({ voterIds: [4] }, async (s) => {
    await s.create('t', [1, 2, 3])
    await s.placeCoordinator(offsets, 2)
    const { producer, end } = await transactor(s)
    await s.ask(1, apis.AddOffsetsToTxn, 3, { ...producer, groupId: 'g' })
    s.network.delay('n1', 'n2', 100)
    const topics = [{ name: 't', partitions: [{ partitionIndex: 0, committedOffset: 154, committedMetadata: '' }] }]
    const committing = s.ask(2, apis.TxnOffsetCommit, 3, { ...producer, groupId: 'g', topics })
    await s.wait(20)
    await s.delete('t')
    expect(errorName((await committing).topics[0]!.partitions[0]!.errorCode)).toBe('UNKNOWN_TOPIC_OR_PARTITION')
    await end(true, 1)
    await s.create('t', [1, 2, 3])
    expect(await s.committed('t', 2)).toBe(-1)
  }))

test('a coordinator without a proof closes the connection of librdkafka, which would not ask for its offsets again', () =>
  onStage({ voterIds: [4] }, async (s) => {
    await commitAtNode1(s)
    const fetchAt = async (id: number) => {
      const client = await s.connect(id, 'rdkafka')
      await s.ask(client, apis.ApiVersions, 3, { clientSoftwareName: 'librdkafka', clientSoftwareVersion: '2.16.2' })
      return errorName((await s.ask(client, apis.OffsetFetch, 7, { groupId: 'g', topics: null })).errorCode)
    }
    expect([await fetchAt(1), await fetchAt(2)]).toEqual(['NONE', 'NOT_COORDINATOR'])
    s.cluster.kill([2, 3])
    await s.inSync(offsets, 1)
    s.cluster.kill([4])
    await expect(fetchAt(1)).rejects.toThrow('closed')
    expect(await s.committed('t', 1)).toBe('NOT_COORDINATOR')
  }))

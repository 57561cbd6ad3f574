/** Ordinary calls of clients and tools, while a node is cut off or dead, or while a coordinator moves. */
import { expect, test } from 'vitest'
import { confirmLeader } from '../../../../src/broker/schema-registry/store-topic.ts'
import { groupOffsets, resetOffsets } from '../../../../src/client/api/groups.ts'
import { createAcls } from '../../../../src/client/engine/admin/acls/index.ts'
import { alterConfigs, alterQuotas, Cluster, deleteUser } from '../../../../src/client/engine/index.ts'
import { apis, errorName } from '../../../../src/foundation/protocol/index.ts'
import { readClusterParts, unreadParts } from '../../../../src/operations/backup/cluster-parts.ts'
import { describeTopics, readGroups } from '../../../../src/operations/copy/index.ts'
import { offsets, onStage, type Stage, transactions } from './stage.ts'

function connect({ platform }: Stage, bootstrapServers: string, isService = true): Promise<Cluster> {
  const clientId = isService ? 'app' : undefined
  return Cluster.connect({ platform, bootstrapServers, timeoutMs: 30_000, isService, clientId })
}

test.for([1, 2])(
  'a leader that is cut off does not make a consumer reset its position, with %i threads',
  (threadCount) =>
    onStage({ threadCount }, async (s) => {
      const fetchAt = async (id: number, fetchOffset: number) => {
        const topics = [{ topic: 't', partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 1000 }] }]
        const { responses } = await s.ask(id, apis.Fetch, 11, { maxWaitMs: 0, minBytes: 0, topics })
        return errorName(responses[0]!.partitions[0]!.errorCode)
      }
      await s.create('t', [1, 2, 3])
      await s.write('t', 'a b')
      const partitions = [{ partitionIndex: 0, offset: 1 }]
      await s.ask(1, apis.DeleteRecords, 2, { topics: [{ name: 't', partitions }], timeoutMs: 5000 })
      s.cutOff(1)
      await s.wait(20_000)
      await s.write('t', 'c d e')

      expect(await fetchAt(1, 4)).toBe('NOT_LEADER_OR_FOLLOWER')
      expect([await fetchAt(1, 0), await fetchAt(s.state('t').leader, 9)]).toEqual(Array(2).fill('OFFSET_OUT_OF_RANGE'))
      const newEpoch = { partition: 0, currentLeaderEpoch: -1, leaderEpoch: s.state('t').leaderEpoch }
      const { topics } = await s.ask(1, apis.OffsetForLeaderEpoch, 4, {
        topics: [{ topic: 't', partitions: [newEpoch] }],
      })
      expect(errorName(topics[0]!.partitions[0]!.errorCode)).toBe('NOT_LEADER_OR_FOLLOWER')
    }),
)

test.for([
  ['a service', true, 5000],
  ['a service', true, 30_000],
  ['a command', false, 30_000],
] as const)(
  '%s makes its changes at once although its first bootstrap server is cut off (%s, %i ms)',
  ([, isService, cutMs]) =>
    onStage(
      {
        settings: [
          'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
          'super.users=User:ANONYMOUS',
        ],
      },
      async (s) => {
        s.cutOff(1)
        await s.wait(cutMs)
        const acl = { resourceType: 'topic', resourceName: 't', patternType: 'literal', principal: 'User:a' } as const
        const change = { operation: 'set', key: 'share.auto.offset.reset', value: 'earliest' } as const
        const changes = [
          async (cluster: Cluster) =>
            expect(await alterConfigs(cluster, { kind: 'group', name: 'g' }, [change], false)).toBeUndefined(),
          (cluster: Cluster) => alterQuotas(cluster, { user: 'a' }, new Map([['producer_byte_rate', 1000]])),
          (cluster: Cluster) => createAcls(cluster, [{ ...acl, host: '*', operation: 'read', permission: 'allow' }]),
          (cluster: Cluster) => deleteUser(cluster, { name: 'a', credentials: [] }),
        ]
        for (const make of changes) {
          const [cluster, startMs] = [await connect(s, 'n1,n2,n3', isService), s.platform.clock.monotonic()]
          await (isService ? cluster.retrying(() => make(cluster)) : make(cluster))
          expect(s.platform.clock.monotonic() - startMs).toBeLessThan(3000)
          cluster.close()
        }
      },
    ),
)

test("the last node tells a group's offsets as unconfirmed, and resetOffsets refuses those", () =>
  onStage({}, async (s) => {
    await s.create('t', [1, 2, 3])
    await s.placeCoordinator(offsets, 1)
    await s.write('t', 'a b')
    await s.commit('t', 1)
    const cluster = await connect(s, 'n1')
    const entry = { topic: 't', partition: 0, offset: 1, endOffset: 2, lag: 1 }
    expect(await groupOffsets(cluster, 'g')).toEqual([entry])

    s.cluster.kill([2, 3])
    await s.wait(15_000)
    const told = await groupOffsets(cluster, 'g')
    expect(told).toEqual([{ ...entry, unconfirmed: true }])
    await expect(resetOffsets(cluster, 'g', { to: told as never })).rejects.toThrow('to[0] is unconfirmed')
    cluster.close()
  }))

test("kafkajs's single try of a commit succeeds at any moment of a coordinator's move", () =>
  onStage({}, async (s) => {
    await s.create('t', [3, 1, 2])
    await s.placeCoordinator(transactions, 1)
    const producer = await s.newProducer('shop')
    const codes = new Set<string>()
    for (let round = 0; round < 12; round++) {
      const [from, to] = round % 2 === 0 ? [1, 2] : [2, 1]
      const topics = [{ name: 't', partitions: [0] }]
      await s.ask(from, apis.AddPartitionsToTxn, 1, {
        v3AndBelowTransactionalId: 'shop',
        v3AndBelowProducerId: producer.producerId,
        v3AndBelowProducerEpoch: producer.producerEpoch,
        v3AndBelowTopics: topics,
      })
      await s.write('t', 'a', { producer, baseSequence: round })
      await s.reassign(transactions, [to, from, 3])
      const electing = s.ask(3, apis.ElectLeaders, 2, {
        electionType: 0,
        topicPartitions: [{ topic: transactions, partitions: [0] }],
      })
      await s.wait(round * round)
      // The client has either the old coordinator's address, or the new one's before that node knows of the move.
      const at = round % 4 < 2 ? from : to
      const request = { ...producer, transactionalId: 'shop' }
      if (round % 3 === 0)
        codes.add(errorName((await s.ask(at, apis.AddOffsetsToTxn, 1, { ...request, groupId: 'g' })).errorCode))
      codes.add(errorName((await s.ask(at, apis.EndTxn, 1, { ...request, committed: true })).errorCode))
      await electing
      await s.until(
        () => s.state(transactions).leader === to && s.log(3, 't').lastStableOffset === s.log(3, 't').logEndOffset,
      )
      await s.wait(500)
    }
    expect([...codes]).toEqual(['NONE'])

    // A client that retries needs the error, to find the coordinator.
    const request = { ...producer, transactionalId: 'shop', committed: true }
    expect(errorName((await s.ask(3, apis.EndTxn, 3, request)).errorCode)).toBe('NOT_COORDINATOR')
    const stranger = { ...request, producerEpoch: producer.producerEpoch + 1 }
    expect(errorName((await s.ask(3, apis.EndTxn, 1, stranger)).errorCode)).toBe('INVALID_PRODUCER_EPOCH')
  }))

test('a backup keeps the old offsets of groups without a coordinator, and reads the other groups', () =>
  onStage(
    { voterIds: [4], settings: ['offsets.topic.num.partitions=3', 'offsets.topic.replication.factor=1'] },
    async (s) => {
      await s.create('t', [1, 2, 3])
      await s.write('t', 'a b')
      const cluster = await connect(s, 'n1,n2,n3', false)
      const groupIds = ['a', 'b', 'c']
      const commit = (groupId: string, offset: number) =>
        resetOffsets(cluster, groupId, { to: [{ topic: 't', partition: 0, offset }] })
      const { topics } = await describeTopics(cluster, (name) => name === 't')
      for (const groupId of groupIds) await commit(groupId, 1)
      const base = { ...unreadParts, ...(await readClusterParts(cluster, topics, undefined, 0, () => undefined)) }
      for (const groupId of groupIds) await commit(groupId, 2)
      s.cluster.kill([await cluster.coordinatorIdOf('a')])
      await s.wait(10_000)

      const reasons: string[] = []
      const { groups } = await readClusterParts(
        cluster,
        topics,
        base as never,
        0,
        (reason) => void reasons.push(reason),
      )
      expect(Object.fromEntries(groups.map(({ groupId, commits }) => [groupId, commits[0]!.offset]))).toEqual({
        a: 1,
        b: 2,
        c: 2,
      })
      expect(reasons).toEqual([expect.stringContaining('because no broker coordinates them: __consumer_offsets-')])
      // A promotion needs all groups. Its listing ends at the timeout.
      await expect(readGroups(cluster, new Set(['t']))).rejects.toThrow('__consumer_offsets-')
      cluster.close()
    },
  ))

test('the registry does not believe a replaced leader whose ISR was only itself', () =>
  onStage({ voterIds: [4] }, async (s) => {
    await s.create('_schemas', [1, 2, 3])
    const [client, { coordination }] = [await connect(s, 'n1'), s.parts(1)]
    const confirm = () =>
      confirmLeader(client, coordination.image.topics.byName('_schemas')!.partitions[0]!, {
        config: { nodeId: 1 },
        coordination,
      } as never)
    for (const [id, count] of [
      [3, 2],
      [2, 1],
    ] as const) {
      s.cluster.kill([id])
      await s.inSync('_schemas', count)
    }
    await s.wait(500)
    await confirm()

    s.cutOff(1)
    await s.wait(10_000)
    await expect(confirm()).rejects.toThrow('No follower confirms the leader')
    client.close()
  }))

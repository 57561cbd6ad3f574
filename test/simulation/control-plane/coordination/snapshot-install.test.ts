import { expect, test } from 'vitest'
import { credentialOf } from '../../../../src/broker/node/startup/first-users.ts'
import { findCredential, snapshotRecords } from '../../../../src/control-plane/metadata/index.ts'
import type { BrokerId } from '../../../../src/foundation/base/index.ts'
import { apis, ErrorCode, scramMechanisms } from '../../../../src/foundation/protocol/index.ts'
import type { ProduceError } from '../../../support/clients/producing.ts'
import { aclOf, standardAuthorizer } from '../../../support/security/acls.ts'
import { startQuietCluster } from '../../simulator/cluster/quiet-cluster.ts'

const limit = { timeoutMs: 20_000 }
/** More than a leader keeps below its snapshot. */
const fillerEntries = 1200

test('a running broker that missed changes takes them all from a snapshot', { timeout: 3_600_000 }, async () => {
  const { simulation, run, admin, parts, create, configure, client, produce } = await startNodes()
  const { coordination, logs } = parts[2]!
  const scram = scramMechanisms[0]!
  const userNamed = (name: string) => credentialOf({ name, password: 'secret' }, scram, simulation.host('n1').platform)
  const [leaver, joiner] = [await userNamed('leaver'), await userNamed('joiner')]
  const denial = (topic: string) => aclOf(`deny ANONYMOUS write topic ${topic}`)
  const committed = async () => {
    const topics = ['recreated', 'limited'].map((name) => ({ name, partitionIndexes: [0] }))
    const answer = await run(client.request(apis.OffsetFetch, 5, { groupId: 'billing', topics }))
    return answer.topics.map(({ partitions }) => partitions[0]?.committedOffset)
  }

  for (const name of ['deleted', 'limited', 'opened', 'closed', 'inheriting', '__consumer_offsets'])
    await create(name, [3])
  await create('recreated', [3, 1], 2)
  await configure('topic', 'recreated', 'max.message.bytes', '200')
  await run(admin.createAcls([denial('opened')], limit))
  await run(admin.alterCredentials({ changes: [leaver], onlyAsFirst: false }, limit))
  await simulation.runFor(1000)
  for (const name of ['deleted', 'limited', 'closed', 'recreated']) expect(await produce(name)).toEqual({ offset: 0 })
  expect(await produce('opened')).toEqual({ errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED })
  const topics = ['recreated', 'limited'].map((name) => ({
    name,
    partitions: [{ partitionIndex: 0, committedOffset: 1, committedMetadata: null }],
  }))
  await run(client.request(apis.OffsetCommit, 7, { groupId: 'billing', memberId: '', topics }))
  expect(await committed()).toEqual([1, 1])

  simulation.network.partition(['n3'], ['n1', 'n2'])
  await simulation.runFor(10_000)
  await run(admin.deleteTopics([{ name: 'deleted' }, { name: 'recreated' }], limit))
  await create('recreated', [3, 1])
  await configure('topic', 'limited', 'max.message.bytes', '200')
  await configure('broker', '', 'message.max.bytes', '2000')
  await run(admin.deleteAcls([denial('opened')], limit))
  await run(admin.createAcls([denial('closed')], limit))
  await run(admin.alterCredentials({ changes: [{ ...leaver, verifier: null }, joiner], onlyAsFirst: false }, limit))
  for (let count = 0; count < fillerEntries; count++)
    await configure('topic', 'limited', 'retention.ms', `${1e9 + count}`)

  const deletedBySnapshot: string[] = []
  coordination.onMetadata(({ isSnapshot, deletedTopics }) => {
    if (isSnapshot) deletedBySnapshot.push(...[...deletedTopics.values()].map(({ name }) => name))
  })
  simulation.network.healAll()
  await simulation.runFor(20_000) // also returns the leaderships to node 3

  expect(deletedBySnapshot.sort()).toEqual(['deleted', 'recreated'])
  expect(new Set(snapshotRecords(coordination.image))).toEqual(new Set(snapshotRecords(parts[0]!.coordination.image)))
  expect(await produce('recreated', 500)).toEqual({ offset: 0 })
  expect(await produce('deleted')).toEqual({ errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION })
  expect([...logs.partitions()].filter(({ topic, partition }) => topic === 'deleted' || partition > 0)).toEqual([])
  expect(await produce('limited', 500)).toEqual({ errorCode: ErrorCode.MESSAGE_TOO_LARGE })
  expect(await produce('limited')).toEqual({ offset: 1 })
  expect(await produce('inheriting', 5000)).toEqual({ errorCode: ErrorCode.MESSAGE_TOO_LARGE })
  expect(await produce('opened')).toEqual({ offset: 0 })
  expect(await produce('closed')).toEqual({ errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED })
  expect(['leaver', 'joiner'].filter((name) => findCredential(coordination.image.security, name, scram.id))).toEqual([
    'joiner',
  ])
  expect(await committed()).toEqual([-1, 1])
})

/** Three nodes. Changes go through node 1, and the client stays connected to node 3. */
async function startNodes() {
  const settingsOf = () => [
    'metadata.log.max.record.bytes.between.snapshots=2000',
    'leader.imbalance.check.interval.seconds=1',
    'offsets.topic.num.partitions=1',
    'client.steering.enable=false', // or node 3 would close the client's connection while it is cut off
    'offsets.topic.replication.factor=1',
    `authorizer.class.name=${standardAuthorizer['authorizer.class.name']}`,
    'allow.everyone.if.no.acl.found=true',
  ]
  const { simulation, nodes, parts, connect, produce } = await startQuietCluster({ settingsOf })
  const run = <T>(work: Promise<T>) => simulation.run(work, { maxVirtualMs: 60_000 })
  const { admin } = nodes[0]!
  const client = await run(connect(3))
  return {
    simulation,
    run,
    admin,
    parts,
    client,
    async create(name: string, replicas: readonly number[], partitionCount = 1) {
      const assignments = new Map(Array.from({ length: partitionCount }, (_, index) => [index, replicas as BrokerId[]]))
      const topic = { name, partitionCount: -1, replicationFactor: -1, assignments, configs: new Map() }
      expect(await run(admin.createTopics([topic], limit))).toMatchObject([{ ok: true }])
    },
    async configure(resourceType: 'topic' | 'broker', resourceName: string, key: string, value: string) {
      const request = { resourceType, resourceName, changes: new Map([[key, value]]) }
      expect(await run(admin.alterConfigs([request], limit))).toEqual([{ ok: true }])
    },
    produce(topic: string, bytes = 1) {
      return run(
        produce(topic, 0, Buffer.alloc(bytes), client).then(
          (offset) => ({ offset }),
          ({ errorCode }: ProduceError) => ({ errorCode }),
        ),
      )
    },
  }
}

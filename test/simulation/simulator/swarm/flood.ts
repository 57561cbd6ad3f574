import { partitionFor } from '../../../../src/foundation/config/index.ts'
import { apis, buildBatch, ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import { PropertyViolation } from '../checkers/checker.ts'
import type { Workload } from '../cluster/workloads.ts'
import type { ClusterWorld } from '../cluster/world.ts'
import { createTopic } from '../node/admin.ts'
import { Client } from '../node/client.ts'
import { named } from '../node/run-clients.ts'

const heapBytes = 2 * 1024 * 1024
/** Long ids fill the heap with few requests. */
const idLength = 16_000
const topic = 'flooded'
const partitionCount = 3

/**
 * The nodes have a small heap. One client commits to new groups until it is refused, and another has a new producer for
 * each batch. The other workloads must go on as if nothing had happened. All the groups are in one partition, so that
 * they fit whichever node coordinates them. That node is then full, and refuses the producers too.
 */
export function floodWorkload(world: ClusterWorld): Workload {
  for (const { host } of world.servers) host.heapBytes = heapBytes
  const stored: string[] = []
  let refusals = 0
  let [producerCount, producerRefusals] = [0, 0]

  async function floodProducers(client: Client): Promise<void> {
    for (let id = 0; !world.isDraining; await client.sleep(producerRefusals === 0 && id < 600 ? 10 : 300)) {
      const result = await produceOnce(client, id++)
      if (result?.errorCode === ErrorCode.NONE) producerCount++
      if (result?.errorMessage?.includes('no memory') !== true) continue
      producerRefusals++
      if (result.errorCode === ErrorCode.NOT_ENOUGH_REPLICAS) continue
      throw new PropertyViolation('a refused producer may retry', `it got error ${result.errorCode}`)
    }
  }

  async function floodGroups(client: Client): Promise<void> {
    for (let id = 0; !world.isDraining; await client.sleep(refusals === 0 ? 5 : 300)) {
      let groupId = ''
      // The topic has 1, 2 or 3 partitions.
      do groupId = `flood-${id++}-`.padEnd(idLength, 'x')
      while (partitionFor(groupId, 6) !== 0)
      const errorCode = await commit(client, groupId)
      if (errorCode === ErrorCode.NONE) stored.push(groupId)
      if (errorCode === ErrorCode.POLICY_VIOLATION) refusals++
      if (stored.length * idLength <= 0.8 * heapBytes || world.watch.hasDamage) continue
      throw new PropertyViolation('a flood is refused', `${stored.length} groups were accepted`)
    }
  }

  return {
    async create(admin) {
      const plan = { name: topic, partitionCount, isDurable: true, hasRetention: false, isCompacted: false }
      await createTopic(admin, { ...plan, configs: {} })
      const clientOf = (prefix: string, flood: (client: Client) => Promise<void>) =>
        named(prefix, (name) => ({ run: () => flood(new Client(world, name, 1000)) }))
      return { clients: [clientOf('flood', floodGroups), clientOf('visitors', floodProducers)] }
    },
    verify: async () => ({
      floodedGroups: stored.length,
      floodRefusals: refusals,
      floodedProducers: producerCount,
      producerRefusals,
    }),
  }
}

async function commit(client: Client, groupId: string): Promise<number | undefined> {
  const partitions = [{ partitionIndex: 0, committedOffset: 1, committedMetadata: '' }]
  const body = { groupId, memberId: '', topics: [{ name: topic, partitions }] }
  // The router keeps each name that it is asked for, so a short one of the same partition stands for all.
  const subject = { group: 'f' }
  const errorCode = (await client.request(apis.OffsetCommit, 8, body, subject))?.topics[0]?.partitions[0]?.errorCode
  if (errorCode !== ErrorCode.NONE && errorCode !== ErrorCode.POLICY_VIOLATION) client.onRefused(subject)
  return errorCode
}

/** The id is made up, which a partition cannot tell. */
async function produceOnce(client: Client, id: number) {
  const subject = { topic, partition: id % partitionCount }
  const record = { timestamp: client.platform.clock.now(), value: null }
  const records = buildBatch({ producerId: 1e9 + id, producerEpoch: 0, baseSequence: 0, records: [record] })
  const topicData = [{ name: topic, partitionData: [{ index: subject.partition, records }] }]
  const response = await client.request(apis.Produce, 9, { acks: 1, timeoutMs: 1000, topicData }, subject)
  const result = response?.responses[0]?.partitionResponses[0]
  if (result?.errorCode !== ErrorCode.NONE) client.onRefused(subject)
  return result
}

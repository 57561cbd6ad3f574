import { metadataVersion } from '../../../../src/control-plane/metadata/index.ts'
import { apis, buildBatch, ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import { topicPartitionsOf, type Workload } from '../cluster/workloads.ts'
import type { ClusterWorld } from '../cluster/world.ts'
import { createTopic } from '../node/admin.ts'
import { Client } from '../node/client.ts'
import { Consumer } from '../node/consumer.ts'
import type { SentBatch, SimulatedTopic } from '../node/history.ts'
import { readAll } from '../node/reading.ts'
import { named } from '../node/run-clients.ts'

const mirrorSource = 'cluster/topic'
/** The level of the last release before the current one. */
const oldMetadataVersion = 5

/** The copy of a topic whose source has gaps between its batches, as compaction leaves them. */
export function mirrorWorkload(world: ClusterWorld): Workload {
  let topic: SimulatedTopic
  return {
    async create(admin) {
      const plan = { name: 'copy', partitionCount: 1, isDurable: true, hasRetention: false, isCompacted: false }
      const configs = { 'mirror.source': mirrorSource, 'internal.segment.bytes': '2000' }
      topic = { ...(await createTopic(admin, { ...plan, configs })), hasGaps: true }
      const clients = [
        named('mirror', (name) => ({ run: () => copyTo(new Client(world, name, 1000), topic) })),
        named('copy-reader', (name) => new Consumer(world, name, [topic], false)),
      ]
      return { clients, topicPartitions: topicPartitionsOf(topic) }
    },
    verify: async () => ({ gaps: await readAll(new Client(world, 'copy-reader'), topic, 0, world.watch.hasDamage) }),
  }
}

async function copyTo(client: Client, topic: SimulatedTopic): Promise<void> {
  const { world, platform } = client
  const subject = { topic: topic.name, partition: 0 }
  const kind = { topic, partition: 0, order: 'mirror', isIdempotent: true, acks: -1, isBad: false } as const
  for (let [sequence, endOffset] = [0, 0]; !world.isDraining; sequence++) {
    await client.think(40)
    const baseOffset = sequence === 0 ? 0 : endOffset + platform.random.int(3)
    const value = `copy#${sequence}`.padEnd(100, '.')
    const batch: SentBatch = { ...kind, sequence, values: [value] }
    const records = buildBatch({
      baseOffset,
      records: [{ value: Buffer.from(value), timestamp: platform.clock.now() }],
    })
    const partitionData = [{ index: 0, records, expectedEndOffset: endOffset, mirrorSource }]
    const request = { acks: -1, timeoutMs: 1000, topicData: [{ name: topic.name, partitionData }] }
    const ends = { replicaId: -1, topics: [{ name: topic.name, partitions: [{ partitionIndex: 0, timestamp: -1n }] }] }
    const sentAt = world.history.now
    world.history.add({ kind: 'batch-sent', batch })
    for (; ; await client.sleep(100)) {
      const response = await client.request(apis.Produce, 9, request, subject)
      if (response?.responses[0]?.partitionResponses[0]?.errorCode === ErrorCode.NONE) break
      client.onRefused(subject)
      // An earlier attempt may have been committed.
      const end = (await client.request(apis.ListOffsets, 7, ends, subject))?.topics[0]?.partitions[0]
      if (end?.errorCode === ErrorCode.NONE && end.offset > baseOffset) break
    }
    world.history.add({ kind: 'batch-acked', batch, baseOffset, sentAt, isOvertaking: false })
    endOffset = baseOffset + 1
  }
}

/**
 * The cluster is formed at an older `metadata.version`, and upgraded under load. The swarm's own faults wait for that,
 * because their remedies may need the new level.
 */
export function upgradeWorkload(world: ClusterWorld, undos: (() => void)[]): Workload {
  const { feature, latest } = metadataVersion
  const restore = () => void Object.assign(metadataVersion, { latest })
  Object.assign(metadataVersion, { latest: oldMetadataVersion })
  undos.push(restore)
  return {
    async create(admin) {
      while (world.watch.newest?.features.has(feature) !== true) await admin.sleep(50)
      restore()
      await admin.sleep(admin.platform.random.int(3000))
      const featureUpdates = [{ feature, maxVersionLevel: latest, upgradeType: 1 }]
      for (; ; await admin.sleep(100)) {
        const response = await admin.request(apis.UpdateFeatures, 1, { timeoutMs: 2000, featureUpdates })
        if (response?.errorCode === ErrorCode.NONE && !response.results[0]?.errorCode) return { clients: [] }
        admin.onRefused('anything')
      }
    },
  }
}

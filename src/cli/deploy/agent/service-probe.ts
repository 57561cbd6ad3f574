/** Makes one node lead a write and a read, in a topic of its own. */
import { randomBytes } from 'node:crypto'
import {
  type Cluster,
  createTopics,
  deleteTopics,
  describeConfigs,
  electLeaders,
  Fetcher,
  RequestRefusedError,
  TopicWriter,
} from '../../../client/engine/index.ts'
import { messageOf } from '../../../foundation/base/index.ts'
import { ErrorCode } from '../../../foundation/protocol/index.ts'
import type { ProbeResult, ProbeStep } from './decisions.ts'

/** A size limit below this may have been meant in other units, and gets a warning. */
const recordBytes = 1024
/** A node that refuses even this size counts as taking no writes. */
const smallRecordBytes = 64

/** Never rejects. Its connections are new, as those of an application that starts. */
export async function probeService(connect: () => Promise<Cluster>, nodeId: number): Promise<ProbeResult> {
  let step: ProbeStep = 'login'
  let cluster: Cluster | undefined
  let topic: string | undefined
  try {
    cluster = await connect()
    // Only that node can answer, and only to a user with the admin's rights.
    await describeConfigs(cluster, { kind: 'broker', name: `${nodeId}` })
    step = 'create'
    topic = await topicLedBy(cluster, nodeId)
    step = 'write'
    const { offset, ...remarks } = await writeWithinLimit(cluster, topic)
    await checkLeader(cluster, topic, nodeId)
    step = 'read'
    await read(cluster, topic, offset)
    return remarks
  } catch (error) {
    return { failedAt: step, reason: messageOf(error) }
  } finally {
    // The next probe deletes a topic that stays.
    if (cluster !== undefined && topic !== undefined) await deleteTopics(cluster, [topic]).catch(() => undefined)
    cluster?.close()
  }
}

async function topicLedBy(cluster: Cluster, nodeId: number): Promise<string> {
  const prefix = `rookery-deploy-${nodeId}-`
  const own = new RegExp(`^${prefix}[\\da-f]{12}$`)
  const earlier = (await cluster.allTopics()).filter(({ name }) => own.test(name))
  const names = earlier.map(({ name }) => name)
  const deletions = names.length === 0 ? [] : await deleteTopics(cluster, names)
  // A drain or a rebalance may have given a topic to another node.
  const usable = earlier.filter(({ partitions }) => partitions[0]?.replicas[0] === nodeId)
  // With delete.topic.enable=false, every probe would add a topic.
  const kept = usable.find(({ name }) => deletions.some((each) => each.name === name && each.error !== undefined))
  if (kept !== undefined) {
    await electLeaders(cluster, 'preferred', [{ topic: kept.name, partition: 0 }])
    return kept.name
  }
  const { brokers } = await cluster.refresh([])
  const followers = brokers
    .map((each) => each.nodeId)
    .filter((id) => id !== nodeId)
    .sort((left, right) => left - right)
    .slice(0, 2)
  const name = prefix + randomBytes(6).toString('hex')
  const configs = { 'min.insync.replicas': followers.length === 0 ? '1' : '2' }
  const assignment = [[nodeId, ...followers]]
  const [created] = await createTopics(cluster, [{ name, partitions: -1, replicationFactor: -1, assignment, configs }])
  if (created?.error !== undefined) throw created.error
  return name
}

async function writeWithinLimit(cluster: Cluster, topic: string): Promise<{ offset: number; warning?: string }> {
  try {
    return { offset: await write(cluster, topic, recordBytes) }
  } catch (error) {
    if (!(error instanceof RequestRefusedError && error.errorCode === ErrorCode.MESSAGE_TOO_LARGE)) throw error
    const warning = `the node refuses a record of ${recordBytes} bytes. Check message.max.bytes, which counts bytes`
    return { offset: await write(cluster, topic, smallRecordBytes), warning }
  }
}

async function write(cluster: Cluster, topic: string, valueBytes: number): Promise<number> {
  const writer = await TopicWriter.open(cluster, { topic })
  // With a key, because topics may be compacted by default.
  writer.add({ timestamp: Date.now(), key: Buffer.from('probe'), value: randomBytes(valueBytes) })
  await writer.flush()
  return writer.produced[0]!.lastOffset
}

/** A node from which no follower can fetch gives its partitions up, and the write then succeeds elsewhere. */
async function checkLeader(cluster: Cluster, topic: string, nodeId: number): Promise<void> {
  const leaderId = await cluster.leaderIdOf(topic, 0)
  if (leaderId !== nodeId) throw new Error(`Node ${leaderId} had to take the partition over`)
}

async function read(cluster: Cluster, topic: string, offset: number): Promise<void> {
  let count = 0
  const fetcher: Fetcher = new Fetcher(cluster, [{ topic, partition: 0, nextOffset: offset, endOffset: offset + 1 }], {
    onRecords: async ({ length }) => {
      count += length
      return length
    },
    onOutOfRange: () => fetcher.stop(),
  })
  const timer = setTimeout(() => fetcher.stop(), cluster.timeoutMs)
  await fetcher.run().finally(() => clearTimeout(timer))
  if (count === 0) throw new Error('The record that it has acknowledged was not read back')
}

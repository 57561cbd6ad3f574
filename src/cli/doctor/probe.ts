import {
  type Cluster,
  createTopics,
  deleteTopics,
  Fetcher,
  isPermissionError,
  TopicWriter,
} from '../../client/engine/index.ts'
import { messageOf } from '../../foundation/base/index.ts'
import { clockFinding } from './cluster-checks.ts'
import { type DoctorFinding, fail, ok } from './finding.ts'

/** Writes a record to a topic of its own, reads it back and deletes the topic. The broker sets the record's timestamp. */
export async function checkWriting(cluster: Cluster): Promise<readonly DoctorFinding[]> {
  const suffix = Array.from({ length: 8 }, () => cluster.platform.random.int(36).toString(36)).join('')
  const name = `rookery-doctor-${suffix}`
  const configs = { 'message.timestamp.type': 'LogAppendTime' }
  const [created] = await createTopics(cluster, [{ name, partitions: 1, replicationFactor: -1, configs }])
  if (created === undefined || created.error !== undefined) {
    const reason = created?.error?.message ?? 'no response'
    return [
      fail(
        isPermissionError(created?.error) ? 'permission' : 'write',
        `The probe topic cannot be created: ${reason}`,
        'The write check was skipped',
      ),
    ]
  }
  try {
    return await probe(cluster, name)
  } catch (error) {
    const advice = 'The address, disk and replica checks above may show the cause'
    return [fail('write', `Producing and consuming a test record failed: ${messageOf(error)}`, advice)]
  } finally {
    await deleteTopics(cluster, [name])
  }
}

async function probe(cluster: Cluster, topic: string): Promise<readonly DoctorFinding[]> {
  const producer = await TopicWriter.open(cluster, { topic })
  // Topics may be compacted by default, and then need a key.
  const key = Buffer.from('probe')
  const value = Buffer.from('rookery doctor')
  // The first record bears the one-time setup cost.
  producer.add({ timestamp: Date.now(), key, value })
  await producer.flush()
  const sentMs = Date.now()
  const startMs = performance.now()
  producer.add({ timestamp: sentMs, key, value })
  await producer.flush()
  const writeMs = performance.now() - startMs
  let readTimestamp: number | undefined
  const readStartMs = performance.now()
  const fetcher: Fetcher = new Fetcher(cluster, [{ topic, partition: 0, nextOffset: 1, endOffset: 2 }], {
    onRecords: async (records) => {
      readTimestamp = records[0]?.timestamp
      return records.length
    },
    onOutOfRange: () => fetcher.stop(),
  })
  await fetcher.run()
  const readMs = performance.now() - readStartMs
  if (readTimestamp === undefined)
    return [fail('write', 'An acknowledged record is missing', 'See the log of the broker')]
  return [
    ok(
      'write',
      `A record was written with acks=all in ${writeMs.toFixed(1)} ms and read back in ${readMs.toFixed(1)} ms`,
    ),
    clockFinding(readTimestamp - (sentMs + writeMs / 2), writeMs),
  ]
}

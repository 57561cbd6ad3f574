/**
 * Settings, ListOffsets and fetches of a tiered topic, against Apache Kafka on its LocalTieredStorage. Kafka takes a minute for
 * this, so its responses are kept in tiered-responses.txt. With ROOKERY_KAFKA_TIERED=1 it runs, and must still give them.
 */
import { execFileSync } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { apis, BatchView, buildBatch, errorName } from '../../src/foundation/protocol/index.ts'
import { startBroker } from '../../src/index.ts'
import { until } from '../support/condition.ts'
import { startKafkaBroker } from '../support/processes/kafka-broker.ts'
import { describeWithPeer, kafkaJars } from '../support/processes/peers.ts'
import { tiered } from '../support/storage/tiered-topics.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'
import { someTime } from './batches.ts'
import { Recorder } from './recorder.ts'

type Configs = Readonly<Record<string, string>>

const topic = 'history'
const batchCount = 4
const config = {
  'log.retention.ms': -1,
  'log.retention.check.interval.ms': 100,
  'log.initial.task.delay.ms': 100,
  'remote.log.manager.task.interval.ms': 100,
}

const settings: readonly Configs[] = [
  {},
  { 'cleanup.policy': 'compact' },
  { 'cleanup.policy': 'delete,compact' },
  { 'cleanup.policy': '' },
  { 'retention.ms': '10', 'local.retention.ms': '10' },
  { 'retention.ms': '10', 'local.retention.ms': '11' },
  { 'retention.ms': '10', 'local.retention.ms': '-1' },
  { 'local.retention.ms': '-1' },
  { 'local.retention.ms': '-3' },
  { 'retention.bytes': '10', 'local.retention.bytes': '11' },
  { 'retention.bytes': '10', 'local.retention.bytes': '-1' },
  { 'local.retention.bytes': '11' },
  { 'remote.log.copy.disable': 'true' },
  { 'remote.log.copy.disable': 'true', 'local.retention.ms': '5' },
  { 'remote.log.copy.disable': 'true', 'local.retention.bytes': '5', 'retention.bytes': '5' },
  { 'remote.storage.enable': 'false' },
  { 'remote.storage.enable': 'false', 'remote.log.delete.on.disable': 'true' },
  { 'remote.storage.enable': 'false', 'retention.ms': '10', 'local.retention.ms': '11' },
]

/** One line for each response. */
async function responsesOf(port: number): Promise<string[]> {
  const lines: string[] = []
  await using broker = new Recorder(port, '')
  const entriesOf = (configs: Configs) => Object.entries(configs).map(([name, value]) => ({ name, value }))
  const alter = async (changes: Configs, validateOnly: boolean) => {
    const configs = entriesOf(changes).map((entry) => ({ ...entry, configOperation: 0 }))
    const resources = [{ resourceType: 2, resourceName: topic, configs }]
    return (await broker.ask(apis.IncrementalAlterConfigs, 1, { resources, validateOnly })).responses[0]!.errorCode
  }
  const listOffset = async (timestamp: number) => {
    const topics = [{ name: topic, partitions: [{ partitionIndex: 0, timestamp: BigInt(timestamp) }] }]
    const response = await broker.ask(apis.ListOffsets, 11, { replicaId: -1, topics, timeoutMs: 30_000 })
    return response.topics[0]!.partitions[0]!
  }
  const fetch = async (fetchOffset: number) => {
    const topics = [{ topic, partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 1 }] }]
    const request = { maxWaitMs: 10_000, minBytes: 1, isolationLevel: 1, topics }
    const response = await broker.ask(apis.Fetch, 12, request)
    const { errorCode, logStartOffset, highWatermark, lastStableOffset, records } =
      response.responses[0]!.partitions[0]!
    const batch = records?.length ? `batch ${new BatchView(records).baseOffset} of ${records.length} bytes` : 'nothing'
    return `${errorName(errorCode)}, ${batch}, start ${logStartOffset}, ends ${lastStableOffset} and ${highWatermark}`
  }
  const observe = async (stage: string, fetchOffsets: readonly number[]) => {
    for (const timestamp of [-1, -2, -3, -4, -5, -6, ...[0, 1, 15, 31, 32].map((delta) => someTime + delta)]) {
      const { errorCode, offset, leaderEpoch, timestamp: found } = await listOffset(timestamp)
      lines.push(
        `${stage}: list ${timestamp}: ${errorName(errorCode)}, offset ${offset}, epoch ${leaderEpoch}, time ${found}`,
      )
    }
    for (const offset of fetchOffsets) lines.push(`${stage}: fetch ${offset}: ${await fetch(offset)}`)
  }
  const untilOffset = (timestamp: number, offset: number) =>
    until(async () => (await listOffset(timestamp)).offset === offset, `${timestamp} is ${offset}`, 120_000, 50)

  // Each batch fills a segment.
  await broker.createTopic(topic, { configs: { ...tiered, 'segment.bytes': '1048576' } })
  for (const configs of settings) {
    const wanted = { name: 'new', numPartitions: 1, replicationFactor: 1, assignments: [] }
    const topics = [{ ...wanted, configs: entriesOf({ ...tiered, ...configs }) }]
    const created = await broker.ask(apis.CreateTopics, 7, { topics, timeoutMs: 10_000, validateOnly: true })
    const [creation, change] = [created.topics[0]!.errorCode, await alter(configs, true)].map(errorName)
    lines.push(`${JSON.stringify(configs).replaceAll('"', '')}: create ${creation}, alter ${change}`)
  }
  await observe('empty', [1])
  const produce = async (index: number) => {
    const records = [0, 1].map((step) => ({ timestamp: someTime + 10 * index + step, value: Buffer.alloc(300_000) }))
    const topicData = [{ name: topic, partitionData: [{ index: 0, records: buildBatch({ records }) }] }]
    await broker.ask(apis.Produce, 9, { acks: -1, timeoutMs: 10_000, topicData })
  }
  for (let index = 0; index < batchCount; index++) await produce(index)
  // The records are of 2023, so all are past the local retention.
  await alter({ 'local.retention.ms': '3600000' }, false)
  await untilOffset(-4, 2 * batchCount)
  await observe('uploaded', [0, 1, 2, 7, 9])
  const partitions = [{ partitionIndex: 0, offset: 3 }]
  await broker.ask(apis.DeleteRecords, 2, { topics: [{ name: topic, partitions }], timeoutMs: 10_000 })
  await observe('deleted', [2, 3])
  await alter({ 'remote.storage.enable': 'false', 'remote.log.delete.on.disable': 'true' }, false)
  await untilOffset(-2, 2 * batchCount)
  await observe('switched off', [3])
  return lines
}

const recorded = './tiered-responses.txt'

/** Kafka finds no offset for these. Its -3 sees only the disk, and its -6 names none while nothing waits for an upload. */
const onlyOfRookery: Readonly<Record<string, string>> = {
  'uploaded: list -3': `offset 7, epoch 0, time ${someTime + 31}`,
  'deleted: list -3': `offset 7, epoch 0, time ${someTime + 31}`,
  'empty: list -6': 'offset 0, epoch 0, time -1',
  'uploaded: list -6': 'offset 8, epoch 0, time -1',
  'deleted: list -6': 'offset 8, epoch 0, time -1',
}

test('Rookery gives the responses of Apache Kafka for a tiered topic', async () => {
  await using broker = await startBroker({ tieredStorage: 'memory', config })
  const ofKafka = (await readFile(join(import.meta.dirname, recorded), 'utf8')).trimEnd().split('\n')
  const expected = ofKafka.map((line) => {
    const [, request = ''] = /^(.*): NONE, offset -1, epoch -1, time -1$/.exec(line) ?? []
    return request in onlyOfRookery ? `${request}: NONE, ${onlyOfRookery[request]}` : line
  })
  expect(await responsesOf(broker.port)).toEqual(expected)
})

if (process.env.ROOKERY_KAFKA_TIERED === '1') {
  describeWithPeer('kafka', 'Apache Kafka', (peer) => {
    test('gives the recorded responses for a tiered topic', { timeout: 400_000 }, async () => {
      await using folder = await temporaryFolder()
      const artifact = `org.apache.kafka:kafka-storage:${kafkaJars.split('-').at(-1)}:jar:test-fixtures`
      const goal = 'org.apache.maven.plugins:maven-dependency-plugin:3.6.1:copy'
      execFileSync('mvn', ['-B', '-q', goal, `-Dartifact=${artifact}`, `-DoutputDirectory=${folder.path}`], {
        cwd: folder.path,
      })
      const withTestJar = { ...peer, args: peer.args.with(-1, `${peer.args.at(-1)}:${join(folder.path, '*')}`) }
      await using kafka = await startKafkaBroker(withTestJar, {
        config: {
          ...config,
          'remote.log.storage.system.enable': true,
          'remote.log.storage.manager.class.name': 'org.apache.kafka.server.log.remote.storage.LocalTieredStorage',
          'remote.log.metadata.manager.listener.name': 'PLAINTEXT',
          'rsm.config.dir': folder.path,
          'rlmm.config.remote.log.metadata.topic.replication.factor': 1,
          'rlmm.config.remote.log.metadata.topic.min.isr': 1,
          'rlmm.config.remote.log.metadata.topic.num.partitions': 1,
        },
      })
      await expect(`${(await responsesOf(kafka.port)).join('\n')}\n`).toMatchFileSnapshot(recorded)
    })
  })
}

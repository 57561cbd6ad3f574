import { readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { Kafka, logLevel } from 'kafkajs'
import { expect, test } from 'vitest'
import { apis } from '../../src/foundation/protocol/index.ts'
import { until } from '../support/condition.ts'
import { rookeryInProcess } from '../support/in-process/rookery-in-process.ts'
import { ClusterProcesses } from '../support/processes/cluster-processes.ts'
import { describeWithPeer, type Peer } from '../support/processes/peers.ts'
import { runPeer } from '../support/processes/programs.ts'
import { startS3Server } from '../support/processes/s3-server.ts'
import { ToolHost } from './java/tool-host.ts'

type Isolation = 'read_committed' | 'read_uncommitted'
/** Resolves with `<key>:<value>` of each record. `count` are expected. */
type Reader = (topic: string, isolation: Isolation, count: number) => Promise<string[]>

const topics = ['tiered', 'plain']
const tiering = { 'remote.storage.enable': 'true', 'local.retention.bytes': '1' }

describeWithPeer('seaweedfs', 'three nodes with a bucket', (weed) => {
  describeWithPeer('kafka', 'Java', (java) => {
    describeWithPeer('kcat', 'librdkafka and kafkajs', (kcat) => {
      test('read a tiered topic as they read an untiered one, after a lost disk and a killed leader', async () => {
        await using server = await startS3Server(weed)
        await using tools = new ToolHost(java)
        await using cluster = await ClusterProcesses.start({
          bootstrapIds: [1, 2, 3],
          env: server.env,
          config: {
            'remote.log.storage.system.enable': 'true',
            'remote.log.storage.url': `s3://${server.bucket}/shop`,
            'log.retention.check.interval.ms': 200,
            'log.initial.task.delay.ms': 0,
            'log.local.min.free.percent': 0,
            'group.initial.rebalance.delay.ms': 0,
            'offsets.topic.num.partitions': 1,
            'offsets.topic.replication.factor': 2,
            'transaction.state.log.num.partitions': 1,
          },
        })
        await createTopics(cluster)
        const written = await writeTransactions(kafkaOf(cluster, cluster.ids))
        await until(async () => {
          const segments = await Promise.all(cluster.ids.map((id) => segmentsOf(cluster, id)))
          return segments.every((each) => each.length === 1 && each[0]! > 0)
        }, 'each node has only its last segment')

        await cluster.node(2).kill()
        await rm(join(cluster.folder, 'node-2'), { recursive: true })
        await cluster.launch(2).whenServing()
        await until(async () => (await segmentsOf(cluster, 2)).some((offset) => offset > 0), 'node 2 starts at a state')
        await cluster.untilInSync([...topics, '__transaction_state'])
        expect(await segmentsOf(cluster, 2)).not.toContain(0)
        const addVoter = () => rookeryInProcess('quorum', 'add-voter', '2', '--replace', '-b', cluster.address(1))
        await until(async () => (await addVoter()).code === 0, 'node 2 votes again', 60_000, 500)

        // Node 2 is next in the assignment, so the node that has never had the old records serves them.
        await cluster.node(1).kill()
        await cluster.untilInSync(topics, [2, 3])
        expect(await cluster.partitions(2, 'tiered')).toMatchObject([{ leader: 2 }])

        const servers = `${cluster.address(2)},${cluster.address(3)}`
        const readers = {
          java: javaReader(tools, servers),
          librdkafka: kcatReader(kcat, servers),
          kafkajs: kafkajsReader(kafkaOf(cluster, [2, 3])),
        }
        for (const [client, read] of Object.entries(readers)) {
          for (const isolation of ['read_committed', 'read_uncommitted'] as const) {
            const expected = written[isolation]
            for (const records of await Promise.all(topics.map((topic) => read(topic, isolation, expected.length)))) {
              expect(records.map(keyOf), `${client}, ${isolation}`).toEqual(expected.map(keyOf))
              expect(records.filter((record, i) => record !== expected[i]).map(keyOf)).toEqual([])
            }
          }
        }
      }, 240_000)
    })
  })
})

const keyOf = (record: string) => record.slice(0, record.indexOf(':'))

async function createTopics(cluster: ClusterProcesses): Promise<void> {
  const topicOf = (name: string) => ({
    ...{ name, numPartitions: -1, replicationFactor: -1 },
    assignments: [{ partitionIndex: 0, brokerIds: cluster.ids }],
    configs: Object.entries({ 'segment.bytes': '1048576', ...(name === 'tiered' && tiering) }).map(([key, value]) => ({
      name: key,
      value,
    })),
  })
  const response = await cluster.with(1, (client) =>
    client.request(apis.CreateTopics, 7, { topics: topics.map(topicOf), timeoutMs: 30_000 }),
  )
  expect(response.topics.map(({ errorCode, errorMessage }) => errorCode && errorMessage)).toEqual([0, 0])
  await cluster.untilInSync(topics)
}

/** The base offsets of a node's segments of the tiered topic. */
async function segmentsOf(cluster: ClusterProcesses, id: number): Promise<number[]> {
  const names = await readdir(join(cluster.folder, `node-${id}`, 'tiered-0')).catch(() => [])
  return names.filter((name) => name.endsWith('.log')).map((name) => Number.parseInt(name, 10))
}

function kafkaOf(cluster: ClusterProcesses, ids: readonly number[]): Kafka {
  const retry = { initialRetryTime: 50, retries: 100, maxRetryTime: 500 }
  return new Kafka({ brokers: ids.map((id) => cluster.address(id)), logLevel: logLevel.NOTHING, retry })
}

/** Two producers write overlapping transactions to both topics, about four segments in all. Each third one is aborted. */
async function writeTransactions(kafka: Kafka): Promise<Record<Isolation, string[]>> {
  const written = { read_committed: [] as string[], read_uncommitted: [] as string[] }
  const producers = ['a', 'b'].map((transactionalId) => kafka.producer({ transactionalId, maxInFlightRequests: 1 }))
  try {
    for (const producer of producers) await producer.connect()
    for (let round = 0; round < 6; round++) {
      const transactions = await Promise.all(producers.map((producer) => producer.transaction()))
      const commits = (index: number) => (2 * round + index) % 3 !== 0
      for (const [step, index] of [0, 1, 0, 1].entries()) {
        const keys = Array.from({ length: 20 }, (_, i) => `${round}-${step}-${i}`)
        const messages = keys.map((key) => ({ key, value: key.repeat(1400) }))
        await transactions[index]!.sendBatch({ topicMessages: topics.map((topic) => ({ topic, messages })) })
        const records = messages.map(({ key, value }) => `${key}:${value}`)
        written.read_uncommitted.push(...records)
        if (commits(index)) written.read_committed.push(...records)
      }
      await Promise.all(transactions.map((each, index) => (commits(index) ? each.commit() : each.abort())))
    }
  } finally {
    await Promise.all(producers.map((producer) => producer.disconnect()))
  }
  return written
}

function javaReader(tools: ToolHost, servers: string): Reader {
  return async (topic, isolation, count) => {
    const { exitCode, stdout, stderr } = await tools.run('org.apache.kafka.tools.consumer.ConsoleConsumer', [
      ...['--bootstrap-server', servers, '--topic', topic, '--partition', '0', '--offset', '0'],
      ...['--isolation-level', isolation, '--max-messages', String(count), '--timeout-ms', '60000'],
      ...['--formatter-property', 'print.key=true', '--formatter-property', 'key.separator=:'],
    ])
    expect(exitCode, stderr).toBe(0)
    return stdout.trimEnd().split('\n')
  }
}

function kcatReader(kcat: Peer, servers: string): Reader {
  return async (topic, isolation) => {
    const from = ['-b', servers, '-m', '30', '-t', topic, '-p', '0', '-o', '0', '-X', `isolation.level=${isolation}`]
    return (await runPeer(kcat, ['-C', ...from, '-e', '-q', '-f', '%k:%s\\n'])).stdout.trimEnd().split('\n')
  }
}

function kafkajsReader(kafka: Kafka): Reader {
  return async (topic, isolation, count) => {
    const readUncommitted = isolation === 'read_uncommitted'
    const consumer = kafka.consumer({ groupId: `${topic}-${isolation}`, readUncommitted, maxWaitTimeInMs: 100 })
    const records: string[] = []
    try {
      await consumer.connect()
      await consumer.subscribe({ topic, fromBeginning: true })
      await consumer.run({ eachMessage: async ({ message }) => void records.push(`${message.key}:${message.value}`) })
      await until(() => records.length >= count, `kafkajs has read ${topic}`)
    } finally {
      await consumer.disconnect()
    }
    return records
  }
}

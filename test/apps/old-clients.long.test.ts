/**
 * Client releases of 2021 and 2023, against Rookery and Apache Kafka. Each program takes `BROKER PREFIX TIME...`. For each
 * codec it writes one record for each time to the topic `PREFIX-CODEC`, reads them in a group, and searches for each time.
 */
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createConnection, createServer } from 'node:net'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { zeroUuid } from '../../src/foundation/base/index.ts'
import { apiByKey, apis, decodeMessage, Reader, readRequestHeader } from '../../src/foundation/protocol/index.ts'
import { startBroker } from '../../src/index.ts'
import { connect, readPartition } from '../support/clients/kafka-connection.ts'
import { freePorts } from '../support/processes/free-ports.ts'
import { startKafkaBroker } from '../support/processes/kafka-broker.ts'
import { builtApps, describeWithPeer } from '../support/processes/peers.ts'
import { runProgram } from '../support/processes/programs.ts'

const releases = readFileSync(join(import.meta.dirname, 'old-clients/releases.txt'), 'utf8')
  .trim()
  .replaceAll(' ', '-')
  .split('\n')
const codecs = ['none', 'gzip', 'snappy', 'lz4', 'zstd']
const startMs = Date.now() - 100_000
/** In each half, the largest is neither the first nor the last. */
const times = [3, 1, 5, 8, 2, 4, 7, 9, 12, 0, 11, 6].map((seconds) => startMs + seconds * 1000)
const config = { 'offsets.topic.num.partitions': 1, 'group.initial.rebalance.delay.ms': 0 }

describeWithPeer('all-apps', 'an old client', (peer) => {
  const running = new AsyncDisposableStack()
  const requests: Buffer[] = []
  let kafka: string
  let rookery: string

  beforeAll(async () => {
    kafka = running.use(await startKafkaBroker(peer, { config })).bootstrapServers
    const [port, proxyPort] = (await freePorts(2)) as [number, number]
    rookery = `127.0.0.1:${proxyPort}`
    running.use(await recordRequests(proxyPort, port, requests))
    running.use(await startBroker({ port, config: { ...config, 'advertised.listeners': `PLAINTEXT://${rookery}` } }))
  }, 300_000)
  afterAll(() => running.disposeAsync(), 60_000)

  test.each(releases)(
    '%s gets the records, times and offsets that Kafka gives',
    { timeout: 300_000 },
    async (release) => {
      const [expected, actual] = await Promise.all([outcomeOf(release, kafka), outcomeOf(release, rookery)])
      expect(actual).toEqual(expected)
      expect(actual.lines).toHaveLength(2 * codecs.length * times.length)
      expect(actual.stored.map(({ usedCodecs }) => usedCodecs.join())).toEqual(codecs)
      expect(requests).not.toEqual([])
      expect(requests.splice(0).flatMap(odditiesOfRequest)).toEqual([])
    },
  )
})

async function outcomeOf(release: string, broker: string) {
  const client = await connect(broker)
  try {
    const names = codecs.map((codec) => `${release}-${codec}`)
    const topics = names.map((name) => ({ name, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }))
    await client.request(apis.CreateTopics, 7, { topics, timeoutMs: 30_000 })
    for (const name of names) await expect.poll(() => readPartition(client, name, 0), { timeout: 30_000 }).toEqual([])
    const program = join(builtApps, 'old-clients', release, 'main')
    const { exitCode, stdout, output } = await runProgram(program, [broker, release, ...times.map(String)])
    expect(exitCode, `${broker}: ${output}`).toBe(0)
    const stored = []
    for (const name of names) {
      const batches = await readPartition(client, name, 0)
      const topics = [{ name, partitions: [{ partitionIndex: 0, timestamp: -3n }] }]
      const { offset, timestamp } = (await client.request(apis.ListOffsets, 8, { replicaId: -1, topics })).topics[0]!
        .partitions[0]!
      const usedCodecs = [...new Set(batches.map(({ codec }) => codec))]
      stored.push({ usedCodecs, records: batches.flatMap(({ records }) => records), newest: { offset, timestamp } })
    }
    return { lines: stdout.trim().split('\n'), stored }
  } finally {
    client.close()
  }
}

/** Forwards the connections of `proxyPort` to `port`, and adds each request to `frames`. */
async function recordRequests(proxyPort: number, port: number, frames: Buffer[]): Promise<AsyncDisposable> {
  const server = createServer((client) => {
    const broker = createConnection(port, '127.0.0.1').on('error', () => client.destroy())
    client
      .on('error', () => broker.destroy())
      .pipe(broker)
      .pipe(client)
    let rest = Buffer.alloc(0)
    client.on('data', (chunk: Buffer) => {
      rest = Buffer.concat([rest, chunk])
      while (rest.length >= 4 && rest.length >= 4 + rest.readInt32BE()) {
        frames.push(rest.subarray(4, 4 + rest.readInt32BE()))
        rest = rest.subarray(4 + rest.readInt32BE())
      }
    })
  })
  await once(server.listen(proxyPort, '127.0.0.1'), 'listening')
  return server
}

/** The fields that would meet one of `oracle/accepted-differences.ts`. A malformed request throws. */
function odditiesOfRequest(frame: Buffer): string[] {
  const reader = new Reader(frame)
  const { apiKey, apiVersion } = readRequestHeader(reader)
  const { request, name } = apiByKey(apiKey)!
  return odditiesOf(decodeMessage(request, apiVersion, reader), name)
}

function odditiesOf(value: unknown, path: string): string[] {
  if (typeof value === 'number') {
    const isOdd = path.endsWith('isolationLevel')
      ? value !== 0 && value !== 1
      : /(Bytes|WaitMs)$/.test(path) && value < 0
    return isOdd ? [`${path} is ${value}`] : []
  }
  if (typeof value !== 'object' || value === null || Buffer.isBuffer(value)) return []
  const { name, topicId } = value as Record<string, unknown>
  if (name === null && topicId === zeroUuid) return [`${path} has neither a name nor an id`]
  if (Array.isArray(value) && value.some((a, i) => value.slice(0, i).some((b) => isDeepStrictEqual(a, b)))) {
    return [`${path} has a duplicate`]
  }
  return Object.entries(value).flatMap(([key, each]) => odditiesOf(each, `${path}.${key}`))
}

/** The most costly valid batches in every codec, each through every part of the broker and every command that decodes records. */
import { equal, ok } from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import type { KafkaClient } from '../../../../src/foundation/network/index.ts'
import {
  apis,
  BatchView,
  type Codec,
  EncodedHeaders,
  ErrorCode,
  GrowingBatch,
  maxUnpackedBytes,
  openRecordBytes,
  type RecordHeaders,
  type RecordParts,
  readRecords,
  withHeaders,
} from '../../../../src/foundation/protocol/index.ts'
import { produceBatch } from '../../../support/clients/producing.ts'
import { surely } from '../../../support/clients/state-makers.ts'
import { type CostlyInput, CostlyNode } from './costly-node.ts'

const mib = 2 ** 20
const codecs: readonly Codec[] = ['none', 'gzip', 'snappy', 'lz4', 'zstd']
/** The default of max.message.bytes. */
const maxBatchBytes = mib
/** Names the first schema of the registry. */
const framedValue = Buffer.from([0, 0, 0, 0, 1, 0])
/** Every record has it, so that a schedule topic takes the batch too. */
const due = [{ key: 'deliver-after', value: Buffer.from('0') }]

const repeated = (header: Buffer, bytes: number): RecordHeaders => {
  const count = Math.floor(bytes / header.length)
  return withHeaders(new EncodedHeaders(count, Buffer.alloc(count * header.length, header)), due)
}
const one = (parts: RecordParts) => (index: number) =>
  index > 0 ? undefined : { key: 'key', value: framedValue, headers: due, ...parts }

/** A shape makes the records of a batch, until they take `bytes` or it returns undefined. */
const shapes: Readonly<
  Record<string, readonly [maxBytes: number, (bytes: number) => (index: number) => RecordParts | undefined]>
> = {
  // The console opens batches of up to 32 MiB.
  'many headers': [31 * mib, (bytes) => one({ headers: repeated(Buffer.alloc(2), bytes) })],
  'the most headers': [63 * mib, (bytes) => one({ headers: repeated(Buffer.alloc(2), bytes) })],
  'many named headers': [31 * mib, (bytes) => one({ headers: repeated(Buffer.from('\x02a\x02b'), bytes) })],
  'many records': [31 * mib, () => () => ({ key: 'key', value: framedValue, headers: due })],
  'many records with headers': [
    31 * mib,
    () => {
      const headers = repeated(Buffer.alloc(2), 60)
      return () => ({ key: 'key', value: framedValue, headers })
    },
  ],
  'many tombstones': [31 * mib, () => (index) => ({ key: index.toString(36), value: null })],
  'a huge key': [31 * mib, (bytes) => one({ key: Buffer.alloc(bytes, 0xff) })],
  'deep JSON': [mib, (bytes) => one({ value: '['.repeat(bytes / 2) + ']'.repeat(bytes / 2) })],
  'huge deep JSON': [31 * mib, (bytes) => one({ value: '['.repeat(bytes / 2) + ']'.repeat(bytes / 2) })],
}

/** The largest batch of a shape that a topic takes by default. */
function largestBatch(shape: string, codec: Codec): Buffer {
  const [maxBytes, recordsOf] = shapes[shape]!
  const timestamp = Date.now()
  for (let bytes = codec === 'none' ? maxBatchBytes - 200 : maxBytes; ;) {
    const growing = new GrowingBatch(Buffer.alloc(1024))
    const recordAt = recordsOf(bytes)
    for (let index = 0, record = recordAt(0); record && growing.add(record, timestamp, bytes);)
      record = recordAt(++index)
    const batch = growing.seal({ codec })
    if (batch.length <= maxBatchBytes) return batch
    bytes = 2 * Math.floor((0.48 * bytes * maxBatchBytes) / batch.length)
  }
}

interface Stage {
  readonly node: CostlyNode
  readonly batch: Buffer
  /** A topic that holds only the batch. Other names begin with it. */
  readonly topic: string
}

type Uses = Readonly<Record<string, (stage: Stage) => Promise<void>>>

const inBroker: Uses = {
  fetch: (stage) => expectWhole(stage.node.client, stage),
  async 'search by time'({ node, topic }) {
    for (const timestamp of [1n, -3n]) {
      const topics = [{ name: topic, partitions: [{ partitionIndex: 0, timestamp }] }]
      const found = await node.client.request(apis.ListOffsets, 7, { replicaId: -1, topics })
      equal(found.topics[0]!.partitions[0]!.offset, 0)
    }
  },
  async compaction({ node: { client }, batch, topic: base }) {
    const topic = `${base}-compacted`
    await create(client, topic, { 'cleanup.policy': 'compact', 'segment.ms': 1, 'min.cleanable.dirty.ratio': 0 })
    const write = (timestamp: number) =>
      produceBatch(client, topic, 0, { records: [{ timestamp, key: Buffer.from('old'), value: framedValue }] })
    await write(Date.now())
    await store(client, topic, batch)
    for (const laterMs of [10_000, 20_000]) await write(Date.now() + laterMs)
    await eventually(async () => (await firstBatch(client, topic))?.baseOffset === 1)
    const kept = (await firstBatch(client, topic))!
    if (new BatchView(batch).recordCount === 1) ok(unpacked(kept).equals(unpacked(new BatchView(batch))))
  },
  async recompression({ node: { client }, batch, topic }) {
    await create(client, `${topic}-zstd`, { 'compression.type': new BatchView(batch).codecId === 4 ? 'gzip' : 'zstd' })
    await store(client, `${topic}-zstd`, batch, /max.message.bytes/)
  },
  async 'refusal of its timestamps'({ node: { client }, batch, topic }) {
    await create(client, `${topic}-punctual`, { 'message.timestamp.before.max.ms': 0 })
    await store(client, `${topic}-punctual`, batch, /Timestamp is out of range/)
  },
  async 'check of schemas'({ node, batch, topic }) {
    await node.call(`${node.registryUrl}/subjects/${topic}-checked-value/versions`, 'POST', '{"schema":"\\"int\\""}')
    await create(node.client, `${topic}-checked`, { 'confluent.value.schema.validation': true })
    await store(node.client, `${topic}-checked`, batch, /no schema id/)
  },
  async schedule({ node: { client }, batch, topic }) {
    await create(client, `${topic}-due`, { 'max.message.bytes': 100 * mib })
    await create(client, `${topic}-later`, { 'schedule.target': `${topic}-due`, 'max.message.bytes': 100 * mib })
    if (!(await store(client, `${topic}-later`, batch, /schedule.max.pending|no memory for more/))) return
    const [sent] = readRecords(new BatchView(batch), unpacked(new BatchView(batch)))
    // Tombstones deliver nothing, so an ordinary record shows that the scheduler has read them.
    const last = { timestamp: Date.now(), key: Buffer.from('last'), value: framedValue, headers: due }
    if (sent!.value === null) await produceBatch(client, `${topic}-later`, 0, { records: [last] })
    await eventually(async () => (await firstBatch(client, `${topic}-due`)) !== undefined)
    const delivered = (await firstBatch(client, `${topic}-due`))!
    const [record] = readRecords(delivered, unpacked(delivered))
    if (sent!.value !== null) equal(record!.headers.length, sent!.headers.length - due.length)
  },
  async 'queue and dead letter'({ node, topic }) {
    const { client } = node
    const member = { groupId: topic, memberId: 'GlkQn2BXTxC7Jm9aWq3c5w' }
    const settings = {
      'share.auto.offset.reset': 'earliest',
      'errors.deadletterqueue.topic.name': `dlq.${topic}`,
      'errors.deadletterqueue.copy.record.enable': 'true',
    }
    const configs = Object.entries(settings).map(([name, value]) => ({ name, value, configOperation: 0 }))
    await create(client, `dlq.${topic}`, { 'errors.deadletterqueue.group.enable': true })
    await client.request(apis.IncrementalAlterConfigs, 1, {
      resources: [{ resourceType: 32, resourceName: topic, configs }],
      validateOnly: false,
    })
    await client.request(apis.ShareGroupHeartbeat, 1, { ...member, memberEpoch: 0, subscribedTopicNames: [topic] })
    const { topicId } = (await client.request(apis.Metadata, 12, { topics: [{ name: topic }] })).topics[0]!
    let shareSessionEpoch = 0
    const take = async (
      acknowledgementBatches: { firstOffset: number; lastOffset: number; acknowledgeTypes: number[] }[],
    ) => {
      const limits = { maxWaitMs: 100, minBytes: 1, maxBytes: mib, maxRecords: 1, batchSize: 1, shareAcquireMode: 1 }
      const topics = [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }]
      const body = { ...member, ...limits, shareSessionEpoch: shareSessionEpoch++, topics, forgottenTopicsData: [] }
      return (await client.request(apis.ShareFetch, 2, body)).responses[0]?.partitions[0]?.acquiredRecords.length === 1
    }
    await eventually(() => take([]))
    await callConsole(node, 'queue', { group: topic })
    await take([{ firstOffset: 0, lastOffset: 0, acknowledgeTypes: [3] }])
    await eventually(async () => (await firstBatch(client, `dlq.${topic}`)) !== undefined)
    await callConsole(node, 'queue', { group: topic })
  },
  'console list': ({ node, topic }) => callConsole(node, 'messages', { topic }),
  async 'console search'({ node, topic }) {
    const searches = [{ text: 'absent' }, { text: 'deliver' }, { header: '=x' }, { where: 'a = 1', columns: 'a' }]
    for (const search of searches) await callConsole(node, 'messages', { topic, ...search })
  },
  async 'console record'({ node, topic }) {
    await callConsole(node, 'message', { topic, partition: 0, offset: 0 })
    await callConsole(node, 'queues', {})
  },
}

const inCommands: Uses = {
  'command consume': ({ node, topic }) => rookery(node, 'consume', topic, '--exit', '--details', ...on(node)),
  'command consume as JSON': ({ node, topic }) => rookery(node, 'consume', topic, '--exit', '--json', ...on(node)),
  'command consume from a queue': ({ node, topic }) =>
    rookery(node, 'queues', 'list', ...on(node)).then(() =>
      rookery(node, 'consume', topic, '--last', '1', ...on(node)),
    ),
  'command log dump': ({ node, topic }) =>
    rookery(node, 'log', 'dump', '--records', join(node.folder, 'data', `${topic}-0`)),
  'command log verify': ({ node, topic }) =>
    rookery(node, 'log', 'verify', '--records', join(node.folder, 'data', `${topic}-0`)),
  async 'command backup and restore'(stage) {
    const { node, topic } = stage
    const location = join(node.folder, `backup-${topic}`)
    await rookery(node, 'backup', 'create', topic, '--to', location, ...on(node))
    await rookery(node, 'backup', 'verify', '--from', location)
    await using target = await CostlyNode.start()
    await rookery(node, 'restore', topic, '--from', location, ...on(target))
    await expectWhole(target.client, stage)
  },
  async 'command mirror'(stage) {
    const { node, topic } = stage
    await using target = await CostlyNode.start()
    await rookery(node, 'mirror', 'copy', topic, '--from', node.process.bootstrapServers, ...on(target))
    await expectWhole(target.client, stage)
  },
}

export function costlyBatchesInBroker(): CostlyInput[] {
  return costlyBatches(inBroker)
}

export function costlyBatchesInCommands(): CostlyInput[] {
  return costlyBatches(inCommands)
}

export function costlyBatches(uses: Uses = { ...inBroker, ...inCommands }): CostlyInput[] {
  let built: { readonly topic: string; readonly batch: Buffer } | undefined
  const storedOn = new WeakMap<CostlyNode, string>()
  return Object.keys(shapes).flatMap((shape) =>
    codecs.flatMap((codec) => {
      const topic = `${shape.replaceAll(' ', '-')}-${codec}`
      return Object.entries(uses).map(([use, run]) => ({
        title: `${shape} in ${codec}: ${use}`,
        async send(node: CostlyNode) {
          if (built?.topic !== topic) built = { topic, batch: largestBatch(shape, codec) }
          if (storedOn.get(node) !== topic) {
            await create(node.client, topic, {})
            await store(node.client, topic, built.batch)
            storedOn.set(node, topic)
          }
          await run({ node, ...built })
        },
      }))
    }),
  )
}

async function create(
  client: KafkaClient,
  name: string,
  settings: Record<string, string | number | boolean>,
): Promise<void> {
  const configs = Object.entries(settings).map(([key, value]) => ({ name: key, value: `${value}` }))
  const topics = [{ name, numPartitions: 1, replicationFactor: 1, assignments: [], configs }]
  const [created] = (await client.request(apis.CreateTopics, 7, { topics, timeoutMs: 60_000 })).topics
  equal(created!.errorCode, ErrorCode.NONE, `${created!.errorMessage}`)
}

/** Resolves with false if the batch was refused for the one reason that is allowed. */
async function store(client: KafkaClient, name: string, records: Buffer, allowed = /^$/): Promise<boolean> {
  let refusal: string | undefined
  await surely(async () => {
    const topicData = [{ name, partitionData: [{ index: 0, records }] }]
    const { responses } = await client.request(apis.Produce, 9, { acks: -1, timeoutMs: 60_000, topicData })
    const { errorCode, errorMessage } = responses[0]!.partitionResponses[0]!
    refusal = errorCode !== ErrorCode.NONE && allowed.test(`${errorMessage}`) ? errorMessage! : undefined
    return refusal === undefined ? errorCode : ErrorCode.NONE
  })
  return refusal === undefined
}

async function firstBatch(client: KafkaClient, topic: string): Promise<BatchView | undefined> {
  const topics = [{ topic, partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1 }] }]
  const { responses } = await client.request(apis.Fetch, 12, { maxWaitMs: 0, minBytes: 0, topics })
  const { records } = responses[0]!.partitions[0]!
  return records?.length ? new BatchView(records) : undefined
}

async function expectWhole(client: KafkaClient, { topic, batch }: Stage): Promise<void> {
  const found = await firstBatch(client, topic)
  ok(found !== undefined && unpacked(found).equals(unpacked(new BatchView(batch))), 'the records are whole')
}

function unpacked(batch: BatchView): Buffer {
  return openRecordBytes(batch, maxUnpackedBytes)
}

async function eventually(isTrue: () => Promise<boolean>): Promise<void> {
  for (const endMs = Date.now() + 60_000; !(await isTrue()); await new Promise((resolve) => setTimeout(resolve, 20)))
    ok(Date.now() < endMs, 'it happens within a minute')
}

async function callConsole(node: CostlyNode, name: string, input: object): Promise<void> {
  const { status, text } = await node.call(`${node.consoleUrl}api/${name}`, 'POST', JSON.stringify(input))
  ok(status === 200 || /too large to decompress here/.test(text), `${name}: ${status} ${text.slice(0, 200)}`)
}

function on(node: CostlyNode): string[] {
  return ['--bootstrap-server', node.process.bootstrapServers]
}

/** Runs a command with the node's small heap. Its output is dropped, because it may have hundreds of megabytes. */
async function rookery({ command }: CostlyNode, ...args: string[]): Promise<void> {
  const child = spawn(process.execPath, [...command, ...args], {
    env: {},
    stdio: ['ignore', 'ignore', 'pipe'],
    timeout: 100_000,
  })
  let errors = ''
  child.stderr.on('data', (chunk: Buffer) => {
    errors += chunk
  })
  const [exitCode] = await once(child, 'close')
  equal(exitCode, 0, /FATAL.*/.exec(errors)?.[0] ?? errors.slice(-300))
}

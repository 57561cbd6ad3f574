/** Mirrors and backups of Apache Kafka. Each version of Kafka starts once. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { createTopics } from '../../src/client/engine/admin/topics.ts'
import { listTransactions } from '../../src/client/engine/admin/transactions.ts'
import { type Cluster, deleteRecords, expectNoError } from '../../src/client/engine/index.ts'
import { apis, BatchView, ErrorCode } from '../../src/foundation/protocol/index.ts'
import { startBroker } from '../../src/index.ts'
import { endOffsets } from '../../src/operations/copy/quiet.ts'
import { batchAt } from '../../src/operations/copy/raw-fetch.ts'
import { Clients } from '../smoke/clients.ts'
import { until } from '../support/condition.ts'
import { rookeryInProcess, succeeds } from '../support/in-process/rookery-in-process.ts'
import { type KafkaBroker, startKafkaBroker } from '../support/processes/kafka-broker.ts'
import { describeWithPeer, type Peer } from '../support/processes/peers.ts'
import { runProgram } from '../support/processes/programs.ts'
import { RookeryProcess } from '../support/processes/rookery-process.ts'
import { clientOf, startMirror } from '../support/storage/mirrors.ts'
import { appTimeoutMs, followCommitted, kill, startJava } from './programs.ts'

interface Address {
  readonly bootstrapServers: string
}

const config = { 'offsets.topic.num.partitions': 1, 'transaction.state.log.num.partitions': 1 }
const slow = { timeout: 3 * appTimeoutMs }
let kafka: KafkaBroker
let folder: string

function useKafka(peer: Peer): void {
  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'rookery-moving-'))
    kafka = await startKafkaBroker(peer, { config: { ...config, 'log.cleaner.backoff.ms': 100 } })
  }, appTimeoutMs)
  afterAll(async () => {
    await kafka?.[Symbol.asyncDispose]()
    await rm(folder, { recursive: true, force: true })
  })
}

describeWithPeer(
  'all-apps',
  'Kafka 4 as the source',
  (peer) => {
    useKafka(peer)
    test('a mirror and a restored backup have the same records as Kafka', slow, expectEqualCopies)
    test('Kafka as the target is refused', expectKafkaRefused)
    test('a Streams application and a kafkajs group move under load, and back', slow, expectMoveAndBack)
  },
  { tags: 'long' },
)

describeWithPeer('zookeeper', 'Kafka 3.9 as the source', (peer) => {
  useKafka(peer)
  test('a mirror and a restored backup have the same records as Kafka', slow, expectEqualCopies)
  test('Kafka as the target is refused', expectKafkaRefused)
})

async function create(cluster: Cluster, topics: Record<string, Record<string, string>>, partitions: number) {
  const wanted = Object.entries(topics).map(([name, configs]) => ({ name, partitions, replicationFactor: 1, configs }))
  for (const { error } of await createTopics(cluster, wanted)) expect(error).toBeUndefined()
  const places = wanted.flatMap(({ name }) =>
    Array.from({ length: partitions }, (_, partition) => ({ topic: name, partition })),
  )
  const isLed = () => endOffsets(cluster, places).then(Boolean, () => false)
  await until(isLed, 'the topics have leaders', appTimeoutMs, 50)
}

/** All that kcat tells of each record: offset, timestamp and its type, headers, key and value. */
async function printed({ bootstrapServers }: Address, topic: string, level: string): Promise<{ payload: string }[]> {
  const settings = [`isolation.level=${level}`, 'fetch.wait.max.ms=10', 'check.crcs=true']
  const args = ['-C', '-b', bootstrapServers, '-t', topic, '-p', '0', '-o', 'beginning', '-e', '-q', '-J']
  const { exitCode, stdout, output } = await runProgram('kcat', [...args, ...settings.flatMap((each) => ['-X', each])])
  expect(exitCode, output).toBe(0)
  return stdout.split('\n').flatMap((line) => (line === '' ? [] : { ...JSON.parse(line), broker: undefined }))
}

const valuesOf = async (...args: Parameters<typeof printed>) => (await printed(...args)).map(({ payload }) => payload)
const codecs = ['gzip', 'snappy', 'lz4', 'zstd']
const shapes = {
  transactions: {},
  compacted: { 'cleanup.policy': 'compact', 'segment.ms': '1', 'min.cleanable.dirty.ratio': '0' },
  cut: {},
  emptied: {},
  compressed: {},
  stamped: { 'message.timestamp.type': 'LogAppendTime' },
}
const names = Object.keys(shapes)
const places = names.map((topic) => ({ topic, partition: 0 }))

/** Returns the transaction that is still open. */
async function fillShapes(clients: Clients, cluster: Cluster) {
  await create(cluster, shapes, 1)
  const messagesOf = (values: string[]) => values.map((value) => ({ key: value[0]!, value, headers: { of: value } }))
  const send = (to: Pick<typeof plain, 'send'>, topic: string, ...values: string[]) =>
    to.send({ topic, messages: messagesOf(values) })
  const begin = async (transactionalId: string) => {
    const options = { transactionalId, idempotent: true, maxInFlightRequests: 1, transactionTimeout: 600_000 }
    return await (await clients.producer(options)).transaction()
  }
  const plain = await clients.producer()
  const [kept, dropped] = [await begin('kept'), await begin('dropped')]
  for (const round of [1, 2]) {
    for (const topic of ['transactions', 'compacted']) {
      await send(kept, topic, `k${round}`, `${round}`)
      await send(dropped, topic, `d${round}`)
      await send(plain, topic, `p${round}`)
    }
  }
  await dropped.abort()
  await kept.commit()
  const isSettled = async () => `${[...(await endOffsets(cluster, places.slice(0, 2), 1)).values()]}` === '10,10'
  await until(isSettled, 'the markers are written', appTimeoutMs, 50)
  await plain.send({ topic: 'compacted', messages: [{ key: '2', value: null }] })
  await plain.send({ topic: 'compacted', messages: [{ key: 'z', value: 'z', timestamp: `${Date.now() + 1000}` }] })
  const open = await begin('open')
  await send(open, 'transactions', 'open')

  await send(plain, 'cut', ...'abcdefgh')
  await send(plain, 'emptied', ...'x'.repeat(1000))
  await deleteRecords(cluster, [
    { topic: 'cut', partition: 0, beforeOffset: 5 },
    { topic: 'emptied', partition: 0, beforeOffset: 1000 },
  ])
  await plain.send({ topic: 'stamped', messages: [{ value: 'stamped', timestamp: '1000' }] })
  for (const codec of codecs) {
    const args = ['-P', '-b', kafka.bootstrapServers, '-t', 'compressed', '-z', codec]
    expect(await runProgram('kcat', args, { input: `${codec.repeat(200)}\n` })).toMatchObject({ exitCode: 0 })
  }
  const isCompacted = async () => `${await valuesOf(kafka, 'compacted', 'read_uncommitted')}` === '1,k2,p2,,z'
  await until(isCompacted, 'Kafka has compacted the topic', appTimeoutMs, 200)
  return open
}

async function expectEqualCopies(): Promise<void> {
  await using clients = new Clients(kafka)
  const source = await clientOf(kafka)
  const open = await fillShapes(clients, source)
  const contentsOf = async (cluster: Address) => {
    const levels = ['read_committed', 'read_uncommitted']
    return await Promise.all(names.flatMap((topic) => levels.map((level) => printed(cluster, topic, level))))
  }
  const original = await contentsOf(kafka)
  expect(original.map(({ length }) => length)).toEqual([6, 9, 5, 5, 3, 3, 0, 0, 4, 4, 1, 1])

  const directories = [join(folder, 'mirrored'), join(folder, 'restored')] as const
  await using mirrored = await startBroker({ storage: directories[0] })
  const { mirror, notices, stop } = await startMirror(kafka, mirrored, { topics: names })
  await mirror.follower.catchUp(await endOffsets(source, places))
  expect(await contentsOf(mirrored)).toEqual(original)
  const copy = await clientOf(mirrored)
  for (const index of codecs.keys()) {
    const batch = await batchAt(copy, { topic: 'compressed', partition: 0, fetchOffset: index })
    expect(new BatchView(batch!).codecId).toBe(index + 1)
  }

  const location = join(folder, 'backup')
  await succeeds('backup', '--to', location, '-b', kafka.bootstrapServers, ...names)
  await using restored = await startBroker({ storage: directories[1] })
  const report = await succeeds('restore', '--from', location, '-b', restored.bootstrapServers)
  expect(report).toContain('Aborted a transaction that was open in transactions-0 from offset 10')
  expect(await contentsOf(restored)).toEqual(original)
  expect(await restored.produce('emptied', { value: 'next' }, { timeoutMs: appTimeoutMs })).toMatchObject([
    { offset: 1000 },
  ])

  // A second mirror finds its position among Kafka's batches.
  await stop()
  await open.commit()
  const next = await startMirror(kafka, mirrored, { topics: names })
  const isCommitted = async () => (await valuesOf(mirrored, 'transactions', 'read_committed')).at(-1) === 'open'
  await until(isCommitted, 'the marker is copied', appTimeoutMs, 100)
  await next.mirror.follower.catchUp(await endOffsets(source, places))
  await succeeds('mirror', 'status', '--from', kafka.bootstrapServers, '-b', mirrored.bootstrapServers, ...names)
  await next.stop()
  expect([...notices, ...next.notices].filter((text) => !text.endsWith('Retrying'))).toEqual([])
  await mirrored.stop()
  await restored.stop()
  for (const directory of directories) await succeeds('log', 'verify', directory)
}

async function expectKafkaRefused(): Promise<void> {
  await using source = await startBroker({ topics: ['absent', 'present'] })
  await create(await clientOf(kafka), { present: {} }, 1)
  await runProgram('kcat', ['-P', '-b', kafka.bootstrapServers, '-t', 'present'], { input: 'own\n' })
  const location = join(folder, 'refused')
  await succeeds('backup', '--to', location, '-b', source.bootstrapServers)
  for (const topic of ['absent', 'present']) {
    for (const command of [
      ['mirror', 'copy', '--from', source.bootstrapServers],
      ['restore', '--from', location],
    ]) {
      const { code, stderr } = await rookeryInProcess(...command, '-b', kafka.bootstrapServers, topic)
      expect([code, stderr]).toEqual([1, expect.stringContaining('The target must be a Rookery cluster')])
    }
  }
}

/** The lines that were acknowledged, and the lines that the group has read, in all clusters together. */
interface Traffic {
  readonly written: string[]
  readonly read: string[]
}

/** A producer, a kafkajs group and the word count. They retry until the cluster lets them in. */
function startApplications({ bootstrapServers }: Address, { written, read }: Traffic, stateName: string) {
  const clients = new Clients({ bootstrapServers }, { retry: { retries: 1000, maxRetryTime: 200 } })
  const streams = startJava('streams', folder, ['WordCount', bootstrapServers, 'words', join(folder, stateName), '0'])
  let isWriting = true
  const writing = (async () => {
    const producer = await clients.producer({ idempotent: true, maxInFlightRequests: 1 })
    while (isWriting) {
      const number = written.length
      const value = `line-${number} a${number % 7} b${number % 3}`
      await producer.send({ topic: 'words', messages: [{ partition: number % 2, value }] })
      written.push(value)
      await delay(40) // leaves the processor to the JVMs
    }
  })()
  const following = clients.follow('words', 'readers', read)
  const started = Promise.all([writing, following])
  started.catch(() => undefined) // thrown by stopWriting
  onTestFinished(async () => {
    isWriting = false
    await kill(streams)
    await clients[Symbol.asyncDispose]()
  })
  const stopWriting = async () => {
    isWriting = false
    await started
  }
  const stop = async () => {
    await kill(streams)
    await stopWriting()
    await clients[Symbol.asyncDispose]()
    await evictStreams(await clientOf({ bootstrapServers }))
  }
  return { streams, stopWriting, stop }
}

/** Saves the wait for the session and transaction timeouts of a killed application. */
async function evictStreams(cluster: Cluster): Promise<void> {
  // Streams appends the number of its thread to the configured id.
  const leaving = { groupId: 'words', members: [{ memberId: '', groupInstanceId: 'only-1' }] }
  const left = await (await cluster.coordinatorOf('words')).callVersion(apis.LeaveGroup, 4, leaving)
  expect(left.members).toMatchObject([{ errorCode: ErrorCode.NONE }])
  for (const { transactionalId } of await listTransactions(cluster)) {
    if (!transactionalId.startsWith('words')) continue
    const isFenced = async () => {
      const coordinator = await cluster.coordinatorOf(transactionalId, 'transaction')
      const request = { transactionalId, transactionTimeoutMs: 10_000 }
      const { errorCode } = await coordinator.callVersion(apis.InitProducerId, 4, request)
      if (errorCode !== ErrorCode.CONCURRENT_TRANSACTIONS) expectNoError('InitProducerId', errorCode)
      return errorCode === ErrorCode.NONE
    }
    await until(isFenced, 'the transaction is aborted', appTimeoutMs, 50)
  }
}

async function expectMoveAndBack(): Promise<void> {
  // The application would create its internal topics with three replicas.
  const internal = {
    'words-counts-repartition': { 'retention.ms': '-1' },
    'words-counts-changelog': { 'cleanup.policy': 'compact' },
  }
  await create(await clientOf(kafka), { words: {}, 'words-counts': {}, ...internal }, 2)
  await using rookery = await startBroker({ config })
  const mirror = (command: string) => {
    const clusters = ['--from', kafka.bootstrapServers, '-b', rookery.bootstrapServers]
    const process = new RookeryProcess(['mirror', command, ...clusters, 'words*'])
    onTestFinished(async () => void (await process.signal('SIGKILL')))
    return process
  }
  const traffic: Traffic = { written: [], read: [] }
  await using oldCounts = followCommitted(kafka.bootstrapServers, 'words-counts', '%k %s\n')
  const untilCounted = async (apps: typeof before, counts: typeof oldCounts, number: number) => {
    const isDone = () =>
      counts.stdout.includes(`line-${number} 1\n`) && traffic.read.some((line) => line.startsWith(`line-${number} `))
    await apps.streams.until(isDone, `line ${number} is read and counted`, appTimeoutMs)
  }

  const before = startApplications(kafka, traffic, 'before')
  const running = mirror('run')
  await untilCounted(before, oldCounts, 20)
  await running.untilSays('Following 4 topics')
  const promoting = mirror('promote')
  await promoting.untilSays('Waiting')
  await before.stop()
  const moved = startApplications(rookery, traffic, 'moved')
  const movedAt = traffic.written.length
  const promotion = await promoting.finished
  expect(promotion, promotion.stderr).toMatchObject({ code: 0, stdout: expect.stringContaining('readers, words') })
  expect(promotion.stdout).not.toContain('Aborted')
  expect(await running.finished).toMatchObject({ code: 0, stderr: expect.not.stringContaining('has stopped') })

  await using newCounts = followCommitted(rookery.bootstrapServers, 'words-counts', '%k %s\n')
  await untilCounted(moved, newCounts, movedAt + 20)
  await moved.stop()
  await succeeds('mirror', 'back', '--to', kafka.bootstrapServers, '-b', rookery.bootstrapServers, 'words*')

  const returned = startApplications(kafka, traffic, 'returned')
  const returnedAt = traffic.written.length
  await until(() => traffic.written.length > returnedAt + 20, 'Kafka is written again', appTimeoutMs)
  await returned.stopWriting()
  const words = traffic.written.flatMap((line) => line.split(' '))
  const isComplete = () => oldCounts.lines().length >= words.length && traffic.read.length >= traffic.written.length
  await returned.streams.until(isComplete, 'all lines are read and counted', appTimeoutMs)
  expect(traffic.read.toSorted()).toEqual(traffic.written.toSorted())
  const updates = Map.groupBy(oldCounts.lines(), (line) => line.split(' ')[0])
  for (const [word, all] of Map.groupBy(words, (each) => each)) {
    expect(updates.get(word)).toEqual(all.map((_, index) => `${word} ${index + 1}`))
  }
}

/**
 * tiered: the targets of tiered storage, on SeaweedFS with 50 ms added to each call. Needs Linux and scripts/seaweedfs.sh.
 *
 *   drain       Four nodes hold --gigabytes in 12 partitions with three replicas, and up to 256 MiB of each on disk. The real
 *               command drains one node at its default throttle. Targets: 60 s, and 150 MiB copied for each partition.
 *   small disk  One broker takes --gigabytes at 30 MB/s on a tmpfs of a fifth of that size, but at least 1 GiB. All is read back.
 *               Needs root. Target: no error.
 *   restore     The same for a backup of --gigabytes that is restored at full speed.
 *   read        Up to 2 GB are read from the store, in 1 partition and in 100. Targets: the first record within 300 ms,
 *               100 MB/s, and 1.2 bytes downloaded for each one served.
 *   produce     30 MB/s for --seconds to a plain topic, to a tiered one whose store hangs, and to one that uploads. A latency lasts from
 *               when the request was due. Targets: a p99 within 20 % of the plain topic's, and 128 MiB more memory.
 *   idle        The calls to the store for an uploaded partition, in five task intervals. Target: none.
 *
 * The store, its proxy and the load share the machine with the brokers. With few cores they limit the rates.
 */
import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdtemp } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { Cluster, createTopics, expectNoError, replicaSizes } from '../src/client/index.ts'
import { createRealPlatform } from '../src/platform/index.ts'
import { apis, BatchView, buildBatch } from '../src/protocol/index.ts'
import { findPeer } from '../test/support/peers.ts'
import { startS3Server } from '../test/support/s3-server.ts'
import { SmallDisk } from '../test/support/small-disk.ts'
import { clockMs, sleep, startRookeryCluster, until } from './cluster.ts'
import { statusBytes } from './machine.ts'
import { chosenRows, UsageError } from './options.ts'
import { type BrokerUnderTest, ownCheckout, startRookery, withBroker } from './processes.ts'
import { type SlowStore, startSlowStore } from './slow-store.ts'
import { figure, percentile, Table } from './table.ts'

interface TieredOptions {
  readonly directory: string
  readonly gigabytes: number
  readonly seconds: number
  readonly rows: string | undefined
}

interface Rig extends TieredOptions {
  readonly store: SlowStore
  /** Those of a broker. */
  readonly settings: Readonly<Record<string, string>>
  report(name: string, value: number, target?: string): void
}

const topic = 'orders'
const mebibyte = 2 ** 20
const batchBytes = 2 ** 18
const steadyBytesPerSecond = 30e6
const tiered = { 'remote.storage.enable': 'true', 'retention.ms': '-1' }
const patienceMs = 600_000
const rowsByName = { drain, 'small disk': smallDisk, restore, read, produce, idle }

export async function tieredStorage(options: TieredOptions): Promise<void> {
  const chosen = chosenRows(Object.keys(rowsByName), options.rows)
  const weed = findPeer('seaweedfs')
  if ('missing' in weed) throw new UsageError(`${weed.missing} is missing; \`${weed.remedy}\` brings it`)
  const table = new Table([
    { heading: 'figure', width: 56, left: true },
    { heading: 'value', width: 9 },
    { heading: 'target', width: 9 },
  ])
  table.head()
  for (const [row, measure] of Object.entries(rowsByName).filter(([name]) => chosen.includes(name))) {
    // A new server for each row, so that the disk holds the objects of only one.
    await using s3 = await startS3Server(weed)
    using store = await startSlowStore(s3.endpoint, 50)
    Object.assign(process.env, s3.env)
    const settings = {
      'remote.log.storage.system.enable': 'true',
      'remote.log.storage.url': `s3://${s3.bucket}/bench`,
      'remote.log.storage.endpoint': store.endpoint,
    }
    const report: Rig['report'] = (name, value, target = '') => table.row([`${row}: ${name}`, figure(value), target])
    await measure({ ...options, store, settings, report })
  }
}

/** Local retention is checked at once, and a deleted segment frees its space at once. */
const eager = { 'log.retention.check.interval.ms': '1000', 'log.segment.delete.delay.ms': '0' }

async function drain({ directory, gigabytes, settings, report }: Rig): Promise<void> {
  const overrides = { ...settings, ...eager }
  await using nodes = await startRookeryCluster({ nodeCount: 4, overrides })(await mkdtemp(join(directory, 'drain-')))
  using client = await connect(nodes.ports[0]!)
  await until(async () => (await client.refresh([])).brokers.length === 4, 'four brokers')
  const assignment = range(12).map((partition) => range(3).map((step) => 1 + ((partition + step) % 4)))
  await create(client, { ...tiered, 'local.retention.bytes': `${256 * mebibyte}` }, -1, assignment)
  await write(client, 12, gigabytes * 1e9)
  const places = range(12).map((partition) => ({ topic, partition }))
  const isUploaded = async () => {
    const sizes = await replicaSizes(client, places)
    return places.every((place) => sizes.inStore(place)! >= (gigabytes * 1e9) / 12 - 17 * mebibyte)
  }
  await until(isUploaded, 'the uploads', patienceMs, 500)
  const startMs = clockMs()
  await rookery(nodes.ports[0]!, 'brokers', 'drain', '4', '--execute')
  report('seconds', (clockMs() - startMs) / 1000, '< 60')
  const sizes = await replicaSizes(client, places)
  const copied = places.flatMap((place) =>
    [1, 2, 3].filter((id) => !assignment[place.partition]!.includes(id)).map((id) => sizes.ofReplica(place, id) ?? 0),
  )
  report('most MiB copied for a partition', Math.max(...copied) / mebibyte, '< 150')
}

function smallDisk(rig: Rig): Promise<void> {
  return onSmallDisk(rig, async (client) => {
    await create(client, tiered, 1)
    const { seconds, count } = await write(client, 1, rig.gigabytes * 1e9, steadyBytesPerSecond)
    rig.report('MB/s written', (count * batchBytes) / 1e6 / seconds, '30')
    return count
  })
}

async function restore(rig: Rig): Promise<void> {
  const location = `${rig.settings['remote.log.storage.url']}-backup`
  const count = await withBroker(startRookery(), rig.directory, async ({ port }) => {
    using client = await connect(port)
    await create(client, { 'retention.ms': '-1' }, 1)
    const written = await write(client, 1, rig.gigabytes * 1e9)
    await rookery(port, 'backup', '--to', location)
    return written.count
  })
  await onSmallDisk(rig, async (_client, port) => {
    const startMs = clockMs()
    await rookery(port, 'restore', '--from', location)
    rig.report('MB/s restored', (count * batchBytes) / 1e3 / (clockMs() - startMs))
    return count
  })
}

/** `fill` returns the number of records that it has written. */
async function onSmallDisk(rig: Rig, fill: (client: Cluster, port: number) => Promise<number>): Promise<void> {
  const mebibytes = Math.max(1024, Math.round((rig.gigabytes * 1024) / 5))
  await using disk = await SmallDisk.make(mebibytes)
  const settings = { ...rig.settings, 'remote.log.storage.new.topics': 'true' }
  await withBroker(startRookery(undefined, ownCheckout, settings), disk.path, async ({ port }) => {
    using client = await connect(port)
    const count = await fill(client, port)
    const { bytes } = await readAll(client, 1, count)
    rig.report(`GB read back through ${mebibytes} MiB`, bytes / 1e9, figure(rig.gigabytes))
  })
}

async function read(rig: Rig): Promise<void> {
  for (const partitionCount of [1, 100]) {
    await withUploaded(rig, partitionCount, Math.min(rig.gigabytes, 2) * 1e9, async (client, count) => {
      const { firstMs, seconds, bytes } = await readAll(client, partitionCount, count / partitionCount)
      const { downloadedBytes } = await rig.store.reset()
      const name = `${partitionCount} ${partitionCount === 1 ? 'partition' : 'partitions'}`
      rig.report(`${name}, ms to the first record`, firstMs, '< 300')
      rig.report(`${name}, MB/s`, bytes / 1e6 / seconds, '> 100')
      rig.report(`${name}, bytes downloaded for each one`, downloadedBytes / bytes, '< 1.2')
    })
  }
}

function idle(rig: Rig): Promise<void> {
  return withUploaded(rig, 1, 10 * mebibyte, async () => {
    await sleep(5000)
    rig.report('calls to the store', (await rig.store.reset()).calls, '0')
  })
}

/** Calls `use` when all records are only in the store. The task interval is 1 s. */
function withUploaded(
  rig: Rig,
  partitionCount: number,
  bytes: number,
  use: (client: Cluster, count: number) => Promise<void>,
): Promise<void> {
  const settings = { ...rig.settings, ...eager, 'remote.log.manager.task.interval.ms': '1000' }
  return withClient(rig, settings, async (client, { port }) => {
    await create(client, tiered, partitionCount)
    const { count } = await write(client, partitionCount, bytes)
    // Only now, so that the objects have their usual size.
    await rookery(port, 'topics', 'alter', topic, '--config', 'local.retention.ms=0')
    const places = range(partitionCount).map((partition) => ({ topic, partition }))
    const isGone = async () => {
      const sizes = await replicaSizes(client, places)
      return places.every((place) => sizes.ofPartition(place) === 0)
    }
    await until(isGone, 'the local segments to go', patienceMs, 500)
    await sleep(2000)
    await rig.store.reset()
    await use(client, count)
  })
}

async function produce(rig: Rig): Promise<void> {
  let plain: { p99Ms: number; peakBytes: number } | undefined
  // The store does not sync, and the writeback of its objects would stall the syncs of a later broker.
  for (const name of ['plain', 'hanging', 'uploading']) {
    await withClient(rig, name === 'plain' ? {} : rig.settings, async (client, { nodes }) => {
      await create(client, name === 'plain' ? {} : tiered, 1)
      await rig.store.reset({ hangs: name === 'hanging' })
      await write(client, 1, 2 * steadyBytesPerSecond, steadyBytesPerSecond)
      const { latenciesMs } = await write(client, 1, rig.seconds * steadyBytesPerSecond, steadyBytesPerSecond)
      const own = { p99Ms: percentile(latenciesMs, 99), peakBytes: await statusBytes(nodes[0]!.pid, 'VmHWM') }
      const { calls } = await rig.store.reset()
      rig.report(`${name}, p99 in ms`, own.p99Ms, plain && `< ${figure(1.2 * plain.p99Ms)}`)
      plain ??= own
      if (own === plain) return
      rig.report(`${name}, MiB more memory`, (own.peakBytes - plain.peakBytes) / mebibyte, '< 128')
      rig.report(`${name}, calls to the store`, calls)
    })
  }
}

function withClient(
  { directory }: Rig,
  settings: Rig['settings'],
  use: (client: Cluster, broker: BrokerUnderTest) => Promise<void>,
): Promise<void> {
  return withBroker(startRookery(undefined, ownCheckout, settings), directory, async (broker) => {
    using client = await connect(broker.port)
    await use(client, broker)
  })
}

async function connect(port: number): Promise<Cluster & Disposable> {
  const options = { platform: createRealPlatform(), bootstrapServers: `127.0.0.1:${port}`, timeoutMs: 60_000 }
  const client = await Cluster.connect(options)
  return Object.assign(client, { [Symbol.dispose]: () => client.close() })
}

async function create(client: Cluster, configs: Record<string, string>, partitions: number, assignment?: number[][]) {
  const wanted = { name: topic, partitions, replicationFactor: -1, configs, ...(assignment && { assignment }) }
  const [created] = await createTopics(client, [wanted])
  if (created?.error !== undefined) throw created.error
}

/** Writes batches of one record to each partition in turn. Any error but that of a new topic ends the benchmark. */
async function write(
  client: Cluster,
  partitionCount: number,
  bytes: number,
  bytesPerSecond = Number.POSITIVE_INFINITY,
) {
  const value = randomBytes(batchBytes)
  const count = Math.ceil(bytes / batchBytes / partitionCount) * partitionCount
  const send = async (index: number) => {
    const records = [buildBatch({ records: [{ timestamp: Date.now(), value }] })]
    const topicData = [{ name: topic, partitionData: [{ index, records }] }]
    const leader = await client.leaderOf(topic, index)
    const request = { transactionalId: null, acks: -1, timeoutMs: 60_000, topicData }
    const { responses } = await leader.call(apis.Produce, request)
    expectNoError('Produce', responses[0]!.partitionResponses[0]!.errorCode)
  }
  const latenciesMs: number[] = []
  const startMs = clockMs()
  let next = 0
  const sendInTurn = async () => {
    for (let i = next++; i < count; i = next++) {
      const dueMs = startMs + (i * batchBytes * 1000) / bytesPerSecond
      if (dueMs > clockMs()) await sleep(Math.ceil(dueMs - clockMs()))
      await (i < 2 * partitionCount + 16 ? client.retrying(() => send(i % partitionCount)) : send(i % partitionCount))
      latenciesMs.push(clockMs() - dueMs)
    }
  }
  await Promise.all(range(16).map(sendInTurn))
  return { count, latenciesMs, seconds: (clockMs() - startMs) / 1000 }
}

/** Fetches with the limits of Java's consumer, and throws at a gap. */
async function readAll(client: Cluster, partitionCount: number, endOffset: number) {
  const offsets = range(partitionCount).map(() => 0)
  const leader = await client.leaderOf(topic, 0)
  const startMs = clockMs()
  let [firstMs, bytes] = [Number.NaN, 0]
  while (offsets.some((offset) => offset < endOffset)) {
    const partitions = offsets
      .map((fetchOffset, partition) => ({ partition, fetchOffset, partitionMaxBytes: mebibyte }))
      .filter(({ fetchOffset }) => fetchOffset < endOffset)
      .sort((left, right) => left.fetchOffset - right.fetchOffset)
    const request = { maxWaitMs: 500, minBytes: 1, maxBytes: 50 * mebibyte, topics: [{ topic, partitions }] }
    const { responses } = await leader.callVersion(apis.Fetch, 12, request)
    for (const { partitionIndex, errorCode, records } of responses.flatMap((each) => each.partitions)) {
      expectNoError('Fetch', errorCode)
      for (let position = 0; records !== null && position + batchBytes < records.length; ) {
        const batch = new BatchView(records, position)
        if (position + batch.sizeBytes > records.length) break
        if (batch.baseOffset !== offsets[partitionIndex]!++) throw new Error(`A gap before offset ${batch.baseOffset}`)
        if (bytes === 0) firstMs = clockMs() - startMs
        position += batch.sizeBytes
        bytes += batch.sizeBytes
      }
    }
  }
  return { firstMs, bytes, seconds: (clockMs() - startMs) / 1000 }
}

async function rookery(port: number, ...args: string[]): Promise<void> {
  const main = join(import.meta.dirname, '../src/cli/main.ts')
  await promisify(execFile)(process.execPath, [main, ...args, '-b', `127.0.0.1:${port}`])
}

function range(length: number): number[] {
  return Array.from({ length }, (_, index) => index)
}

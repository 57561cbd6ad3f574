import { rmSync } from 'node:fs'
import { mkdir, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { compareBuilds } from './against.ts'
import { asBroker, startRookeryCluster } from './cluster.ts'
import { commitOf, machineText } from './machine.ts'
import { type BenchOptions, help, parseOptions, UsageError } from './options.ts'
import { startRookery } from './processes.ts'
import { Results } from './results.ts'
import { count, figure, ratio } from './table.ts'
import { canonicalRow, limitsOf, runRow, throughput, throughputContender } from './throughput.ts'

/** Of each Java node of a cluster that is stopped and started: what Kafka's own script gives, of which it takes what it needs. */
const failoverHeap = '1g'

process.once('SIGINT', () => process.exit(130))
process.once('SIGTERM', () => process.exit(143))
process.once('SIGHUP', () => process.exit(129))
try {
  const options = parseOptions(process.argv.slice(2))
  if (options === 'help') console.log(help)
  else await runAndSave(options)
} catch (error) {
  if (!(error instanceof UsageError)) throw error
  console.error(error.message)
  process.exitCode = 1
}

async function runAndSave(options: BenchOptions): Promise<void> {
  const results = new Results()
  await run(options, results)
  if (options.save === undefined || options.compare) return
  // Folders differ from machine to machine. A note names the commit of --against.
  const args = process.argv
    .slice(2)
    .join('\n')
    .replace(/^(--(?:against|dir|kafka-jars|profile))[=\n].*/gm, '$1\nDIR')
  results.save(join(import.meta.dirname, 'results', `${options.save}.json`), args.split('\n'))
  console.log(`\nStored in bench/results/${options.save}.json`)
}

async function run(options: BenchOptions, results: Results): Promise<void> {
  const { name, runs, against, full: isFull, rows, inline, profile: profileDirectory } = options
  const seconds = (standard: number) => options.seconds ?? standard
  const parent = resolve(options.dir ?? tmpdir())
  await mkdir(parent, { recursive: true })
  const directory = await mkdtemp(join(parent, 'rookery-bench-'))
  process.once('exit', () => rmSync(directory, { recursive: true, force: true }))
  console.log(`${machineText()}, commit ${commitOf(import.meta.dirname)}\n`)
  const sideBySide = async (warmUpSeconds: number, kafkaSettings: readonly string[]) => ({
    directory,
    runs,
    results,
    seconds: seconds(0.7),
    warmUpSeconds: options.warmUpSeconds ?? warmUpSeconds,
    brokers: [startRookery(profileDirectory), ...(await peers(options, results, kafkaSettings))],
  })
  try {
    if (against !== undefined) {
      // Hundreds of processes start from TypeScript sources. They inherit this cache.
      process.env.NODE_COMPILE_CACHE = join(directory, 'compile-cache')
      const { failoverContender } = await import('./failover.ts')
      return await compareBuilds({ against, rounds: runs, results }, (checkout) =>
        name === 'failover'
          ? failoverContender(checkout, directory, rows)
          : throughputContender(checkout, directory, rows, seconds(0.4)),
      )
    }
    switch (name) {
      case '':
        return await canonical(directory, seconds(4), profileDirectory)
      case 'transactions': {
        const { transactions } = await import('./transactions.ts')
        // By default Kafka pauses for 20 ms when a transaction meets the end of the previous one. That would be all we measure.
        return await transactions(await sideBySide(40, ['add.partitions.to.txn.retry.backoff.ms=1']))
      }
      case 'tls': {
        const { tls } = await import('./tls.ts')
        return await tls(await sideBySide(35, ['log.segment.delete.delay.ms=100']))
      }
      case 'throughput':
        if (options.rate) {
          const { rate } = await import('./rate.ts')
          const { findKafka } = await import('./peers/kafka.ts')
          const jars = options.peer === undefined ? undefined : findKafka(options.kafkaJars).jars
          // The files of deleted topics would otherwise be written to the disk during later runs.
          return await rate(await sideBySide(25, ['log.segment.delete.delay.ms=100']), jars)
        }
        return await throughput({
          runs,
          results,
          directory,
          seconds: seconds(isFull ? 4 : 1.5),
          rows,
          isFull,
          brokers: [startRookery(profileDirectory), ...(await peers(options, results))],
          clusters: [
            asBroker(startRookeryCluster()),
            ...(await peerClusters(options, '1G')).slice(0, 1).map(({ start }) => asBroker(start)),
          ],
        })
      case 'start': {
        const { start } = await import('./start.ts')
        return await start({ directory, runs, rows, results, isFull, seconds: seconds(3), profileDirectory })
      }
      case 'scale': {
        const { scale } = await import('./scale.ts')
        return await scale({ directory, isFull, seconds: seconds(3), rows, profileDirectory })
      }
      case 'metrics': {
        const { metrics } = await import('./metrics.ts')
        return await metrics({ directory, runs, results })
      }
      case 'console': {
        const { webConsole } = await import('./console.ts')
        return await webConsole({ directory, seconds: seconds(15), runs, results })
      }
      case 'crowd':
      case 'strangers': {
        const { crowd } = await import('./crowd.ts')
        return await crowd({ row: name, directory, seconds: seconds(name === 'crowd' ? 20 : 10), runs, results })
      }
      case 'acls': {
        const { acls } = await import('./acls.ts')
        return await acls({ ...(await sideBySide(0, [])), seconds: seconds(0.4) })
      }
      case 'compaction': {
        const { compaction } = await import('./compaction.ts')
        return await compaction({ directory, isFull })
      }
      case 'starvation': {
        const { starvation } = await import('./starvation.ts')
        return await starvation({
          directory,
          seconds: seconds(10),
          profileDirectory,
          inline,
        })
      }
      case 'failover': {
        if (options.compare) return await (await import('./compare/compare.ts')).compare(options, directory)
        const { failover } = await import('./failover.ts')
        const start = startRookeryCluster({ profileDirectory, inline })
        const about = `Rookery: default settings${inline ? ', Raft on the event loops' : ''}`
        const own = { name: 'Rookery', kind: 'rookery', start, about } as const
        const clusters = [...(options.peersOnly ? [] : [own]), ...(await peerClusters(options, failoverHeap))]
        return await failover({ directory, runs, peerRuns: options.peerRuns, rows, results, clusters })
      }
      case 'partitions': {
        const { partitions } = await import('./partitions.ts')
        return await partitions({ directory, seconds: seconds(5), rows, profileDirectory })
      }
      case 'micro': {
        const { micro } = await import('./micro.ts')
        return await micro({ directory, seconds: seconds(0.4), rows })
      }
    }
  } finally {
    await rm(directory, { recursive: true, force: true })
  }
}

/** The numbers to watch from one commit to the next. */
async function canonical(directory: string, seconds: number, profileDirectory: string | undefined): Promise<void> {
  const limits = await limitsOf(canonicalRow, directory)
  const [only] = await runRow(canonicalRow, startRookery(profileDirectory), { directory, seconds, runs: 1 })
  const { recordsPerSecond, megabytesPerSecond, result, readBack } = only!
  const { latencyMs } = result.measured
  console.log(`records/s acknowledged  ${Math.round(recordsPerSecond).toLocaleString('en-US')}`)
  console.log(`p99 ms to the answer    ${figure(latencyMs.p99)}\n`)
  const { connections, inFlight, batchBytes } = canonicalRow.produce
  console.log(
    `100 B records in ${batchBytes / 1024} KiB batches, ${connections} connections x ${inFlight} requests in flight, acks=-1 after fdatasync`,
  )
  console.log(
    `${figure(megabytesPerSecond)} MB/s; ${ratio(megabytesPerSecond / limits.loopback)} of loopback, ${ratio(megabytesPerSecond / (limits.disk ?? Number.NaN))} of write + fdatasync of one batch; ${count(readBack.records)} records read back, all there`,
  )
}

async function peers({ peer, kafkaJars }: BenchOptions, results: Results, settings: readonly string[] = []) {
  if (peer === undefined) return []
  const { findKafka, startKafka } = await import('./peers/kafka.ts')
  const { jars, version } = findKafka(kafkaJars)
  results.note(`Kafka: Apache Kafka ${version} with the Java options of its start script`)
  for (const setting of settings) results.note(`Kafka: ${setting}`)
  return [startKafka(jars, settings)]
}

async function peerClusters({ peer, kafkaJars }: BenchOptions, heap: string) {
  if (peer === undefined) return []
  const { kafkaClusters } = await import('./peers/kafka-cluster.ts')
  return kafkaClusters(kafkaJars, heap)
}

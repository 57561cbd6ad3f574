import type { Command } from 'commander'
import { type Cluster, GroupReader, parseFrom } from '../../client/engine/index.ts'
import { dashed } from '../../foundation/base/index.ts'
import type { Properties } from '../settings.ts'
import { IdleLimit } from './idle-limit.ts'
import { mebibyte, noteIgnored, positive } from './perf-test.ts'
import {
  exactlyOne,
  isOn,
  printLines,
  required,
  selectTopics,
  type ToolOptions,
  toolCommand,
  withToolCluster,
} from './tool.ts'

interface Options extends ToolOptions {
  readonly topic?: string
  readonly include?: string
  readonly numRecords?: number
  readonly group?: string
  readonly fromLatest?: boolean
  readonly timeout: number
  readonly showDetailedStats?: boolean
  readonly reportingInterval: number
  readonly hideHeader?: boolean
}

/** The totals at one moment. */
interface Reading {
  readonly timeMs: number
  readonly count: number
  readonly bytes: number
}

const columns =
  'data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, rebalance.time.ms, fetch.time.ms, fetch.MB.sec, fetch.nMsg.sec'

export function command(): Command {
  return toolCommand('Measure the rate of a consumer', {
    'broker-list': 'bootstrap-server',
    'consumer.config': 'command-config',
    messages: 'num-records',
  })
    .option('--topic <name>', 'the topic to read')
    .option('--include <regex>', 'the topics to read')
    .option('--num-records <count>', 'the number of records (required)', positive)
    .option('--group <id>', 'the group to read in (default: a new one)')
    .option('--from-latest', 'start at the end, unless the group has an offset')
    .option('--timeout <ms>', 'exit when no record arrives for this long', positive, 10_000)
    .option('--show-detailed-stats', 'print a line for each reporting interval')
    .option('--reporting-interval <ms>', 'the time between those lines', positive, 5000)
    .option('--hide-header', 'leave out the names of the columns')
    .option('--fetch-size <bytes>', 'ignored')
    .option('--socket-buffer-size <bytes>', 'ignored')
    .option('--print-metrics', 'ignored')
    .action(async (options: Options) => {
      exactlyOne(options, ['topic', 'include'])
      const maxCount = required(options.numRecords, 'num-records')
      await withToolCluster(options, (cluster, client) => consume(cluster, client, options, maxCount))
    })
}

async function consume(cluster: Cluster, client: Properties, options: Options, maxCount: number): Promise<void> {
  const ignored = ['fetchSize', 'socketBufferSize', 'printMetrics'].flatMap((name) =>
    name in options ? `--${dashed(name)}` : [],
  )
  noteIgnored(client, ['isolation.level', 'enable.auto.commit'], ignored)
  const topics = (await selectTopics(cluster, options)).map(({ name }) => name)
  const isDetailed = options.showDetailedStats === true
  if (!options.hideHeader) await printLines([`${isDetailed ? 'time, threadId' : 'start.time, end.time'}, ${columns}`])
  const start: Reading = { timeMs: Date.now(), count: 0, bytes: 0 }
  let [latest, reported] = [start, start]
  let assignedMs: number | undefined
  const idleLimit = new IdleLimit(options.timeout)
  const reader = new GroupReader(cluster, {
    groupId: options.group ?? `perf-consumer-${cluster.platform.random.int(100_000)}`,
    topics,
    from: parseFrom(options.fromLatest ? 'latest' : 'earliest', start.timeMs)!,
    untilEnd: false,
    commits: isOn(client, 'enable.auto.commit', true),
    onAssigned: () => {
      assignedMs ??= Date.now()
    },
    handlers: {
      onOutOfRange: () => undefined,
      onRecords: async (records) => {
        const taken = records.slice(0, maxCount - latest.count)
        const bytes = taken.reduce(
          (sum, { key, value }) => sum + (key?.length ?? 0) + (value?.length ?? 0),
          latest.bytes,
        )
        latest = { timeMs: Date.now(), count: latest.count + taken.length, bytes }
        idleLimit.restart()
        if (latest.count === maxCount) reader.stop()
        if (isDetailed && latest.timeMs - reported.timeMs >= options.reportingInterval) {
          const line = `${timeOf(latest)}, 0, ${figuresOf(reported, latest, assignedMs)}`
          reported = latest
          await printLines([line])
        }
        return taken.length
      },
    },
  })
  await idleLimit.run(cluster, reader)
  if (idleLimit.isReached && latest.count < maxCount) {
    await printLines([
      `WARNING: Exiting before consuming the expected number of records: timeout (${options.timeout} ms) exceeded. You can use the --timeout option to increase the timeout.`,
    ])
  }
  if (isDetailed) return
  await printLines([`${timeOf(start)}, ${timeOf(latest)}, ${figuresOf(start, latest, assignedMs)}`])
}

/** The amounts are totals, and the rates are those between the two readings. */
function figuresOf(from: Reading, to: Reading, assignedMs = from.timeMs): string {
  const elapsedMs = to.timeMs - from.timeMs
  const joinMs = Math.min(elapsedMs, Math.max(0, assignedMs - from.timeMs))
  const perSecond = (amount: number, ms: number) => ((amount * 1000) / Math.max(1, ms)).toFixed(4)
  const [mebibytes, count] = [(to.bytes - from.bytes) / mebibyte, to.count - from.count]
  const overall = [
    (to.bytes / mebibyte).toFixed(4),
    perSecond(mebibytes, elapsedMs),
    to.count,
    perSecond(count, elapsedMs),
  ]
  const fetchMs = elapsedMs - joinMs
  return [...overall, joinMs, fetchMs, perSecond(mebibytes, fetchMs), perSecond(count, fetchMs)].join(', ')
}

/** `2026-01-31 12:00:00:000`, in local time. */
function timeOf({ timeMs }: Reading): string {
  const local = new Date(timeMs - new Date(timeMs).getTimezoneOffset() * 60_000)
  return local.toISOString().replace('T', ' ').replace('.', ':').slice(0, -1)
}

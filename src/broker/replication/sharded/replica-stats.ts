import { minInSyncOf } from '../../../foundation/config/index.ts'
import { nextTurn, type Timers } from '../../../foundation/platform/index.ts'
import type { TieringStatus } from '../../../storage/tiered/index.ts'
import type { TrafficCounts } from '../metrics.ts'
import type { ReplicaManager } from '../replica-manager.ts'
import type { HostedFacts, ReplicaView } from '../replica-view.ts'
import type { PartitionThreads } from './partition-threads.ts'

/** The replicas and the traffic of one thread. Cloning an array of numbers is much cheaper than cloning objects. */
export interface SentStats {
  readonly isrShrinks: number
  readonly isrExpands: number
  readonly allTopics: TrafficCounts
  /** The topics with any traffic, and for each the values of `trafficFields`. */
  readonly trafficTopics: readonly string[]
  readonly traffic: Float64Array
  /** The topic of each replica, and for each the values of `replicaFields`. */
  readonly replicaTopics: readonly string[]
  readonly replicas: Float64Array
  /** By the position of each tiered replica. */
  readonly tiering: ReadonlyMap<number, TieringStatus>
}

const noTraffic: TrafficCounts = {
  messagesIn: 0,
  bytesIn: 0,
  bytesOut: 0,
  replicationBytesIn: 0,
  replicationBytesOut: 0,
  produces: 0,
  failedProduces: 0,
  fetches: 0,
  failedFetches: 0,
}
const trafficFields = Object.keys(noTraffic) as (keyof TrafficCounts)[]

const replicaFields = {
  partition: 0,
  minInSyncReplicas: 1,
  isOpen: 2,
  hasFailed: 3,
  isEndKnown: 4,
  followerLag: 5,
  highWatermark: 6,
  sizeBytes: 7,
  logStartOffset: 8,
  logEndOffset: 9,
  localStartOffset: 10,
} as const
const replicaWidth = Object.keys(replicaFields).length

/** Keeps a turn of the count near one millisecond. */
const rowsPerTurn = 1000

/** Runs on the thread of `manager`. */
export async function replicaStats(manager: ReplicaManager, timers: Timers): Promise<SentStats> {
  const hosted = manager.allHosted()
  const replicas = new Float64Array(hosted.length * replicaWidth)
  const tiering = new Map<number, TieringStatus>()
  for (const [i, { image, config, failure, partition }] of hosted.entries()) {
    if (i % rowsPerTurn === rowsPerTurn - 1) await nextTurn(timers)
    const at = i * replicaWidth
    replicas[at + replicaFields.partition] = image.partition
    replicas[at + replicaFields.minInSyncReplicas] = minInSyncOf(config, image)
    replicas[at + replicaFields.hasFailed] = Number(partition?.hasFailed ?? failure !== undefined)
    if (partition === undefined) continue
    replicas[at + replicaFields.isOpen] = 1
    replicas[at + replicaFields.isEndKnown] = Number(partition.isEndKnown)
    replicas[at + replicaFields.followerLag] = partition.followerLag
    replicas[at + replicaFields.highWatermark] = partition.highWatermark
    replicas[at + replicaFields.sizeBytes] = partition.log.sizeBytes
    replicas[at + replicaFields.logStartOffset] = partition.log.logStartOffset
    replicas[at + replicaFields.logEndOffset] = partition.log.logEndOffset
    replicas[at + replicaFields.localStartOffset] = partition.log.localStartOffset
    if (partition.tiered !== undefined) tiering.set(i, partition.tiered.status())
  }
  const { metrics } = manager
  const trafficTopics: string[] = []
  const traffic: number[] = []
  for (const [i, [topic, counts]] of [...metrics.topics].entries()) {
    if (i % rowsPerTurn === rowsPerTurn - 1) await nextTurn(timers)
    if (trafficFields.every((field) => counts[field] === 0)) continue
    trafficTopics.push(topic)
    for (const field of trafficFields) traffic.push(counts[field])
  }
  return {
    isrShrinks: metrics.isrShrinks,
    isrExpands: metrics.isrExpands,
    allTopics: sumOf([metrics.allTopics]),
    trafficTopics,
    traffic: Float64Array.from(traffic),
    replicaTopics: hosted.map(({ topic }) => topic),
    replicas,
    tiering,
  }
}

/** A `SentStats` on the thread that got it. */
export class ReplicaStats {
  readonly sent: SentStats
  readonly #trafficRows = new Map<string, number>()
  /** By topic, then by partition. */
  readonly #replicaRows = new Map<string, number[]>()

  constructor(sent: SentStats) {
    this.sent = sent
    for (const [row, topic] of sent.trafficTopics.entries()) this.#trafficRows.set(topic, row)
    for (const [row, topic] of sent.replicaTopics.entries()) {
      this.#replicaRows.getOrInsertComputed(topic, () => [])[
        sent.replicas[row * replicaWidth + replicaFields.partition]!
      ] = row
    }
  }

  trafficOf(topic: string): TrafficCounts {
    const row = this.#trafficRows.get(topic)
    if (row === undefined) return noTraffic
    const counts = { ...noTraffic }
    for (const [i, field] of trafficFields.entries()) counts[field] = this.sent.traffic[row * trafficFields.length + i]!
    return counts
  }

  hosted(topic: string, partition: number): HostedFacts | undefined {
    const row = this.#replicaRows.get(topic)?.[partition]
    if (row === undefined) return undefined
    const get = (field: keyof typeof replicaFields) => this.sent.replicas[row * replicaWidth + replicaFields[field]]!
    const config = { minInSyncReplicas: get('minInSyncReplicas') }
    const hasFailed = get('hasFailed') === 1
    if (get('isOpen') === 0) return { config, failure: hasFailed || undefined, partition: undefined }
    const status = this.sent.tiering.get(row)
    return {
      config,
      failure: undefined,
      partition: {
        hasFailed,
        isEndKnown: get('isEndKnown') === 1,
        followerLag: get('followerLag'),
        highWatermark: get('highWatermark'),
        log: {
          sizeBytes: get('sizeBytes'),
          logStartOffset: get('logStartOffset'),
          localStartOffset: get('localStartOffset'),
          logEndOffset: get('logEndOffset'),
        },
        tiered: status && { status: () => status },
      },
    }
  }
}

/** The latest stats of one thread. */
interface StatsSource {
  readonly value: ReplicaStats | undefined
  refresh(): Promise<void>
}

/** The replicas of all threads. `others` is by thread, and undefined for this one. */
export function shardedView(
  own: ReplicaView,
  threads: PartitionThreads,
  others: readonly (StatsSource | undefined)[],
): ReplicaView {
  const otherStats = () => others.flatMap((other) => other?.value ?? [])
  const total = (field: 'isrShrinks' | 'isrExpands') =>
    otherStats().reduce((sum, { sent }) => sum + sent[field], own.metrics[field])
  return {
    metrics: {
      get allTopics() {
        return sumOf([own.metrics.allTopics, ...otherStats().map(({ sent }) => sent.allTopics)])
      },
      // Every thread counts the traffic of each topic that has a replica on the broker.
      topics: {
        keys: () => own.metrics.topics.keys(),
        get(topic) {
          const counts = own.metrics.topics.get(topic)
          return counts && sumOf([counts, ...otherStats().map((stats) => stats.trafficOf(topic))])
        },
      },
      get isrShrinks() {
        return total('isrShrinks')
      },
      get isrExpands() {
        return total('isrExpands')
      },
    },
    hosted(topic, partition) {
      const other = others[threads.threadOf(topic, partition)]
      return (other === undefined ? own : other.value)?.hosted(topic, partition)
    },
    async refresh() {
      await Promise.all(others.map((other) => other?.refresh()))
    },
  }
}

function sumOf(parts: readonly TrafficCounts[]): TrafficCounts {
  const sum = { ...noTraffic }
  for (const part of parts) if (part !== noTraffic) for (const field of trafficFields) sum[field] += part[field]
  return sum
}

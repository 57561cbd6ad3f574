import type { PartitionLog } from '../../storage/log/index.ts'
import type { TieringStatus } from '../../storage/tiered/index.ts'
import type { TrafficCounts } from './metrics.ts'
import type { Partition } from './partition.ts'

/** A broker's replicas, as metrics and the console read them. The members are those of `ReplicaManager`. */
export interface ReplicaView {
  readonly metrics: {
    readonly allTopics: TrafficCounts
    readonly topics: { get(topic: string): TrafficCounts | undefined; keys(): Iterable<string> }
    readonly isrShrinks: number
    readonly isrExpands: number
  }
  hosted(topic: string, partition: number): HostedFacts | undefined
  /**
   * Present with several data threads. The values of the other threads are as of the last call. A thread that does not
   * respond in time keeps its earlier values. Never rejects.
   */
  refresh?(): Promise<void>
}

export interface HostedFacts {
  readonly config: { readonly minInSyncReplicas: number | null }
  /** Set if the log could not be opened. */
  readonly failure: unknown
  /** Undefined unless the log is open. */
  readonly partition:
    | (Pick<Partition, 'hasFailed' | 'followerLag' | 'isEndKnown' | 'highWatermark'> & {
        readonly log: Pick<PartitionLog, 'sizeBytes' | 'logStartOffset' | 'localStartOffset' | 'logEndOffset'>
        /** Undefined unless the topic is tiered. */
        readonly tiered?: { status(): TieringStatus } | undefined
      })
    | undefined
}

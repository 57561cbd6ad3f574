import type { NodeView } from '../../broker/node/index.ts'
import { copyCount, effectiveMinIsr, type TrafficCounts } from '../../broker/replication/index.ts'
import { type MetadataImage, noLeader, type PartitionImage } from '../../control-plane/metadata/index.ts'
import { isUnderReplicated } from '../../foundation/base/index.ts'
import { minInSyncOf } from '../../foundation/config/index.ts'
import type { Pacer } from '../../foundation/platform/index.ts'
import { labelPair, partitionLabelText, type Row } from './text-format.ts'

/** A partition that this node holds a replica of, or reports for the cluster. */
export interface PartitionRow extends Row {
  readonly image: PartitionImage
  /** In-sync replicas above min.insync.replicas. Undefined unless this node leads. */
  readonly spareReplicas: number | undefined
  /** These four are undefined without an open log here. */
  readonly sizeBytes: number | undefined
  readonly logStartOffset: number | undefined
  readonly logEndOffset: number | undefined
  /** Also undefined while a new leader doesn't know it yet. */
  readonly highWatermark: number | undefined
}

interface TopicRow extends Row {
  readonly traffic: TrafficCounts | undefined
  /** Set on the one node that reports the topic for the cluster. */
  readonly partitionCount?: number | undefined
  readonly sizeBytes?: number | undefined
}

/** Limit of the topics, the groups, and the pairs of both that get series. */
export const maxNamedRows = 50_000

/** One walk over all partitions: the totals, and the rows by topic and partition. */
export class PartitionCensus {
  readonly topics: TopicRow[] = []
  readonly replicas: PartitionRow[] = []
  /** The partitions that this node reports for the cluster: those it leads, and as controller those without a leader. */
  readonly reported: PartitionRow[] = []
  readonly cluster = { partitions: 0, offline: 0, imbalanced: 0 }
  readonly here = { replicas: 0, offline: 0, maxLag: 0 }
  readonly led = { partitions: 0, underReplicated: 0, underMinIsr: 0, atMinIsr: 0, reassigning: 0 }
  omittedTopics = 0
  omittedPartitions = 0

  /** `speaksForCluster`: see `Scraper`. */
  async take(node: NodeView, image: MetadataImage, speaksForCluster: boolean, pacer: Pacer): Promise<void> {
    const { nodeId, values } = node.config
    const { replicas, quorum } = node.instruments
    const isController = quorum?.state.isActive === true
    const reports = ({ leader }: PartitionImage) =>
      speaksForCluster && (leader === nodeId || (leader === noLeader && isController))
    this.topics.push({ labels: ' ', traffic: replicas?.metrics.allTopics })
    let rowCount = 0
    for (const { name, partitions } of image.topics.all()) {
      const pair = labelPair('topic', name)
      let sizeBytes: number | undefined
      for (const partition of partitions) {
        if (pacer.isSpent) await pacer.nextTurn()
        this.#countInCluster(partition)
        const hosted = partition.replicas.includes(nodeId) ? replicas?.hosted(name, partition.partition) : undefined
        const replica = hosted?.partition
        let spareReplicas: number | undefined
        if (hosted !== undefined) {
          this.here.replicas++
          if (hosted.failure !== undefined || replica?.hasFailed) this.here.offline++
          this.here.maxLag = Math.max(this.here.maxLag, replica?.followerLag ?? 0)
          sizeBytes = (sizeBytes ?? 0) + (replica?.log.sizeBytes ?? 0)
          if (partition.leader === nodeId)
            spareReplicas = this.#countLed(partition, minInSyncOf(hosted.config, partition))
        } else if (!reports(partition)) continue
        if (++rowCount > values.httpMetricsMaxPartitions) continue
        const row = {
          labels: partitionLabelText(pair, partition.partition),
          image: partition,
          spareReplicas,
          sizeBytes: replica?.log.sizeBytes,
          logStartOffset: replica?.log.logStartOffset,
          logEndOffset: replica?.log.logEndOffset,
          highWatermark: replica?.isEndKnown ? replica.highWatermark : undefined,
        }
        if (hosted !== undefined) this.replicas.push(row)
        if (reports(partition)) this.reported.push(row)
      }
      const partitionCount = partitions[0] !== undefined && reports(partitions[0]) ? partitions.length : undefined
      if (this.topics.length > maxNamedRows) this.omittedTopics++
      else
        this.topics.push({
          labels: `{${pair}} `,
          traffic: replicas?.metrics.topics.get(name),
          partitionCount,
          sizeBytes,
        })
    }
    if (rowCount <= values.httpMetricsMaxPartitions) return
    // All or none: a sum over some of the partitions would look right and be wrong.
    this.omittedPartitions = rowCount
    this.replicas.length = 0
    this.reported.length = 0
  }

  #countInCluster({ leader, replicas }: PartitionImage): void {
    this.cluster.partitions++
    if (leader === noLeader) this.cluster.offline++
    if (leader !== replicas[0]) this.cluster.imbalanced++
  }

  /** Returns the spare replicas. */
  #countLed(partition: PartitionImage, minInSyncReplicas: number): number {
    const { isr, addingReplicas, removingReplicas } = partition
    const spare = isr.length - effectiveMinIsr(minInSyncReplicas, copyCount(partition))
    this.led.partitions++
    if (isUnderReplicated(partition)) this.led.underReplicated++
    if (spare < 0) this.led.underMinIsr++
    if (spare === 0) this.led.atMinIsr++
    if (addingReplicas.length + removingReplicas.length > 0) this.led.reassigning++
    return spare
  }
}

import { type Cause, causesOf, type TopicMetadata, type UnhealthyPartition } from '../../client/engine/index.ts'
import { partitionName } from '../../foundation/base/index.ts'

/** The causes of the trouble of the named partitions, as far as a Metadata response shows them. */
export function partitionCauses(
  topics: readonly TopicMetadata[],
  names: readonly string[],
  isUp: (brokerId: number) => boolean,
): Cause[] {
  const wanted = new Set(names)
  const unhealthy = topics.flatMap(({ name: topic, partitions }) =>
    partitions
      .filter(({ partition }) => wanted.has(partitionName(topic, partition)))
      .map(
        ({ partition, leaderId, replicas, isr, offlineReplicas }): UnhealthyPartition => ({
          ...{ topic, partition, replicas, isr, elr: [], addingReplicas: [] },
          isOffline: leaderId < 0,
          isUntrusted: isr.length === 0,
          isBelowMinIsr: false, // the check `replication` reports that
          faultOf: (id) => (!isUp(id) ? 'down' : offlineReplicas.includes(id) ? 'directory' : undefined),
        }),
      ),
  )
  return causesOf([], unhealthy)
}

/** A finding is one line, so it has only the first step for a cause that fails no client. */
export function causesText(causes: readonly Cause[]): string {
  return adviceText(
    causes.flatMap(({ summary, isCritical, advice }) => [`${summary}.`, ...(isCritical ? advice : advice.slice(0, 1))]),
  )
}

export function adviceText(sentences: readonly string[]): string {
  return sentences.join(' ').replace(/\.$/, '')
}

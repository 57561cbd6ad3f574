/** Findings about the programs that write to the source, and that are easily forgotten. */

import { type Cluster, describeProducers } from '../../client/engine/index.ts'
import { someOf } from '../../foundation/base/index.ts'
import { topicPartitionsOf } from '../copy/index.ts'
import { type Finding, namesText, unlessDenied, warning } from './finding.ts'
import { groupTitleOf, LiveGroups } from './live-groups.ts'
import type { TopicPair } from './plan.ts'

/** Brokers forget a producer after a day by default. Producers that are not idempotent are never known. */
export function producerFindings(source: Cluster, pairs: readonly TopicPair[]): Promise<readonly Finding[]> {
  return unlessDenied('producers', async () => {
    const known = await describeProducers(source, topicPartitionsOf(pairs.map((pair) => pair.source)))
    const newestFirst = known.toSorted((left, right) => right.lastTimestamp - left.lastTimestamp)
    const producers = [...Map.groupBy(newestFirst, ({ producerId }) => producerId)].map(([producerId, own]) => {
      const time = new Date(own[0]!.lastTimestamp).toJSON() ?? 'unknown'
      return `producer id ${producerId} (${someOf([...new Set(own.map(({ topic }) => topic))])}, newest timestamp ${time})`
    })
    if (producers.length === 0) return []
    const effect = `A promotion does not wait for idle producers. These have written to the source recently: ${namesText(producers)}`
    return [
      warning(
        'producer',
        'source',
        effect,
        'Restart each with the new address. `rookery mirror finish` finds records that came too late',
      ),
    ]
  })
}

/** The groups of Kafka Connect, of schema registries, and of other programs that are no consumers. */
export function toolFindings(source: Cluster, pairs: readonly TopicPair[]): Promise<readonly Finding[]> {
  return unlessDenied('groups', async () => {
    const groups = pairs.length === 0 ? [] : await new LiveGroups(source, new Set(pairs.map(({ name }) => name))).find()
    const remedy =
      "Move the program's own topics too. Stop all its members, and start them here after the promotion. If it uses none of the topics, give `mirror promote` --ignore-group"
    return groups
      .filter(({ protocolType }) => protocolType !== 'consumer' && protocolType !== 'share')
      .map((group) =>
        warning(
          'group',
          group.groupId,
          `${groupTitleOf(group)} may write to the topics, so a promotion waits for it`,
          remedy,
        ),
      )
  })
}

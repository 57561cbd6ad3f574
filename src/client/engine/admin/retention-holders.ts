import { RookeryError } from '../../../foundation/base/index.ts'
import { apis, resourceTypes } from '../../../foundation/protocol/index.ts'
import type { Cluster } from '../cluster.ts'
import type { TopicDescription } from './topics.ts'

/**
 * The share groups whose unfinished records outlive `retention.ms`, by topic. Null stands for groups that the user may not see.
 * Empty if the broker cannot tell.
 */
export async function findRetentionHolders(
  cluster: Cluster,
  topics: readonly TopicDescription[],
): Promise<ReadonlyMap<string, readonly (string | null)[]>> {
  const connection = await cluster.any()
  if (!connection.serves(apis.DescribeConfigs, 4)) return new Map()
  const configurationKeys = ['retention.ms', 'cleanup.policy']
  const resources = topics.map(({ name }) => ({
    resourceType: resourceTypes.topic,
    resourceName: name,
    configurationKeys,
  }))
  const response = await connection
    .call(apis.DescribeConfigs, { resources, asksHolds: true })
    .catch((error: unknown) => (error instanceof RookeryError ? undefined : Promise.reject(error)))
  const holds = Map.groupBy(response?.holds ?? [], ({ topic }) => topic)
  const settings = new Map(response?.results.map(({ resourceName, configs }) => [resourceName, configs]))
  const holders = new Map<string, (string | null)[]>()
  for (const { name, partitions } of topics) {
    const [retentionMs, policy] = configurationKeys.map(
      (key) => settings.get(name)?.find((each) => each.name === key)?.value,
    )
    if (retentionMs === '-1' || !policy?.includes('delete')) continue
    const unfinished = holds.get(name)?.filter(({ partition, startOffset }) => {
      const { firstOffset, endOffset } = partitions[partition] ?? {}
      return Math.max(startOffset, firstOffset ?? 0) < (endOffset ?? Number.POSITIVE_INFINITY)
    })
    if (unfinished?.length) holders.set(name, [...new Set(unfinished.map(({ groupId }) => groupId))].sort())
  }
  return holders
}

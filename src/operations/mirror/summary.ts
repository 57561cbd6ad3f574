/** The findings that `mirror check` and `mirror status` share. It only reads. */

import { type Cluster, describeLogDirs, readBrokerSettings, tryListOffsets } from '../../client/engine/index.ts'
import { isTrue, partitionName, sizeText, suggested, zeroUuid } from '../../foundation/base/index.ts'
import { isTieredTopic } from '../../foundation/config/index.ts'
import { apis } from '../../foundation/protocol/index.ts'
import {
  describeTopics,
  isScheduleTopic,
  mirrorSettingsOf,
  pausedKey,
  policiesOf,
  readIfAllowed,
  readUnselectedQueueParts,
  topicPartitionsOf,
  weakeningsOf,
} from '../copy/index.ts'
import { defaultFindings } from './defaults.ts'
import { type Finding, namesText, problem, unlessDenied, warning } from './finding.ts'
import { clusterFindings } from './permissions.ts'
import { type Clusters, isFollowing, type Pairs, type TopicPair } from './plan.ts'
import { rangesIn } from './record-ranges.ts'
import { schemaFindings } from './stored-schemas.ts'
import { producerFindings, toolFindings } from './writers.ts'

export async function summarize(
  clusters: Clusters,
  { pairs, unselected }: Pick<Pairs, 'pairs' | 'unselected'>,
  patterns: readonly string[],
): Promise<Finding[]> {
  const open = pairs.filter(({ relation }) => relation !== 'promoted')
  return [
    ...(await defaultFindings(clusters, pairs, 'all')),
    ...pairs.flatMap(settingFindings),
    ...pairs.flatMap(scheduleFindings),
    ...unselectedFindings(unselected, patterns),
    ...(patterns.length === 0 ? [] : await queuePartFindings(clusters, pairs)),
    ...oldSourceFindings(open),
    ...(await clusterFindings(clusters)),
    ...(await toolFindings(clusters.source, open)),
    ...(await producerFindings(clusters.source, open)),
    ...(await unlessDenied('disk space', () => diskFindings(clusters, open))),
    ...(await unlessDenied('schemas', () => schemaFindings(clusters, open))),
  ]
}

export function unselectedFindings(unselected: readonly string[], patterns: readonly string[]): Finding[] {
  if (patterns.length > 0 || unselected.length === 0) return []
  return [
    warning(
      'topic',
      'source',
      `These topics are copied only by name: ${unselected.join(', ')}`,
      'Name those that you need',
    ),
  ]
}

/** Names the schedule topics and dead-letter topics of the selected queues, unless the target has a copy of them. */
export function queuePartFindings(
  { source, target }: Clusters,
  pairs: readonly TopicPair[],
): Promise<readonly Finding[]> {
  return unlessDenied('other topics of queues', async () => {
    const selected = new Set(pairs.map(({ name }) => name))
    const texts = await readUnselectedQueueParts(source, (name) => selected.has(name))
    if (texts.size === 0) return []
    const { topics } = await describeTopics(target, (name) => texts.has(name), 'skip-denied')
    for (const topic of topics) if (mirrorSettingsOf(topic) !== undefined) texts.delete(topic.name)
    return [...texts].map(([name, text]) => warning('topic', name, text, 'Name it too, or those stay in the source'))
  })
}

function oldSourceFindings(pairs: readonly TopicPair[]): Finding[] {
  if (pairs.every(({ source }) => source.topicId !== zeroUuid)) return []
  return [
    warning(
      'topic',
      'source',
      'The source has no topic ids, like Kafka before 2.8. A running mirror may overlook a recreated topic or an unclean election there',
      'After either, deleting the copy makes the mirror copy the topic anew. That loses the records that only the target has',
    ),
  ]
}

export function settingFindings(pair: TopicPair): Finding[] {
  const { name, source, target } = pair
  const skipped = source.skippedSettings.join(', ')
  return [
    ...(skipped === ''
      ? []
      : [
          warning(
            'setting',
            name,
            `Settings of ${name} that are not copied: ${skipped}`,
            "Set those that Rookery has after the move, and remove the others from the topic's declaration",
          ),
        ]),
    ...(isFollowing(pair) ? weakeningsOf(source, target!) : []).map((text) =>
      warning('setting', name, text, '`rookery reassign` adds replicas'),
    ),
  ]
}

export function scheduleFindings({ name, relation, source, target }: TopicPair): Finding[] {
  if (
    relation !== 'promoted' ||
    ![source, target!].every((topic) => isScheduleTopic(topic) && !isTrue(topic.own.get(pausedKey)))
  )
    return []
  const command = suggested`rookery configs alter topic ${name} --set schedule.paused=true`
  return [
    warning(
      'topic',
      name,
      `Both clusters deliver the scheduled records of ${name}`,
      `Run \`${command}\` in the source. Its deliveries since the promotion are duplicates, which \`mirror finish --force\` leaves there`,
    ),
  ]
}

/** The clusters' clocks and retention checks differ, so the records that are about to expire don't count. */
const expiryMarginMs = 3_600_000

/** Problems for the copies that have deleted records which the source must still keep, as under a shorter default. */
export async function expiredCopyFindings(
  { source, target }: Clusters,
  pairs: readonly TopicPair[],
): Promise<Finding[]> {
  const following = pairs.filter(isFollowing)
  const ours = await rangesIn(target, topicPartitionsOf(following.map((pair) => pair.target!)))
  let sizes: ReadonlyMap<string, number> | undefined
  const findings: Finding[] = []
  const retentionOf = ({ source: { settings } }: TopicPair) =>
    policiesOf(settings).canDeleteRecords ? Number(settings.get('retention.ms') ?? -1) : -1
  for (const [retentionMs, alike] of Map.groupBy(following, retentionOf)) {
    const cut = topicPartitionsOf(alike.map((pair) => pair.target!)).filter(
      (topicPartition) => ours(topicPartition).from > 0,
    )
    if (cut.length === 0) continue
    const sinceMs = retentionMs < 0 ? 0 : Math.max(0, source.platform.clock.now() - retentionMs + expiryMarginMs)
    const firsts = await source.retrying(() => tryListOffsets(source, cut, BigInt(Math.floor(sinceMs)), 0))
    for (const topicPartition of cut) {
      const [first, { from }] = [firsts.get(partitionName(topicPartition)), ours(topicPartition)]
      if (typeof first !== 'number' || first < 0 || first >= from) continue
      const { settings } = alike.find(({ name }) => name === topicPartition.topic)!.source
      const maxBytes = policiesOf(settings).canDeleteRecords ? Number(settings.get('retention.bytes') ?? -1) : -1
      if (maxBytes >= 0) {
        // The clusters roll their segments at different offsets, but retention by size leaves that many bytes in both.
        sizes ??= new Map(await readIfAllowed(target, async () => [...(await disksOf(target)).sizes]))
        if (
          (from === ours(topicPartition).end ? 0 : (sizes.get(partitionName(topicPartition)) ?? maxBytes)) >= maxBytes
        )
          continue
      }
      const effect = `The copy of ${partitionName(topicPartition)} lacks offsets ${first} to ${from - 1}, which the source keeps. A shorter retention here may have deleted them`
      findings.push(
        problem(
          'topic',
          topicPartition.topic,
          effect,
          `Delete ${topicPartition.topic} in the target and copy it anew with --defaults, or promote it with --skip-deleted`,
        ),
      )
    }
  }
  return findings
}

async function diskFindings({ source, target }: Clusters, pairs: readonly TopicPair[]): Promise<Finding[]> {
  if (pairs.length === 0) return []
  const [theirs, ours] = [await disksOf(source), await disksOf(target)]
  const newReplicas = Number((await readBrokerSettings(target))?.get('default.replication.factor') ?? 1)
  let neededBytes = 0
  for (const pair of pairs) {
    for (const name of topicPartitionsOf([pair.source]).map(partitionName)) {
      const missingBytes = Math.max(0, (theirs.sizes.get(name) ?? 0) - (ours.sizes.get(name) ?? 0))
      neededBytes += missingBytes * (pair.target?.replicationFactor ?? newReplicas)
    }
  }
  const tiered = pairs.filter((pair) => isTieredTopic(pair.source.effective)).map(({ name }) => name)
  const findings =
    tiered.length === 0
      ? []
      : [
          warning(
            'disk',
            'source',
            `The copies of tiered topics also get the records in the source's object store, whose size is unknown: ${namesText(tiered)}`,
            'Leave room for them',
          ),
        ]
  if (neededBytes <= 0.8 * ours.freeBytes) return findings
  const effect = `The copies need ${sizeText(neededBytes)} more with their replicas, and the target's disks have ${sizeText(ours.freeBytes)} free`
  return [
    ...findings,
    (neededBytes > ours.freeBytes ? problem : warning)(
      'disk',
      'target',
      effect,
      'Add disk space or brokers, or move fewer topics',
    ),
  ]
}

/** The size of each partition's largest replica, and the free space of all brokers. */
function disksOf(cluster: Cluster): Promise<{ sizes: Map<string, number>; freeBytes: number }> {
  return cluster.retrying(async () => {
    const sizes = new Map<string, number>()
    const disks = new Map<string, number>()
    const { brokers } = await cluster.refresh([])
    for (const { nodeId } of (await cluster.any()).serves(apis.DescribeLogDirs) ? brokers : []) {
      for (const { replicas, totalBytes, freeBytes, isOffline } of await describeLogDirs(cluster, nodeId, null)) {
        // A broker's directories with equal numbers are on one disk.
        if (!isOffline) disks.set(`${nodeId} ${totalBytes} ${freeBytes}`, freeBytes ?? Number.POSITIVE_INFINITY)
        for (const each of replicas)
          sizes.set(partitionName(each), Math.max(each.bytes, sizes.get(partitionName(each)) ?? 0))
      }
    }
    return { sizes, freeBytes: [...disks.values()].reduce((sum, bytes) => sum + bytes, 0) }
  })
}

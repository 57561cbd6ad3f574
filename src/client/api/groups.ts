import { types } from 'node:util'
import { isObject, partitionName } from '../../foundation/base/index.ts'
import {
  applyReset,
  byTopicAndPartition,
  ClientError,
  type Cluster,
  check,
  describeOffsets,
  earliest,
  type From,
  isName,
  latest,
  listGroups as listAllGroups,
  listOffsets,
  missingText,
  planReset,
  requireValid,
  unknownNames,
} from '../engine/index.ts'
import type { GroupListing, GroupOffset, PartitionOffset, ResetOptions } from './admin-types.ts'
import { isOffset } from './consume-options.ts'
import { topicProblems } from './options.ts'

export async function listGroups(cluster: Cluster): Promise<GroupListing[]> {
  const groups = await cluster.retrying(() => listAllGroups(cluster))
  return groups.map(({ groupId: id, state, type }) => ({ id, state: state || null, type }))
}

export async function groupOffsets(cluster: Cluster, group: string): Promise<GroupOffset[]> {
  requireValid(groupProblems(group))
  const { offsets, isConfirmed } = await cluster.retrying(() => describeOffsets(cluster, group))
  return offsets.map(({ topic, partition, committedOffset: offset, endOffset, lag }) => ({
    topic,
    partition,
    offset,
    endOffset,
    lag,
    ...(isConfirmed ? {} : { unconfirmed: true }),
  }))
}

export async function resetOffsets(cluster: Cluster, group: string, options: ResetOptions): Promise<PartitionOffset[]> {
  requireValid([...groupProblems(group), ...resetProblems(options)])
  const offsets = await cluster.retrying(() => newOffsetsOf(cluster, group, options))
  const resets = offsets.map(({ offset: newOffset, ...topicPartition }) => ({ ...topicPartition, newOffset }))
  await cluster.retrying(() => applyReset(cluster, group, resets))
  return offsets.sort(byTopicAndPartition)
}

async function newOffsetsOf(cluster: Cluster, group: string, options: ResetOptions): Promise<PartitionOffset[]> {
  const names = [
    ...new Set(options.topics === undefined ? options.to.map(({ topic }) => topic) : [options.topics].flat()),
  ]
  // A topic may have gained partitions since it was cached.
  await cluster.refresh(names)
  if (options.topics === undefined) return await checkedOffsets(cluster, options.to)
  const { to } = options
  const all: From =
    typeof to === 'object' ? { kind: 'time', timestamp: to.getTime() } : { kind: to === 'latest' ? to : 'beginning' }
  const resets = await planReset(cluster, group, names, { all })
  return resets.map(({ topic, partition, newOffset: offset }) => ({ topic, partition, offset }))
}

/** A broker stores any offset. One outside the partition would stop the group's next consumer. */
async function checkedOffsets(cluster: Cluster, given: readonly PartitionOffset[]): Promise<PartitionOffset[]> {
  const offsets = given.map(({ topic, partition, offset }) => ({ topic, partition, offset }))
  for (const { topic, partition } of offsets) {
    const { length } = (await cluster.topic(topic)).partitions
    if (partition >= length) throw new ClientError('UNKNOWN_TOPIC_OR_PARTITION', missingText(topic, partition, length))
  }
  const firsts = await listOffsets(cluster, offsets, earliest)
  const ends = await listOffsets(cluster, offsets, latest, 0)
  for (const topicPartition of offsets) {
    const name = partitionName(topicPartition)
    const [first, end] = [firsts.get(name)!, ends.get(name)!]
    if (topicPartition.offset >= first && topicPartition.offset <= end) continue
    throw new ClientError(
      'OFFSET_OUT_OF_RANGE',
      `The offset of ${name} must be from ${first} to ${end}, got ${topicPartition.offset}`,
    )
  }
  return offsets
}

function groupProblems(group: unknown): string[] {
  return check('The group', group, isName(group) && group !== '', 'the id of a group')
}

function resetProblems(options: unknown): string[] {
  if (!isObject(options)) return check('The options of resetOffsets', options, false, 'an object with topics and to')
  const { topics, to } = options
  const problems = unknownNames(options, ['topics', 'to'], 'resetOffsets')
  if (Array.isArray(to)) {
    const unwanted = topics === undefined ? [] : ['topics cannot be set with a list of offsets, which names its topics']
    return [...problems, ...unwanted, ...listProblems(to)]
  }
  const names = [topics ?? []].flat()
  const isPosition = to === 'earliest' || to === 'latest' || (types.isDate(to) && to.getTime() >= 0)
  return [
    ...problems,
    ...check('topics', topics, names.length > 0, 'a topic name, or a list of them'),
    ...names.flatMap(topicProblems),
    ...check(
      'to',
      to,
      isPosition,
      "'earliest', 'latest', a Date since 1970, or a list of { topic, partition, offset }",
    ),
  ]
}

/** An entry may have further fields, as those of `groupOffsets` do. */
function listProblems(list: readonly unknown[]): string[] {
  const seen = new Set<string>()
  const problemsOf = (entry: unknown, index: number) => {
    if (!isObject(entry)) return check(`to[${index}]`, entry, false, 'an object with topic, partition and offset')
    const { topic, partition, offset } = entry
    const name = `${topic}-${partition}`
    const isRepeated = seen.has(name)
    seen.add(name)
    return [
      ...topicProblems(topic),
      ...check(`to[${index}].partition`, partition, isOffset(partition), 'a whole number, 0 or more'),
      ...check(`to[${index}].offset`, offset, isOffset(offset), 'a whole number, 0 or more'),
      ...(entry.unconfirmed === true
        ? [
            `to[${index}] is unconfirmed, so the group may have gone further. Ask groupOffsets again when the cluster is well`,
          ]
        : []),
      ...(isRepeated ? [`to names ${name} twice`] : []),
    ]
  }
  return [...check('to', list, list.length > 0, 'a list of at least one offset'), ...list.flatMap(problemsOf)]
}

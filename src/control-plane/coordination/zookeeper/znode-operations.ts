import { assert } from '../../../foundation/base/index.ts'
import {
  isHistoryResource,
  type MetadataDelta,
  type MetadataImage,
  type MetadataRecord,
  type PartitionImage,
  scheduleVersion,
  type TopicImage,
  tieredStorageVersion,
} from '../../metadata/index.ts'
import type { Operation } from './client/session.ts'
import type { OperationGroup } from './fenced-writer.ts'
import {
  configData,
  json,
  layouts,
  type PartitionState,
  paths,
  producerIdsData,
  stateData,
  topicData,
} from './znodes.ts'

/**
 * The operations that store one entry. The next controller can go on from any prefix of the groups.
 *
 * Brokers come last. A broker is thus never stored as fenced or restarted while it is still in ISRs that it must leave.
 * The history follows new topics and precedes deletions, so that no prefix counts an assignment or a topic that it lacks.
 */
export function* operationsOf(
  records: readonly MetadataRecord[],
  delta: MetadataDelta,
  image: MetadataImage,
): Generator<OperationGroup> {
  const { base } = delta
  const hasLevel = records.some((each) => each.type === 'FeatureLevel' && !featuresInLayout.has(each.name))
  assert(!hasLevel && image.security === base.security, 'every change has a znode')
  const [oldLayout, layout] = [layoutOf(base), layoutOf(image)]
  if (layout > oldLayout) yield [setData(paths.layout, json({ version: layout }))]
  const brokerConfigs = [...delta.changedConfigs.brokers]
  const history = brokerConfigs.filter(isHistoryResource).flatMap((name) => brokerConfigChange(name, base, image))
  if (delta.deletedTopics.size > 0) yield history
  for (const { name, topicId, partitions } of delta.deletedTopics.values()) {
    yield [create(paths.deletion(name), Buffer.from(topicId))]
    yield* topicDeletion(name, partitions.keys())
  }
  yield* topicConfigChanges(delta, image)
  yield* brokerConfigs.filter((name) => !isHistoryResource(name)).map((name) => brokerConfigChange(name, base, image))
  if (delta.changedConfigs.groups.size > 0) yield* groupConfigChanges(delta, image)
  for (const { topic, partitions } of delta.changedTopics.values()) {
    const before = base.topics.byId(topic.topicId)
    if (before === undefined) yield topicCreation(topic, image)
    yield* partitionChanges(before, topic, [...partitions], image.term)
  }
  if (delta.deletedTopics.size === 0) yield history
  if (layout < oldLayout) yield [setData(paths.layout, json({ version: layout }))]
  const block = records.findLast((record) => record.type === 'ProducerIds')
  if (block !== undefined) {
    yield [setData(paths.producerIds, producerIdsData(block.brokerId, base.nextProducerId, image.nextProducerId))]
  }
  for (const brokerId of delta.changedBrokers) {
    const run = image.cluster.broker(brokerId)
    yield replacement(paths.run(brokerId), base.cluster.broker(brokerId) !== undefined, run && json(run))
  }
}

/** Only the levels of these features can change. */
const featuresInLayout: ReadonlySet<string> = new Set([tieredStorageVersion.feature, scheduleVersion.feature])

function layoutOf({ features }: MetadataImage): number {
  if ((features.get(scheduleVersion.feature) ?? 0) >= scheduleVersion.jobIds) return layouts.jobIds
  return features.has(tieredStorageVersion.feature) ? layouts.tiered : layouts.plain
}

/** Deletes a topic that is marked in /admin/delete_topics, and last the mark. */
export function* topicDeletion(name: string, partitions: Iterable<number | string>): Generator<OperationGroup> {
  for (const index of partitions) yield [remove(paths.state(name, index)), remove(paths.partition(name, index))]
  yield [paths.partitions(name), paths.topic(name), paths.topicConfig(name), paths.deletion(name)].map(remove)
}

export function stateCreation(
  name: string,
  index: number,
  state: PartitionState,
  controllerEpoch: number,
): OperationGroup {
  return [
    create(paths.partition(name, index), null),
    create(paths.state(name, index), stateData(state, controllerEpoch)),
  ]
}

function topicCreation({ name, topicId, partitions }: TopicImage, { configs }: MetadataImage): OperationGroup {
  return [
    create(paths.topicConfig(name), configData(configs.of('topic', name))),
    create(paths.topic(name), topicData(topicId, partitions)),
    create(paths.partitions(name), null),
  ]
}

/** A partition's replicas are in the topic's znode. They change in the same group as its state, which has the ISR. */
function* partitionChanges(
  before: TopicImage | undefined,
  { name, topicId, partitions }: TopicImage,
  changed: readonly number[],
  controllerEpoch: number,
): Generator<OperationGroup> {
  const assigned = partitions.map((partition, index) => before?.partitions[index] ?? partition)
  const assignment = () => setData(paths.topic(name), topicData(topicId, assigned))
  if (before !== undefined && partitions.length > before.partitions.length) yield [assignment()]
  const reassigned: number[] = []
  const stateChange = (index: number): OperationGroup => {
    const [old, partition] = [before?.partitions[index], partitions[index]!]
    const group = old === undefined ? [...stateCreation(name, index, partition, controllerEpoch)] : []
    // One write for each partition epoch keeps the znode's version equal to it.
    for (let version: number = old?.partitionEpoch ?? 0; version < partition.partitionEpoch; version++) {
      group.push({
        type: 'setData',
        path: paths.state(name, index),
        data: stateData(partition, controllerEpoch),
        version,
      })
    }
    return group
  }
  for (const index of changed) {
    const old = before?.partitions[index]
    if (old === undefined || sameAssignment(old, partitions[index]!)) yield stateChange(index)
    else reassigned.push(index)
  }
  // Each group writes the topic's znode again. Its states take about as much room as that znode.
  const perGroup = Math.min(500, Math.max(10, partitions.length >> 5))
  for (let start = 0; start < reassigned.length; start += perGroup) {
    const indexes = reassigned.slice(start, start + perGroup)
    for (const index of indexes) assigned[index] = partitions[index]!
    yield [assignment(), ...indexes.flatMap(stateChange)]
  }
}

/** A list that no record changed keeps its identity. */
function sameAssignment(a: PartitionImage, b: PartitionImage): boolean {
  return a.replicas === b.replicas && a.addingReplicas === b.addingReplicas && a.removingReplicas === b.removingReplicas
}

function* topicConfigChanges({ base, changedConfigs }: MetadataDelta, image: MetadataImage): Generator<OperationGroup> {
  for (const name of changedConfigs.topics) {
    const topic = image.topics.byName(name)
    if (topic === undefined || base.topics.byId(topic.topicId) === undefined) continue // deleted or created with it
    yield [setData(paths.topicConfig(name), configData(image.configs.of('topic', name)))]
  }
}

function brokerConfigChange(name: string, base: MetadataImage, image: MetadataImage): OperationGroup {
  const configs = image.configs.of('broker', name)
  const data = configs.size > 0 ? configData(configs) : undefined
  return replacement(paths.brokerConfig(name), base.configs.of('broker', name).size > 0, data)
}

function* groupConfigChanges({ base, changedConfigs }: MetadataDelta, image: MetadataImage): Generator<OperationGroup> {
  if (base.configs.groupIds().length === 0) yield [create(paths.groupConfigs, null)]
  for (const groupId of changedConfigs.groups) {
    const configs = image.configs.of('group', groupId)
    const data = configs.size > 0 ? configData(configs) : undefined
    yield replacement(paths.groupConfig(groupId), base.configs.of('group', groupId).size > 0, data)
  }
  if (image.configs.groupIds().length === 0) yield [remove(paths.groupConfigs)]
}

function replacement(path: string, exists: boolean, data: Buffer | undefined): OperationGroup {
  if (data === undefined) return exists ? [remove(path)] : []
  return [exists ? setData(path, data) : create(path, data)]
}

export function create(path: string, data: Buffer | null): Operation {
  return { type: 'create', path, data }
}

export function remove(path: string): Operation {
  return { type: 'delete', path }
}

function setData(path: string, data: Buffer): Operation {
  return { type: 'setData', path, data }
}

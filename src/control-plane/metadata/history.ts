/**
 * The metadata's record of its own past. It tells a deletion from a loss: a topic is also missing from metadata that was
 * restored, rescued from a lagging node, or begun anew. Cluster ids, indexes and epochs can't tell, because users set the
 * first, and a restore repeats the others.
 *
 * Each activation of a controller gets a random id, and each entry that assigns replicas, shrinks an ISR, changes retention or
 * gives out producer ids is counted. The two make a `HistoryPosition`. A restored copy goes on under a new id, so it never
 * passes a position that it lacks. Metadata with fewer topics than it has counted descends from nothing: somebody has removed
 * znodes by hand.
 *
 * As in `tiered-store.ts`, these are the settings of broker resources whose names are no broker ids. Both coordination modes
 * keep them, so they need no feature level. Metadata from a release that counted nothing has no position.
 *
 *     history        activation    the id of the latest activation
 *                    term          its controller epoch
 *                    assignments   the number of those entries, under all activations
 *                    topics        the number of topics
 *     history-past   activations   the last position of each earlier activation, oldest first, with commas
 *                    deleted       the ids of the topics that were deleted last, likewise
 */
import type { Uuid } from '../../foundation/base/index.ts'
import type { MetadataDelta } from './delta.ts'
import type { MetadataImage } from './image.ts'
import type { MetadataRecord } from './records.ts'
import { seenChangeCountIn } from './rescue-note.ts'

/** `<activation id>.<assignments>`. */
type HistoryPosition = string

type History = Pick<MetadataImage, 'configs' | 'topics'>

/** Two resources, because ZooKeeper mode rewrites a whole one for each change. */
const present = 'history'
const past = 'history-past'
/** The length of both lists. Older entries are no evidence any more, which costs disk space but no records. */
const maxRemembered = 256

/** True for the names of the broker resources that hold the history. */
export function isHistoryResource(resourceName: string): boolean {
  return resourceName === present || resourceName === past
}

/** The first records of a controller. */
export function activationRecords(image: History, activationId: Uuid, term: number): MetadataRecord[] {
  const end = lastPositionOf(image)
  const earlier = end === undefined ? [] : [remembering(image, 'activations', [end])]
  return [
    ...(hasLostTopics(image) ? [setting(past, 'activations', null)] : earlier),
    ...counting(image, image.topics.size),
    setting(present, 'activation', activationId),
    setting(present, 'term', String(term)),
  ]
}

/** The records that an entry with `records` must have too. None before the first activation. */
export function historyRecords(image: History, records: readonly MetadataRecord[]): MetadataRecord[] {
  if (lastPositionOf(image) === undefined) return []
  const counts = records.some(
    (record) => changesHolders(image, record) || changesRetention(record) || record.type === 'ProducerIds',
  )
  // The count skips the changes that a restore has undone. Otherwise a broker's note would outrank newer ones at the next restore.
  const seen = records.reduce((most, record) => Math.max(most, seenChangeCountIn(record)), assignmentsOf(image))
  const count = seen + (counts ? 1 : 0)
  const deleted = records.flatMap((record) => (record.type === 'RemoveTopic' ? record.topicId : []))
  const createdCount = records.filter(({ type }) => type === 'Topic').length
  return [
    ...(createdCount === deleted.length ? [] : counting(image, image.topics.size + createdCount - deleted.length)),
    ...(count > assignmentsOf(image) ? [setting(present, 'assignments', String(count))] : []),
    ...(deleted.length > 0 ? [remembering(image, 'deleted', deleted)] : []),
  ]
}

function changesHolders({ topics }: History, record: MetadataRecord): boolean {
  if (record.type !== 'PartitionChange') return record.type === 'Partition'
  const { replicas, isr } = record
  const before = topics.byId(record.topicId)?.partitions[record.partition]
  return replicas !== undefined || (isr !== undefined && before?.isr.some((id) => !isr.includes(id)) === true)
}

function changesRetention(record: MetadataRecord): boolean {
  return record.type === 'Config' && /retention\.|cleanup\.policy|compaction\.lag/.test(record.key)
}

/** Undefined while the controller has not recorded its activation. */
export function positionOf(image: History & Pick<MetadataImage, 'term'>): HistoryPosition | undefined {
  return image.configs.of('broker', present).get('term') === String(image.term) ? lastPositionOf(image) : undefined
}

export function activationOf(position: HistoryPosition): string {
  return position.slice(0, position.indexOf('.'))
}

export function changeCountAt(position: HistoryPosition): number {
  return Number(position.slice(position.indexOf('.') + 1))
}

/** True if every replica that was assigned at `position` was assigned in this metadata too, then or later. */
export function descendsFrom(image: History, position: HistoryPosition): boolean {
  return hasReached(image, position) === true && !hasLostTopics(image)
}

/** True if a broker that has seen `position` has seen changes that this metadata lacks. False proves nothing. */
export function hasGoneBack(image: History, position: HistoryPosition): boolean {
  return !(hasReached(image, position) ?? listOf(image, 'activations').length >= maxRemembered)
}

/** Unlike `hasGoneBack`, also true for an activation that the metadata may only have forgotten. */
export function mayHaveGoneBack(image: History, position: HistoryPosition): boolean {
  return hasReached(image, position) !== true
}

/** Undefined if the metadata does not remember the position's activation. */
function hasReached(image: History, position: HistoryPosition): boolean | undefined {
  const activation = activationOf(position)
  const reached = [lastPositionOf(image) ?? [], listOf(image, 'activations')]
    .flat()
    .find((each) => activationOf(each) === activation)
  return reached === undefined ? undefined : changeCountAt(reached) >= changeCountAt(position)
}

/** True if the topic is among the last that were deleted. False proves nothing. */
export function wasDeleted({ configs, topics }: History, topicId: Uuid): boolean {
  return topics.byId(topicId) === undefined && configs.of('broker', past).get('deleted')?.includes(topicId) === true
}

/** True if whatever `image` lacks of the delta's base was removed by a controller. A snapshot may be of other metadata. */
export function isContinuation({ base, isSnapshot }: MetadataDelta, image: MetadataImage): boolean {
  if (!isSnapshot) return true
  const position = positionOf(base)
  return position !== undefined && descendsFrom(image, position)
}

function lastPositionOf(image: History): HistoryPosition | undefined {
  const activation = image.configs.of('broker', present).get('activation')
  return activation === undefined ? undefined : `${activation}.${assignmentsOf(image)}`
}

function assignmentsOf({ configs }: History): number {
  return Number(configs.of('broker', present).get('assignments') ?? 0)
}

function topicCountOf({ configs }: History): number {
  return Number(configs.of('broker', present).get('topics') ?? 0)
}

function hasLostTopics(image: History): boolean {
  return image.topics.size < topicCountOf(image)
}

function counting(image: History, topicCount: number): MetadataRecord[] {
  return topicCount === topicCountOf(image) ? [] : [setting(present, 'topics', String(topicCount))]
}

function listOf({ configs }: History, key: 'activations' | 'deleted'): string[] {
  return configs.of('broker', past).get(key)?.split(',') ?? []
}

function remembering(image: History, key: 'activations' | 'deleted', added: readonly string[]): MetadataRecord {
  return setting(past, key, [...listOf(image, key), ...added].slice(-maxRemembered).join())
}

function setting(resourceName: string, key: string, value: string | null): MetadataRecord {
  return { type: 'Config', resourceType: 'broker', resourceName, key, value }
}

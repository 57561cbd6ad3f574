import { forEachBounded, type Offset } from '../../base/index.ts'
import { createAcls } from '../../client/admin/acls/index.ts'
import type { Cluster, OpenTransaction } from '../../client/index.ts'
import {
  alterQuotas,
  type EntityQuotas,
  listUsers,
  type Place,
  placeName,
  RequestRefusedError,
} from '../../client/index.ts'
import type { Acl } from '../../metadata/index.ts'
import type { ObjectStore } from '../../platform/index.ts'
import { BatchView, ErrorCode } from '../../protocol/index.ts'
import { MirrorError } from '../mirror/errors.ts'
import { type CopiedGroups, GroupCopier } from '../mirror/group-offsets.ts'
import { openCopies } from '../mirror/promote.ts'
import { endOffsets } from '../mirror/quiet.ts'
import { noBytes } from '../mirror/raw-fetch.ts'
import { type DescribedTopic, describeTopics, policiesOf } from '../mirror/source-topics.ts'
import { TargetLog } from '../mirror/target-log.ts'
import {
  checkTarget,
  checkWritable,
  ensureTopics,
  mirrorKeys,
  mirrorSettingsOf,
  placesOf,
} from '../mirror/target-topics.ts'
import { ArchiveError, type Snapshot, type SnapshotTopic } from './format/index.ts'
import {
  type BackupSelection,
  concurrencyFor,
  findBackup,
  readSlice,
  type StoredPartition,
  verifyBackup,
} from './stored-backup.ts'

export interface RestoreOptions extends BackupSelection {
  readonly target: Cluster
  /** Reads all slices once before anything is changed. */
  readonly verifies: boolean
  /** The topics get `retention.ms=-1`, so that the records of an old backup stay. */
  readonly keepsRecords: boolean
  readonly onNotice: (text: string) => void
  readonly onProgress?: (step: 'verified' | 'restored', doneBytes: number, totalBytes: number) => void
}

export interface Restoration {
  readonly clusterId: string
  /** Of the snapshot. Partitions may have later records. */
  readonly timeMs: number
  readonly partitions: readonly (Place & {
    readonly startOffset: Offset
    readonly endOffset: Offset
    /** The newest timestamp of its records; null without any. */
    readonly lastTimeMs: number | null
  })[]
  readonly abortedTransactions: readonly OpenTransaction[]
  readonly groups: CopiedGroups
  /** Users to create, since a backup has no passwords. */
  readonly missingUsers: readonly string[]
}

type RestoredPartition = Restoration['partitions'][number]

/** Fills topics from a backup, with the old offsets. A call that failed can be repeated, and goes on where it was. */
export async function restore(options: RestoreOptions): Promise<Restoration> {
  const { store, target, onProgress } = options
  const backup = await findBackup(options)
  const { snapshot } = backup
  await checkTarget(target)
  const sourceOf = ({ topicId }: SnapshotTopic) => `${snapshot.clusterId}/${topicId}`
  const existing = await existingTopics(target, backup.topics)
  await checkWritable(
    target,
    backup.topics.map(({ name }) => name),
    [...existing.keys()],
  )
  const topics: SnapshotTopic[] = []
  for (const topic of backup.topics) {
    if (await needsRestore(target, topic, sourceOf(topic), existing.get(topic.name))) topics.push(topic)
    else options.onNotice(`Topic ${topic.name} was restored before. Delete it here to restore it again`)
  }
  const byName = new Map(topics.map((topic) => [topic.name, topic]))
  const stored = backup.partitions.filter(({ topic }) => byName.has(topic))
  const report = (done: number, total: number) => onProgress?.('verified', done, total)
  const { problems } = options.verifies
    ? await verifyBackup(store, { ...backup, partitions: stored }, report)
    : { problems: backup.holes }
  if (problems.length > 0) {
    const more = problems.length > 1 ? `. \`rookery backup verify\` lists ${problems.length - 1} more` : ''
    throw new ArchiveError(`${problems[0]}${more}. Nothing was changed`)
  }

  const copies = await createCopies(options, topics, sourceOf, existing)
  const log = new TargetLog(target, (name) => {
    const topic = byName.get(name)!
    return { writer: sourceOf(topic), ...policiesOf(new Map(Object.entries(topic.settings))) }
  })
  const isClosing = (name: string) =>
    copies.some((each) => each.name === name && mirrorSettingsOf(each)!.state === 'closing')
  const partitions = await fill(
    options,
    log,
    stored.filter(({ topic }) => !isClosing(topic)),
  )
  await log.deleteBefore(
    partitions.filter((each) => each.startOffset > 0).map((each) => ({ ...each, beforeOffset: each.startOffset })),
  )
  const ends = new Map(partitions.map((each) => [placeName(each), each.endOffset]))
  const groups = await new GroupCopier(target, false).copy(
    snapshot.groups.flatMap(({ groupId, commits }) =>
      commits.some((commit) => ends.has(placeName(commit))) ? { groupId, commits, hasMembers: false } : [],
    ),
    (place) => ends.get(placeName(place)),
  )
  const missingUsers = options.topics.length === 0 && topics.length > 0 ? await restoreAccess(options, snapshot) : []
  const { abortedTransactions } = await openCopies(target, copies)
  return {
    clusterId: snapshot.clusterId,
    timeMs: snapshot.timeMs,
    partitions,
    abortedTransactions,
    groups,
    missingUsers,
  }
}

async function existingTopics(target: Cluster, topics: readonly SnapshotTopic[]): Promise<Map<string, DescribedTopic>> {
  const names = new Set(topics.map(({ name }) => name))
  return new Map((await describeTopics(target, (name) => names.has(name))).topics.map((topic) => [topic.name, topic]))
}

/** False if the topic was restored before. Throws if it has other data. */
async function needsRestore(
  target: Cluster,
  { name, partitions }: SnapshotTopic,
  source: string,
  existing: DescribedTopic | undefined,
): Promise<boolean> {
  if (existing === undefined) return true
  const settings = mirrorSettingsOf(existing)
  if (settings?.source === source) return settings.state !== 'promoted'
  const remedy = 'Delete it, or restore only other topics. Nothing was changed'
  const isCopy = settings !== undefined && settings.state !== 'promoted'
  if (isCopy || [...(await endOffsets(target, placesOf([existing]))).values()].some((end) => end > 0)) {
    throw new MirrorError(`Topic ${name} of the target has other data. ${remedy}`)
  }
  if (existing.partitionCount <= partitions.length) return true
  throw new MirrorError(
    `Topic ${name} has ${existing.partitionCount} partitions here and ${partitions.length} in the backup. ${remedy}`,
  )
}

async function createCopies(
  { target, keepsRecords, onNotice }: RestoreOptions,
  topics: readonly SnapshotTopic[],
  sourceOf: (topic: SnapshotTopic) => string,
  existing: ReadonlyMap<string, DescribedTopic>,
): Promise<DescribedTopic[]> {
  const wanted = topics.map((topic) => {
    const { name, partitions, timeMs } = topic
    const settings = new Map(Object.entries(topic.settings))
    if (keepsRecords) settings.set('retention.ms', '-1')
    const retentionMs = Number(settings.get('retention.ms') ?? -1)
    if (
      policiesOf(settings).canDeleteRecords &&
      retentionMs >= 0 &&
      target.platform.clock.now() - timeMs > retentionMs
    ) {
      throw new MirrorError(
        `The backup of ${name} is older than its retention.ms=${retentionMs}, so its records would expire at once. Use --keep-records`,
      )
    }
    const there = existing.get(name)
    if (there === undefined || mirrorSettingsOf(there)?.source !== sourceOf(topic)) {
      settings
        .set(mirrorKeys.source, sourceOf(topic))
        .set(mirrorKeys.state, 'following')
        .set(mirrorKeys.promotedOffsets, '')
    } else onNotice(`The restore of ${name} goes on`)
    return { name, partitionCount: partitions.length, settings }
  })
  await ensureTopics(target, wanted, existing)
  // The broker that this client asks may not know the changes yet.
  return await target.retrying(async () => {
    const found = await existingTopics(target, topics)
    return topics.map((topic) => {
      const copy = found.get(topic.name)
      const isReady = copy !== undefined && copy.partitionCount >= topic.partitions.length
      if (isReady && mirrorSettingsOf(copy)?.source === sourceOf(topic)) return copy
      throw new RequestRefusedError(`Topic ${topic.name}`, ErrorCode.LEADER_NOT_AVAILABLE)
    })
  })
}

async function fill(
  options: RestoreOptions,
  log: TargetLog,
  stored: readonly StoredPartition[],
): Promise<RestoredPartition[]> {
  const slices = stored.flatMap((partition) => partition.slices)
  const totalBytes = slices.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
  const ends = await endOffsets(options.target, stored)
  const restored = new Map<StoredPartition, RestoredPartition>()
  let doneBytes = 0
  const onSlice = (sizeBytes: number): void => {
    doneBytes += sizeBytes
    options.onProgress?.('restored', doneBytes, totalBytes)
  }
  await forEachBounded(stored, concurrencyFor(slices), async (partition) => {
    const writer = new PartitionWriter(options.target, log, partition, ends.get(placeName(partition))!)
    restored.set(partition, await fillPartition(options.store, partition, writer, options.untilMs, onSlice))
  })
  return stored.map((partition) => restored.get(partition)!)
}

/** Stops before the first batch with a record after `untilMs`, so that the result is a prefix. */
async function fillPartition(
  store: ObjectStore,
  { topic, partition, startOffset, slices }: StoredPartition,
  writer: PartitionWriter,
  untilMs = Number.POSITIVE_INFINITY,
  onSlice: (sizeBytes: number) => void,
): Promise<RestoredPartition> {
  let [endOffset, lastTimeMs] = [startOffset, -1]
  for (const slice of slices) {
    onSlice(slice.sizeBytes)
    const isWhole = slice.maxTimestamp <= untilMs
    if (isWhole) {
      if (slice.endOffset > writer.endOffset) await writer.append(await readSlice(store, slice), slice.endOffset)
      endOffset = slice.endOffset
      lastTimeMs = Math.max(lastTimeMs, slice.maxTimestamp)
      continue
    }
    const batches = await readSlice(store, slice)
    const view = new BatchView(batches)
    let end = 0
    for (; end < batches.length && view.moveTo(batches, end).maxTimestamp <= untilMs; end += view.sizeBytes) {
      endOffset = Math.max(endOffset, view.lastOffset + 1)
      lastTimeMs = Math.max(lastTimeMs, view.maxTimestamp)
    }
    await writer.append(batches.subarray(0, end), endOffset)
    break
  }
  await writer.append(noBytes, endOffset)
  if (writer.endOffset > endOffset) {
    throw new MirrorError(
      `An earlier restore took ${topic}-${partition} beyond offset ${endOffset}. Delete the topic first`,
    )
  }
  return { topic, partition, startOffset, endOffset, lastTimeMs: lastTimeMs < 0 ? null : lastTimeMs }
}

/** Appends to one partition of the target, and finds its end again after a failure. */
class PartitionWriter {
  endOffset: Offset
  readonly #target: Cluster
  readonly #log: TargetLog
  readonly #partition: StoredPartition

  constructor(target: Cluster, log: TargetLog, partition: StoredPartition, endOffset: Offset) {
    this.#target = target
    this.#log = log
    this.#partition = partition
    this.endOffset = endOffset
  }

  /** Appends the batches that the log lacks, so that it ends at `endOffset`. */
  async append(batches: Buffer, endOffset: Offset): Promise<void> {
    const { topic, partition, startOffset } = this.#partition
    const place = { topic, partition }
    const acknowledged = this.endOffset
    let isUnknown = false
    await this.#target.retrying(async () => {
      if (isUnknown) this.endOffset = (await endOffsets(this.#target, [place])).get(placeName(place))!
      if (this.endOffset < acknowledged)
        throw new MirrorError(`${placeName(place)} has lost restored records. Run this again`)
      if (this.endOffset >= endOffset) return
      const view = new BatchView(batches)
      const nextOffset = Math.max(this.endOffset, startOffset)
      let from = 0
      while (from < batches.length && view.moveTo(batches, from).lastOffset < nextOffset) from += view.sizeBytes
      const chunk = { ...place, fromOffset: this.endOffset, endOffset, batches: batches.subarray(from) }
      isUnknown = true
      await this.#log.appendOrThrow([{ ...chunk, followsDeletion: false }])
      this.endOffset = endOffset
    })
  }
}

/** Returns the users that the target lacks. */
async function restoreAccess(
  { target, onNotice }: RestoreOptions,
  { acls, quotas, users }: Snapshot,
): Promise<string[]> {
  if (acls !== null && acls.length > 0) {
    try {
      await createAcls(target, acls as readonly Acl[])
    } catch (error) {
      if (!(error instanceof RequestRefusedError && error.errorCode === ErrorCode.SECURITY_DISABLED)) throw error
      onNotice(`The backup's ${acls.length} ACLs were not restored, because this cluster has no authorizer`)
    }
  }
  for (const each of (quotas ?? []) as readonly EntityQuotas[]) {
    await alterQuotas(target, each.entity, new Map(Object.entries(each.quotas)))
  }
  if (users === null || users.length === 0) return []
  const here = new Set((await listUsers(target)).map(({ name }) => name))
  return users.filter((name) => !here.has(name))
}

/**
 * Decides where a group begins in a topic that it has not read.
 *
 * Kafka begins at the end, which would skip the jobs that were added before the first worker. So a worker without `from` sets
 * `share.auto.offset.reset=earliest`. But a topic keeps its finished jobs too, and that setting must not run them again:
 *
 * - The group "mailers" is renamed. The new group would send a week of mails again, so its worker refuses to guess.
 * - The group is deleted. The broker remembers how far it had got, so the next worker refuses too, whatever its group.
 * - The group is deleted while a worker is cut off. That worker finds its last job still in the topic, and moves the group to the end.
 *
 * The option `from` counts for one start. So its value is in the setting only until the group has begun in its new topics.
 */
import { partitionName, RookeryError, suggested, type TopicPartition, type Uuid } from '../../foundation/base/index.ts'
import { pause } from '../../foundation/platform/index.ts'
import { ErrorCode } from '../../foundation/protocol/index.ts'
import {
  alterConfigs,
  alterShareOffsets,
  type Cluster,
  type ConfigEntry,
  earliest,
  type FetchedRecord,
  fetchCommitted,
  fetchCommittedOfMany,
  fetchShareOffsets,
  groupsOfTopic,
  isPermissionError,
  latest,
  listOffsets,
  RequestRefusedError,
  type ShareOffset,
} from '../engine/index.ts'
import { deletionMarksOf, rangesOf, readRanges } from '../jobs/index.ts'
import { QueueError } from './errors.ts'
import { type GroupSettings, offsetResetKey } from './group-settings.ts'
import type { WorkerOptions } from './options.ts'
import { withGrants } from './permissions.ts'

const maxNoteMs = 1000
const minRestoreCheckMs = 20
const maxRestoreCheckMs = 2000

export class GroupStart {
  /** The group begins at the oldest job of a topic that is new to it. */
  isEarliest = false
  readonly #cluster: Cluster
  readonly #options: WorkerOptions
  readonly #topics: readonly string[]
  readonly #settings: GroupSettings
  /** By topic: the last record that the group is known to have had. */
  readonly #lastRecords = new Map<string, FetchedRecord>()
  /** By topic: its id at the worker's start. Other workers may have finished its jobs, although this one has got none. */
  readonly #topicIds = new Map<string, Uuid>()
  /** The setting before `from` replaced it. Undefined unless it is still to be restored. */
  #replaced: Pick<ConfigEntry, 'value' | 'source'> | undefined

  constructor(cluster: Cluster, options: WorkerOptions, topics: readonly string[], settings: GroupSettings) {
    this.#cluster = cluster
    this.#options = options
    this.#topics = topics
    this.#settings = settings
  }

  /** Throws if a worker without `from` would run the jobs that another group, or a deleted one, has finished. It changes nothing. */
  async check(): Promise<void> {
    const { group, from } = this.#options
    if (from !== undefined || this.#wanted !== 'earliest') return
    for (const topic of this.#topics) this.#topicIds.set(topic, (await this.#cluster.topic(topic)).topicId)
    const offsets = await offsetsOf(this.#cluster, group)
    await this.#noteLastRecords(offsets)
    for (const topic of this.#unreadIn(offsets)) {
      const ranges = (await rangesOf(this.#cluster, topic)).filter((each) => each.nextOffset < each.endOffset)
      if (ranges.length === 0) continue
      const isChosen = this.#isStartChosenFor(topic, offsets)
      // A group that is deleted between the two questions is found by the second.
      const other = isChosen ? undefined : await findFinished(this.#cluster, group, ranges)
      const marks = await deletionMarksOf(this.#cluster, topic, group)
      // Deleting a group leaves its settings, so they show no choice of an operator.
      const deleted = marks.find(({ groupId }) => groupId === group || !isChosen)
      if (deleted !== undefined)
        throw fromRequired(`Group ${deleted.groupId} was deleted, and ${topic} still has records that it had finished`)
      if (other === undefined) continue
      const copy = suggested`rookery groups copy-offsets ${other.groupId} ${group} --topic ${topic} --execute`
      const rename = `If that is the same queue, pass group: '${other.groupId}', or stop its workers and run \`${copy}\`. `
      throw fromRequired(
        `Group ${group} is new to ${topic}, which still has records that group ${other.groupId} has finished`,
        other.type === 'share' ? rename : '',
      )
    }
  }

  /** Gives the group its setting. Call it before the worker joins. */
  async apply(): Promise<void> {
    const { group, from } = this.#options
    const [wanted, actual] = [this.#wanted, this.#settings.offsetReset]
    this.isEarliest = wanted === 'earliest'
    if (wanted === undefined || actual?.value === wanted) return
    const isOnlyNow = from !== undefined && from !== this.#usual
    try {
      if (isOnlyNow && this.#unreadIn(await offsetsOf(this.#cluster, group)).length === 0) {
        this.isEarliest = actual?.value === 'earliest'
        return
      }
      await this.#store(wanted)
      if (isOnlyNow) this.#replaced ??= actual
    } catch (error) {
      if (isPermissionError(error) && (await this.#doesWithoutSetting())) return
      throw withGrants(error, this.#options, {
        purpose: wanted === 'earliest' ? 'begin with the oldest job' : 'skip the jobs that wait',
        grants: [['group', group, ['read', 'describeConfigs', 'alterConfigs']]],
        otherwise:
          wanted === 'earliest'
            ? "Or pass from: 'latest', and a new group skips the jobs that wait"
            : "Or leave out from: 'latest', and the group keeps its setting",
      })
    }
  }

  get mustRestore(): boolean {
    return this.#replaced !== undefined
  }

  /** Takes the value of `from` out of the group's setting, once the group has begun in all partitions. */
  async restore(isWanted: () => boolean): Promise<void> {
    const { platform } = this.#cluster
    for (
      let waitMs = minRestoreCheckMs;
      this.#replaced !== undefined && isWanted();
      waitMs = Math.min(2 * waitMs, maxRestoreCheckMs)
    ) {
      try {
        const offsets = await offsetsOf(this.#cluster, this.#options.group)
        const isOpen = ({ topic, startOffset }: ShareOffset) => startOffset === null && this.#topics.includes(topic)
        if (this.#unreadIn(offsets).length === 0 && !offsets.some(isOpen)) {
          const usual = usualStartOf(this.#replaced)
          await this.#store(usual ?? (this.#replaced.source === 'group' ? this.#replaced.value : null))
          this.isEarliest = usual === 'earliest'
          this.#replaced = undefined
          return
        }
      } catch (error) {
        if (!(error instanceof RookeryError)) throw error
      }
      await pause(platform.timers, waitMs)
    }
  }

  /** Null removes the group's own value. */
  async #store(value: string | null): Promise<void> {
    const change = { operation: value === null ? 'delete' : 'set', key: offsetResetKey, value } as const
    await this.#cluster.retrying(async () => {
      const refusal = await alterConfigs(this.#cluster, { kind: 'group', name: this.#options.group }, [change], false)
      if (refusal !== undefined) throw refusal
    })
  }

  onDelivery(record: FetchedRecord): void {
    this.#lastRecords.set(record.topic, record)
  }

  /** Call it before the worker joins a group that has lost its offsets. Returns a warning if the group skips jobs. */
  async afterLoss(): Promise<QueueError | undefined> {
    const { group, from } = this.#options
    if (from !== undefined) return undefined
    // Deleting a group leaves its settings. They go only with all data, as in a test's `reset`.
    if (this.#settings.isBlank) {
      this.#lastRecords.clear()
      this.#topicIds.clear()
    }
    const read: string[] = []
    for (const topic of this.#topics) if (await this.#mayHaveRead(topic)) read.push(topic)
    const skipping = this.isEarliest ? read : this.#topics
    if (skipping.length === 0) return undefined
    if (this.isEarliest) await this.#moveToEnd(await this.#partitionsOf(read))
    const command = suggested`rookery groups reset-offsets ${group} --topic ${skipping} --to beginning --execute`
    const message = `Group ${group} was deleted or lost, so nobody knows which of its jobs are finished. It starts at the end of ${skipping.join(', ')}, and skips the jobs that wait there. To run all jobs again, stop its workers and run \`${command}\``
    return new QueueError('JOBS_SKIPPED', message)
  }

  async #mayHaveRead(topic: string): Promise<boolean> {
    const record = this.#lastRecords.get(topic)
    if (record !== undefined) return await isOfPresentLog(this.#cluster, record)
    const { topics } = await this.#cluster.refresh([topic])
    if (this.#topicIds.get(topic) !== topics[0]!.topicId) return false
    const ends = await listOffsets(this.#cluster, await this.#partitionsOf([topic]), latest)
    return [...ends.values()].some((end) => end > 0)
  }

  /** Undefined if an operator has chosen another start. */
  get #wanted(): WorkerOptions['from'] {
    return this.#options.from ?? this.#usual
  }

  get #usual(): 'earliest' | undefined {
    return usualStartOf(this.#settings.offsetReset)
  }

  /**
   * True if the group's own `share.auto.offset.reset` was set for this topic: the group lists no partitions yet, or it lists
   * this topic's, as it does from the first join, before they have start offsets. If it lists only other topics, the setting
   * came from their workers, and says nothing about this one.
   */
  #isStartChosenFor(topic: string, offsets: readonly ShareOffset[]): boolean {
    if (this.#settings.offsetReset?.source !== 'group') return false
    return offsets.length === 0 || offsets.some((each) => each.topic === topic)
  }

  async #noteLastRecords(offsets: readonly ShareOffset[]): Promise<void> {
    const ranges = this.#topics.flatMap((name) => {
      const { partition = 0, startOffset } = offsets.find((each) => each.topic === name && each.startOffset) ?? {}
      // The record just before the start may be the marker of a transaction.
      return startOffset
        ? { topic: name, partition, nextOffset: Math.max(0, startOffset - 2), endOffset: startOffset }
        : []
    })
    // A partition that cannot be read now must not keep the worker from the others.
    const reading = (brief: Cluster) => readRanges(brief, ranges, (record) => this.onDelivery(record))
    if (ranges.length === 0) return
    await this.#cluster.withTimeout(maxNoteMs, reading).catch((error: unknown) => {
      if (!(error instanceof RookeryError)) throw error
    })
  }

  async #doesWithoutSetting(): Promise<boolean> {
    const { group, from } = this.#options
    if (from !== undefined) return from === 'latest' && this.#settings.offsetReset === undefined
    this.isEarliest = false
    return this.#unreadIn(await offsetsOf(this.#cluster, group)).length === 0
  }

  #unreadIn(offsets: readonly ShareOffset[]): string[] {
    const read = offsets.filter(({ startOffset, errorCode }) => startOffset !== null || errorCode !== ErrorCode.NONE)
    return this.#topics.filter((name) => !read.some(({ topic }) => topic === name))
  }

  async #partitionsOf(names: readonly string[]): Promise<TopicPartition[]> {
    const topics = await Promise.all(names.map((name) => this.#cluster.topic(name)))
    return topics.flatMap(({ name, partitions }) => partitions.map(({ partition }) => ({ topic: name, partition })))
  }

  async #moveToEnd(partitions: readonly TopicPartition[]): Promise<void> {
    const ends = await listOffsets(this.#cluster, partitions, latest)
    const resets = partitions.map((each) => ({ ...each, newOffset: ends.get(partitionName(each))! }))
    await alterShareOffsets(this.#cluster, this.#options.group, resets).catch((error: unknown) => {
      // Another worker was first.
      if (!(error instanceof RequestRefusedError) || error.errorCode !== ErrorCode.NON_EMPTY_GROUP) throw error
    })
  }
}

/** The start of a worker without `from`. Undefined if an operator has chosen another. */
function usualStartOf(setting: Pick<ConfigEntry, 'value' | 'source'> | undefined): 'earliest' | undefined {
  const { value = 'earliest', source = 'default' } = setting ?? {}
  return source === 'default' || value === 'earliest' ? 'earliest' : undefined
}

function fromRequired(cause: string, advice = ''): QueueError {
  const choice =
    "Pass from: 'earliest' to run all of them, or from: 'latest' to run only the jobs that are added from now on"
  return new QueueError('FROM_REQUIRED', `${cause}. ${advice}${choice}`)
}

/** False if the record's topic was emptied or created again, so that all its jobs are new. */
async function isOfPresentLog(cluster: Cluster, record: FetchedRecord): Promise<boolean> {
  const { topic, partition, offset } = record
  if ((await cluster.topic(topic)).partitions.length <= partition) return false
  const boundOf = async (time: bigint) =>
    (await listOffsets(cluster, [{ topic, partition }], time)).get(partitionName(record))!
  if (offset < (await boundOf(earliest))) return true
  if (offset >= (await boundOf(latest))) return false
  let isSame = true
  await readRanges(cluster, [{ topic, partition, nextOffset: offset, endOffset: offset + 1 }], (found) => {
    isSame = found.timestamp === record.timestamp && String(found.value) === String(record.value)
  })
  return isSame
}

/** Another group that has finished a record in `ranges`, which are of one topic. */
async function findFinished(cluster: Cluster, ownGroupId: string, ranges: Awaited<ReturnType<typeof rangesOf>>) {
  const byName = new Map(ranges.map((range) => [partitionName(range), range]))
  const groups = (await groupsOfTopic(cluster, ranges[0]!.topic)).filter(({ groupId }) => groupId !== ownGroupId)
  const consumerIds = groups.flatMap(({ groupId, type }) => (type === 'share' ? [] : groupId))
  const fetched = await fetchCommittedOfMany(cluster, consumerIds, { requireStable: false })
  const commitsOf = async (groupId: string) =>
    (fetched.get(groupId) ?? (await fetchCommitted(cluster, groupId, false).catch(unlessHidden))).map((each) => ({
      ...each,
      startOffset: each.committedOffset,
      lag: null,
    }))
  for (const group of groups) {
    for (const each of await (group.type === 'share' ? offsetsOf(cluster, group.groupId) : commitsOf(group.groupId))) {
      const [range, { startOffset, lag }] = [byName.get(partitionName(each)), each]
      if (range === undefined || startOffset === null) continue
      // A share group may have finished the records behind one that still runs.
      if (startOffset > range.nextOffset || (lag !== null && lag < range.endOffset - range.nextOffset)) return group
    }
  }
  return undefined
}

function offsetsOf(cluster: Cluster, groupId: string): Promise<readonly ShareOffset[]> {
  return fetchShareOffsets(cluster, groupId).catch(unlessHidden)
}

/** A group that is gone, or that this user may not see, has no offsets. */
function unlessHidden(error: unknown): never[] {
  const isGone = error instanceof RequestRefusedError && error.errorCode === ErrorCode.GROUP_ID_NOT_FOUND
  if (isGone || isPermissionError(error)) return []
  throw error
}

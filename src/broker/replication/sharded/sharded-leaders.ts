import type { MetadataImage } from '../../../control-plane/metadata/index.ts'
import { asBuffer, type BrokerId, type LeaderEpoch, type Offset, type Remote } from '../../../foundation/base/index.ts'
import type { OffsetOutOfRange, ReadOptions, ReadResult } from '../../../storage/log/index.ts'
import type { LedReplica, LedReplicas } from '../leader/led-replica.ts'
import type { PartitionWatcher } from '../reads/partition-changes.ts'
import type {
  AppendOutcome,
  AppendRequest,
  ListOffsetOutcome,
  ListOffsetRequest,
  ReplicaRefused,
  ReplicaService,
} from '../service.ts'
import { cell, type LeaderCalls, type LeaderEvents, type Leadership, notLeader } from './leader-calls.ts'
import type { PartitionThreads } from './partition-threads.ts'

interface ShardedLeadersOptions {
  readonly localId: BrokerId
  readonly image: () => MetadataImage
  readonly threads: PartitionThreads
  readonly own: LedReplicas
  /** The replicas of all threads. */
  readonly service: ReplicaService
  /** By thread; undefined for this one. */
  readonly others: readonly (Remote<LeaderCalls> | undefined)[]
  /** By thread. */
  readonly arenas: readonly SharedArrayBuffer[]
}

/**
 * The leading replicas of all threads, as the first thread sees them. A partition of another thread gets a new stand-in
 * for each caller. Neither thread keeps anything of a stand-in that nobody watches.
 */
export class ShardedLeaders implements LedReplicas, LeaderEvents {
  readonly #options: ShardedLeadersOptions
  readonly #watched = new Map<number, StandIn>()
  #lastId = 0

  constructor(options: ShardedLeadersOptions) {
    this.#options = options
  }

  led(topic: string, partition: number, leaderEpoch: LeaderEpoch): LedReplica | undefined {
    const { threads, own, others, arenas } = this.#options
    const thread = threads.threadOf(topic, partition)
    const owner = others[thread]
    if (owner === undefined) return own.led(topic, partition, leaderEpoch)
    const topicId = this.#options.image().topics.byName(topic)?.topicId
    const leadership = topicId && { topic, topicId, partition, leaderEpoch }
    if (!leadership || !this.#isInImage(leadership)) return undefined
    return new StandIn(++this.#lastId, leadership, owner, arenas[thread]!, this.#watched)
  }

  leads(replica: LedReplica, leaderEpoch: LeaderEpoch): boolean {
    if (!(replica instanceof StandIn)) return this.#options.own.leads(replica, leaderEpoch)
    return replica.leaderEpoch === leaderEpoch && !replica.hasEnded && this.#isInImage(replica.leadership)
  }

  listOffset(request: ListOffsetRequest): Promise<ListOffsetOutcome> {
    return this.#options.service.listOffset(request).catch(whenThreadEnded)
  }

  append(request: AppendRequest): Promise<AppendOutcome> {
    return this.#options.service.append(request).catch(whenThreadEnded)
  }

  endOffsetForEpoch(
    ...question: Parameters<LedReplicas['endOffsetForEpoch']>
  ): ReturnType<LedReplicas['endOffsetForEpoch']> {
    return this.#options.service.endOffsetForEpoch(...question).catch(whenThreadEnded)
  }

  readonly onLeadersChanged = (ids: readonly number[]): void => {
    for (const id of ids) this.#watched.get(id)?.wake()
  }

  #isInImage({ topicId, partition, leaderEpoch }: Leadership): boolean {
    const known = this.#options.image().topics.byId(topicId)?.partitions[partition]
    return known?.leader === this.#options.localId && known.leaderEpoch === leaderEpoch
  }
}

function whenThreadEnded(): ReplicaRefused {
  return notLeader
}

class RefusedRead extends Error {
  readonly refusal: ReplicaRefused

  constructor(refusal: ReplicaRefused) {
    super(refusal.message ?? refusal.reason)
    this.refusal = refusal
  }
}

/** A leading replica of another thread, and its log. It does not tell the two read limits apart when it wakes. */
class StandIn implements LedReplica {
  readonly topic: string
  readonly partition: number
  readonly leaderEpoch: LeaderEpoch
  readonly leadership: Leadership
  readonly log: LedReplica['log'] = this
  readonly #id: number
  readonly #owner: Remote<LeaderCalls>
  readonly #arena: SharedArrayBuffer
  readonly #watched: Map<number, StandIn>
  readonly #cells = new BigInt64Array(new SharedArrayBuffer(8 * Object.keys(cell).length))
  /** A watcher is here once for each of its limits. */
  readonly #watchers: PartitionWatcher[] = []

  constructor(
    id: number,
    leadership: Leadership,
    owner: Remote<LeaderCalls>,
    arena: SharedArrayBuffer,
    watched: Map<number, StandIn>,
  ) {
    this.topic = leadership.topic
    this.partition = leadership.partition
    this.leaderEpoch = leadership.leaderEpoch
    this.leadership = leadership
    this.#id = id
    this.#owner = owner
    this.#arena = arena
    this.#watched = watched
  }

  get hasEnded(): boolean {
    return this.#load(cell.hasEnded) === 1
  }

  get highWatermark(): Offset {
    return this.#load(cell.highWatermark)
  }

  get logStartOffset(): Offset {
    return this.#load(cell.logStartOffset)
  }

  /** As of the last change of another offset. */
  get logEndOffset(): Offset {
    return this.#load(cell.logEndOffset)
  }

  endOffsetFor(limit: 'committed' | 'stable'): Offset {
    return this.#load(limit === 'committed' ? cell.highWatermark : cell.lastStableOffset)
  }

  refresh(): Promise<boolean> {
    return this.#owner.call('storeOffsets', this.leadership, this.#cells).then(
      () => !this.hasEnded,
      () => false,
    )
  }

  watch(_limit: unknown, watcher: PartitionWatcher): void {
    if (this.#watchers.push(watcher) > 1) return
    this.#watched.set(this.#id, this)
    this.#owner.tell('watchLeader', this.#id, this.leadership, this.#cells)
  }

  unwatch(_limit: unknown, watcher: PartitionWatcher): void {
    const index = this.#watchers.indexOf(watcher)
    if (index < 0) return
    this.#watchers.splice(index, 1)
    if (this.#watchers.length > 0) return
    this.#watched.delete(this.#id)
    this.#owner.tell('unwatchLeader', this.#id)
  }

  wake(): void {
    for (const watcher of this.#watchers) watcher.onChanged()
  }

  async read(options: ReadOptions): Promise<ReadResult | OffsetOutOfRange> {
    const sent = await this.#owner.call('readLeader', this.leadership, options).catch(whenThreadEnded)
    if ('ok' in sent) throw new RefusedRead(sent)
    if ('outOfRange' in sent) return sent
    const { records, ...read } = sent
    if (typeof records !== 'number') {
      return { ...read, chunks: read.sizeBytes === 0 ? [] : [asBuffer(records)], release: () => undefined }
    }
    let isReleased = false
    const release = (): void => {
      if (!isReleased) this.#owner.tell('releaseRead', records)
      isReleased = true
    }
    return { ...read, chunks: [Buffer.from(this.#arena, records, read.sizeBytes)], release }
  }

  refusalOf(error: unknown): ReplicaRefused {
    return error instanceof RefusedRead ? error.refusal : { ok: false, reason: 'unknown-server-error' }
  }

  #load(position: number): number {
    return Number(Atomics.load(this.#cells, position))
  }
}

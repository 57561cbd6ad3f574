import { copyChunks, type LeaderEpoch, type SharedArena, type Uuid } from '../../../foundation/base/index.ts'
import type { Timers } from '../../../foundation/platform/index.ts'
import type { OffsetOutOfRange, ReadOptions, ReadResult } from '../../../storage/log/index.ts'
import type { Partition } from '../partition.ts'
import type { ReplicaManager } from '../replica-manager.ts'
import type { ReplicaRefused } from '../service.ts'

/** One leader epoch of one partition. */
export interface Leadership {
  readonly topic: string
  readonly topicId: Uuid
  readonly partition: number
  readonly leaderEpoch: LeaderEpoch
}

/**
 * Positions in the shared memory of a stand-in. The partition's thread writes it in the turn of each change. So a record
 * that was acknowledged on one connection is visible on all others, which a message could not promise.
 */
export const cell = { highWatermark: 0, lastStableOffset: 1, logStartOffset: 2, logEndOffset: 3, hasEnded: 4 } as const

interface SentRecords extends Pick<ReadResult, 'sizeBytes' | 'abortedTransactions'> {
  /** A position in the sender's arena, or the bytes. */
  readonly records: number | Uint8Array
}

/** The calls with which the first thread follows the leading replicas of another. */
export interface LeaderCalls {
  storeOffsets(leadership: Leadership, cells: BigInt64Array): void
  /** Keeps `cells` current, and reports changes with `onLeadersChanged`. The caller chooses `id`. */
  watchLeader(id: number, leadership: Leadership, cells: BigInt64Array): void
  unwatchLeader(id: number): void
  readLeader(leadership: Leadership, options: ReadOptions): Promise<SentRecords | OffsetOutOfRange | ReplicaRefused>
  /** Frees the records of a read that were in the arena. */
  releaseRead(position: number): void
}

export interface LeaderEvents {
  /** At most one call in a turn, with the ids of `watchLeader`. */
  onLeadersChanged(ids: readonly number[]): void
}

export const notLeader: ReplicaRefused = { ok: false, reason: 'not-leader-or-follower' }

export function leaderCalls(
  replicas: ReplicaManager,
  arena: SharedArena,
  timers: Timers,
  events: LeaderEvents,
): LeaderCalls {
  const watches = new Map<number, { store(): void; end(): void }>()
  const changed = new Set<number>()
  const find = ({ topic, topicId, partition, leaderEpoch }: Leadership): Partition | undefined => {
    const replica = replicas.led(topic, partition, leaderEpoch)
    return replica?.log.topicId === topicId ? replica : undefined
  }
  const report = (): void => {
    // A partition wakes its watchers in the middle of a change.
    for (const id of changed) watches.get(id)?.store()
    events.onLeadersChanged([...changed])
    changed.clear()
  }
  return {
    storeOffsets: (leadership, cells) => store(find(leadership), cells),
    watchLeader(id, leadership, cells) {
      const replica = find(leadership)
      const watch = {
        store: () => store(find(leadership) === replica ? replica : undefined, cells),
        onLogStartMoved: () => watch.store(),
        onChanged() {
          watch.store()
          if (changed.size === 0) timers.defer(report)
          changed.add(id)
        },
        end() {
          for (const limit of limits) replica?.unwatch(limit, watch)
        },
      }
      for (const limit of limits) replica?.watch(limit, watch)
      watches.set(id, watch)
      watch.onChanged()
    },
    unwatchLeader(id) {
      watches.get(id)!.end()
      watches.delete(id)
    },
    async readLeader(leadership, options) {
      const replica = find(leadership)
      if (replica === undefined) return notLeader
      try {
        const read = await replica.log.read(options)
        return 'outOfRange' in read ? read : sentRecords(read, arena)
      } catch (error) {
        return replica.refusalOf(error)
      }
    },
    releaseRead: (position) => void arena.giveBack(Buffer.from(arena.memory, position, 1)),
  }
}

const limits = ['committed', 'stable'] as const

function store(replica: Partition | undefined, cells: BigInt64Array): void {
  if (replica === undefined) {
    Atomics.store(cells, cell.hasEnded, 1n)
    return
  }
  // From the highest down, so that a reader never finds them in the wrong order.
  Atomics.store(cells, cell.logEndOffset, BigInt(replica.log.logEndOffset))
  Atomics.store(cells, cell.highWatermark, BigInt(replica.highWatermark))
  Atomics.store(cells, cell.lastStableOffset, BigInt(replica.lastStableOffset))
  Atomics.store(cells, cell.logStartOffset, BigInt(replica.log.logStartOffset))
}

/** Copies the records, and releases `read`. */
function sentRecords(read: ReadResult, arena: SharedArena): SentRecords {
  const { sizeBytes, abortedTransactions } = read
  const piece = sizeBytes === 0 ? undefined : arena.take(sizeBytes)
  const target = piece ?? Buffer.allocUnsafeSlow(sizeBytes)
  copyChunks(read.chunks, target, 0)
  read.release()
  return { records: piece?.byteOffset ?? target, sizeBytes, ...(abortedTransactions && { abortedTransactions }) }
}

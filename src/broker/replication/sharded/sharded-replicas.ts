import type { LeaderEpoch, Remote } from '../../../foundation/base/index.ts'
import type { Time } from '../../../foundation/platform/index.ts'
import type { FetchPart } from '../reads/fetch-part.ts'
import { longPoll } from '../reads/long-poll.ts'
import type { ReplicaManager } from '../replica-manager.ts'
import type {
  ActiveProducersOutcome,
  AppendAllRequest,
  AppendOutcome,
  AppendRequest,
  DeleteRecordsOutcome,
  DeleteRecordsRequest,
  EndOffsetOutcome,
  FetchPartition,
  FetchRequest,
  FetchResult,
  ListOffsetOutcome,
  ListOffsetRequest,
  MarkerRequest,
  PartitionRef,
  PushStream,
  ReplicaService,
  TierOutcome,
  TopicBatches,
} from '../service.ts'
import type { PartitionThreads } from './partition-threads.ts'
import { RemoteWatches } from './remote-watches.ts'
import type { ReplicaCalls } from './replica-calls.ts'
import { addBatch, cloneable, receivedOutcomes, type SentAppends } from './sent-appends.ts'
import { receivedRead, type SentFetch, sentFetch } from './sent-fetch.ts'
import { relayedPush } from './sent-push.ts'
import { joinParts, type PlacedPart } from './sharded-fetch.ts'
import { pay } from './thread-account.ts'

interface ShardedReplicasOptions {
  /** The index of this thread. */
  readonly index: number
  readonly threads: PartitionThreads
  readonly own: ReplicaManager
  /** By thread; undefined for this one. */
  readonly others: readonly (Remote<ReplicaCalls> | undefined)[]
  /** By thread. */
  readonly arenas: readonly SharedArrayBuffer[]
  readonly time: Time
}

/** The replicas of all threads, as one thread sees them. Unlike other services, it rejects when a thread has ended. */
export class ShardedReplicas implements ReplicaService {
  readonly #options: ShardedReplicasOptions
  readonly #own: ReplicaManager
  /** By thread; undefined for this one. */
  readonly #watches: readonly (RemoteWatches | undefined)[]
  #lastFetchId = 0

  constructor(options: ShardedReplicasOptions) {
    this.#options = options
    this.#own = options.own
    this.#watches = options.others.map((other) => other && new RemoteWatches(other))
  }

  appendAll(request: AppendAllRequest): Promise<readonly AppendOutcome[]> {
    const { index: here, threads, others, arenas } = this.#options
    const { topics, account, ...settings } = request
    /** For each batch. */
    const threadOfBatch: number[] = []
    const own: TopicBatches[] = []
    const sent: (SentAppends | undefined)[] = others.map(() => undefined)
    for (const { topic, batches } of topics) {
      const ownBatches: TopicBatches['batches'][number][] = []
      for (const batch of batches) {
        const thread = threads.threadOf(topic, batch.index)
        threadOfBatch.push(thread)
        if (thread === here) ownBatches.push(batch)
        else {
          sent[thread] ??= { settings, topics: [], others: [] }
          addBatch(sent[thread], topic, batch, arenas[here]!)
        }
      }
      if (ownBatches.length > 0) own.push({ topic, batches: ownBatches })
    }
    if (sent.every((part) => part === undefined)) return this.#own.appendAll(request)
    const parts = sent.map((part, thread): Promise<readonly AppendOutcome[]> | undefined => {
      if (part !== undefined)
        return others[thread]!.call('appendAll', part).then((charged) => receivedOutcomes(pay(charged, account)))
      return thread === here && own.length > 0 ? this.#own.appendAll({ ...request, topics: own }) : undefined
    })
    // The request's memory is free only when every thread is done with it.
    return Promise.allSettled(parts).then((results) => {
      const next = results.map(() => 0)
      return threadOfBatch.map((thread) => {
        const result = results[thread]!
        if (result.status === 'rejected') throw result.reason
        return result.value![next[thread]!++]!
      })
    })
  }

  fetch(request: FetchRequest): Promise<FetchResult> {
    const { time } = this.#options
    const reports = request.changes === undefined ? [] : this.#watches.flatMap((each) => each?.pendingReport ?? [])
    if (reports.length === 0) return longPoll(request, this.#openPart, time)
    return Promise.all(reports).then(() => longPoll(request, this.#openPart, time))
  }

  readonly #openPart = (request: FetchRequest): FetchPart => {
    const { index: here, threads, others } = this.#options
    const indexes = others.map((): number[] => [])
    for (const [i, { topic, partition }] of request.partitions.entries()) {
      indexes[threads.threadOf(topic, partition)]!.push(i)
    }
    if (indexes[here]!.length === request.partitions.length) return this.#own.openFetchPart(request)
    const parts = indexes.flatMap((ofThread, thread): PlacedPart[] => {
      if (ofThread.length === 0) return []
      const partitions = ofThread.map((i) => request.partitions[i]!)
      const part =
        thread === here
          ? this.#own.openFetchPart({ ...request, partitions })
          : this.#openPartOn(thread, request, partitions)
      return [{ part, indexes: ofThread }]
    })
    return joinParts(request, parts)
  }

  #openPartOn(thread: number, request: FetchRequest, partitions: readonly FetchPartition[]): FetchPart {
    const other = this.#options.others[thread]!
    const arena = this.#options.arenas[thread]!
    const id = ++this.#lastFetchId
    let unsent: SentFetch | undefined = sentFetch(request, partitions, this.#watches[thread]!)
    let isClosed = false
    return {
      read(limitBytes) {
        const read = other.call('readFetch', id, limitBytes, unsent)
        unsent = undefined
        return read.then((charged) => receivedRead(pay(charged, request.account), arena))
      },
      // The next read reports a failure.
      wait: (missingBytes, maxWaitMs, onEnd) =>
        void other.call('waitFetch', id, missingBytes, maxWaitMs).then(onEnd, onEnd),
      close() {
        if (unsent === undefined && !isClosed) other.tell('closeFetch', id)
        isClosed = true
      },
    }
  }

  openPush(thread: number): PushStream {
    const other = this.#options.others[thread]
    if (other === undefined) return this.#own.openPush()
    return relayedPush(other, ++this.#lastFetchId, this.#options.arenas[thread]!)
  }

  append(request: AppendRequest): Promise<AppendOutcome> {
    const other = this.#otherFor(request)
    return other?.call('append', { ...request, records: cloneable(request.records) }) ?? this.#own.append(request)
  }

  appendMarker(request: MarkerRequest): Promise<AppendOutcome> {
    return this.#otherFor(request)?.call('appendMarker', request) ?? this.#own.appendMarker(request)
  }

  listOffset(request: ListOffsetRequest): Promise<ListOffsetOutcome> {
    return this.#otherFor(request)?.call('listOffset', request) ?? this.#own.listOffset(request)
  }

  deleteRecords(request: DeleteRecordsRequest): Promise<DeleteRecordsOutcome> {
    return this.#otherFor(request)?.call('deleteRecords', request) ?? this.#own.deleteRecords(request)
  }

  endOffsetForEpoch(ref: PartitionRef, current: LeaderEpoch | -1, epoch: LeaderEpoch): Promise<EndOffsetOutcome> {
    const other = this.#otherFor(ref)
    return other?.call('endOffsetForEpoch', ref, current, epoch) ?? this.#own.endOffsetForEpoch(ref, current, epoch)
  }

  activeProducers(ref: PartitionRef): Promise<ActiveProducersOutcome> {
    return this.#otherFor(ref)?.call('activeProducers', ref) ?? this.#own.activeProducers(ref)
  }

  tier(ref: PartitionRef): Promise<TierOutcome> {
    return this.#otherFor(ref)?.call('tier', ref) ?? this.#own.tier(ref)
  }

  /** Undefined for a partition of this thread. */
  #otherFor({ topic, partition }: PartitionRef): Remote<ReplicaCalls> | undefined {
    return this.#options.others[this.#options.threads.threadOf(topic, partition)]
  }
}

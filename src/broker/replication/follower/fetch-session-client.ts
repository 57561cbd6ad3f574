import type { LeaderEpoch, Offset, Uuid } from '../../../foundation/base/index.ts'
import { ErrorCode } from '../../../foundation/protocol/index.ts'
import { PartitionMap } from '../partition-map.ts'
import { maxFetchEpoch } from '../reads/fetch-session.ts'

/** A partition as a follower asks for it, with the field names of the request. */
export interface PartitionFetch {
  readonly topicId: Uuid
  readonly partition: number
  readonly currentLeaderEpoch: LeaderEpoch
  readonly fetchOffset: Offset
  /** Epoch of the record before `fetchOffset`; -1 in an empty log. */
  readonly lastFetchedEpoch: LeaderEpoch | -1
  readonly logStartOffset: Offset
  readonly partitionMaxBytes: number
}

/** Contents of a fetch request. In a session it holds only the changes since the previous one. */
export interface SessionRequest {
  readonly sessionId: number
  readonly sessionEpoch: number
  readonly partitions: readonly PartitionFetch[]
  readonly forgotten: readonly { readonly topicId: Uuid; readonly partition: number }[]
}

/**
 * A follower's end of one fetch session with a leader (KIP-227). Unchanged partitions are not sent again, so idle ones
 * cost nothing. One request runs at a time, and `onAnswer` or `reset` follows each.
 */
export class FetchSessionClient {
  #sessionId = 0
  #epoch = 0
  /** The leader's session state after the last request, and the number of the last request that wanted each partition. */
  readonly #known = new PartitionMap<{ fetch: PartitionFetch; wantedIn: number }>()
  #requestCount = 0

  /** The request that fetches all of `wanted`, each partition once. */
  next(wanted: readonly PartitionFetch[]): SessionRequest {
    const wantedIn = ++this.#requestCount
    if (this.#epoch === 0) this.#known.clear()
    const partitions: PartitionFetch[] = []
    for (const fetch of wanted) {
      const known = this.#known.get(fetch.topicId, fetch.partition)
      if (!isSame(fetch, known?.fetch)) {
        partitions.push(fetch)
        if (known === undefined) this.#known.set(fetch.topicId, fetch.partition, { fetch, wantedIn })
        else known.fetch = fetch
      }
      if (known !== undefined) known.wantedIn = wantedIn
    }
    const unwanted =
      this.#known.size > wanted.length ? this.#known.values().filter((each) => each.wantedIn !== wantedIn) : []
    const forgotten = unwanted.map(({ fetch: { topicId, partition } }) => ({ topicId, partition }))
    for (const { topicId, partition } of forgotten) this.#known.delete(topicId, partition)
    return { sessionId: this.#sessionId, sessionEpoch: this.#epoch, partitions, forgotten }
  }

  /** False: the session is lost, and the next request is a full one. */
  onAnswer(errorCode: number, sessionId: number): boolean {
    if (errorCode !== ErrorCode.NONE) {
      this.reset()
      return false
    }
    // A leader without room for a session gives none: every request is then a full one.
    if (sessionId === 0) {
      this.reset()
      return true
    }
    this.#sessionId = sessionId
    this.#epoch = this.#epoch === maxFetchEpoch ? 1 : this.#epoch + 1
    return true
  }

  /** Starts over, because the leader's session state is unknown. */
  reset(): void {
    this.#epoch = 0
  }
}

function isSame(a: PartitionFetch, b: PartitionFetch | undefined): boolean {
  return (
    b !== undefined &&
    a.fetchOffset === b.fetchOffset &&
    a.currentLeaderEpoch === b.currentLeaderEpoch &&
    a.lastFetchedEpoch === b.lastFetchedEpoch &&
    a.logStartOffset === b.logStartOffset &&
    a.partitionMaxBytes === b.partitionMaxBytes
  )
}

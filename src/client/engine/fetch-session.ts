/** The client's side of a fetch session (KIP-227). The broker remembers the partitions, so a request names only changes. */
import { type Offset, partitionName, type TopicPartition, type Uuid } from '../../foundation/base/index.ts'
import { ErrorCode } from '../../foundation/protocol/index.ts'

export interface RawPosition extends TopicPartition {
  /** Its `partitionName`, from a caller that keeps it. */
  readonly name?: string
  /** With an id, a topic that was recreated under its name is unknown. */
  readonly topicId?: Uuid | undefined
  readonly fetchOffset: Offset
  /** The leader epoch of the batch before `fetchOffset`. The leader then reports a divergence. */
  readonly lastFetchedEpoch?: number
  /** A broker with another epoch refuses the fetch. */
  readonly currentLeaderEpoch?: number
}

/** One request in a session. */
interface SessionStep {
  readonly sessionId: number
  /** 0 for a request that names all partitions. */
  readonly sessionEpoch: number
  readonly changed: readonly RawPosition[]
  readonly forgotten: readonly RawPosition[]
}

const maxEpoch = 2 ** 31 - 1
/** The broker has dropped the session, or disagrees about it. The next request opens a new one. */
const lostCodes: readonly number[] = [
  ErrorCode.FETCH_SESSION_ID_NOT_FOUND,
  ErrorCode.INVALID_FETCH_SESSION_EPOCH,
  ErrorCode.FETCH_SESSION_TOPIC_ID_ERROR,
]

/** Pure. Each `next` must be followed by `onResponse`, or the request after it names all partitions again. */
export class FetchSession {
  #id = 0
  #epoch = 0
  /** The broker's copy, by `partitionName`. */
  readonly #known = new Map<string, RawPosition>()
  #knownShape = ''
  /** Partitions whose last response was an error. They are named again, so that the broker answers for them. */
  readonly #failed = new Set<string>()

  /** `positions` names each partition once. `shape` stands for what holds for all partitions: the request's version, and their size limit. */
  next(positions: readonly RawPosition[], shape: string): SessionStep {
    const known = this.#known
    let isFull = this.#epoch === 0 || shape !== this.#knownShape
    const changed: RawPosition[] = []
    for (const position of positions) {
      const name = nameOf(position)
      const before = known.get(name)
      if (before !== undefined && before.topicId !== position.topicId) isFull = true
      if (before === undefined || !isSame(before, position) || this.#failed.has(name)) changed.push(position)
      // An unchanged position is replaced too, because the old object may keep a caller's unread batches alive.
      known.set(name, position)
    }
    // `known` now has every position, so any further entry is a partition that is no longer fetched.
    const forgotten = known.size > positions.length ? this.#forgetAllBut(positions) : []
    const sessionEpoch = isFull ? 0 : this.#epoch
    this.#knownShape = shape
    // `clear` allocates a new table even for an empty set.
    if (this.#failed.size > 0) this.#failed.clear()
    this.#epoch = 0
    if (isFull) return { sessionId: this.#id, sessionEpoch, changed: positions, forgotten: [] }
    return { sessionId: this.#id, sessionEpoch, changed, forgotten }
  }

  #forgetAllBut(positions: readonly RawPosition[]): RawPosition[] {
    const kept = new Set(positions.map(nameOf))
    const forgotten = [...this.#known.values()].filter((each) => !kept.has(nameOf(each)))
    for (const each of forgotten) this.#known.delete(nameOf(each))
    return forgotten
  }

  /** Returns false if the session is lost, so that the request should be repeated. A broker may also grant none. */
  onResponse(
    { sessionEpoch }: SessionStep,
    { errorCode, sessionId }: { errorCode: number; sessionId: number },
  ): boolean {
    if (errorCode !== ErrorCode.NONE) return sessionEpoch === 0 || !lostCodes.includes(errorCode)
    this.#id = sessionId
    if (sessionId !== 0) this.#epoch = sessionEpoch === maxEpoch ? 1 : sessionEpoch + 1
    return true
  }

  onPartitionError(name: string): void {
    this.#failed.add(name)
  }
}

function nameOf(position: RawPosition): string {
  return position.name ?? partitionName(position)
}

function isSame(left: RawPosition, right: RawPosition): boolean {
  return (
    left.fetchOffset === right.fetchOffset &&
    left.lastFetchedEpoch === right.lastFetchedEpoch &&
    left.currentLeaderEpoch === right.currentLeaderEpoch
  )
}

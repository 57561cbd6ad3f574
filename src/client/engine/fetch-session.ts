/** The client's side of a fetch session (KIP-227). The broker remembers the partitions, so a request names only changes. */
import { type Offset, partitionName, type TopicPartition, type Uuid } from '../../foundation/base/index.ts'
import { ErrorCode } from '../../foundation/protocol/index.ts'

export interface RawPosition extends TopicPartition {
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
  #known: ReadonlyMap<string, RawPosition> = new Map()
  #knownShape = ''
  /** Partitions whose last answer was an error. They are named again, so that the broker answers for them. */
  readonly #failed = new Set<string>()

  /** `shape` stands for what holds for all partitions: the request's version, and their size limit. */
  next(positions: readonly RawPosition[], shape: string): SessionStep {
    const before = this.#known
    const now = new Map<string, RawPosition>()
    const changed: RawPosition[] = []
    let isFull = this.#epoch === 0 || shape !== this.#knownShape
    for (const position of positions) {
      const name = partitionName(position)
      const known = before.get(name)
      now.set(name, position)
      if (known !== undefined && known.topicId !== position.topicId) isFull = true
      if (known === undefined || !isSame(known, position) || this.#failed.has(name)) changed.push(position)
    }
    const step = { sessionId: this.#id, sessionEpoch: isFull ? 0 : this.#epoch }
    this.#known = now
    this.#knownShape = shape
    this.#failed.clear()
    this.#epoch = 0
    if (isFull) return { ...step, changed: positions, forgotten: [] }
    return { ...step, changed, forgotten: [...before].flatMap(([name, each]) => (now.has(name) ? [] : each)) }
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

function isSame(left: RawPosition, right: RawPosition): boolean {
  return (
    left.fetchOffset === right.fetchOffset &&
    left.lastFetchedEpoch === right.lastFetchedEpoch &&
    left.currentLeaderEpoch === right.currentLeaderEpoch
  )
}

/**
 * Runs the controller's decisions one after the other, and holds each response until the records that it rests on are stored.
 *
 * Storing a decision takes a round of the quorum. Waiting for that before the next decision would allow only one decision for
 * each round. So the loop decides on the *head* image: all stored metadata, plus its own decisions that are not stored yet.
 *
 * Say that two clients create the topic "orders" at the same time. The first decision is replayed on the head at once, so the
 * second finds the topic and gets "already exists". But the second response must wait too, though it changes nothing. If this
 * node loses its leadership before the first decision is stored, the topic may never exist. So every response waits for the
 * highest entry that was decided up to its own turn. A loss of leadership discards the head, and fails all waiting requests.
 *
 * A controller that has been replaced may not know that yet. Asked to delete an ACL that its successor has created, it would
 * find nothing to delete, and report success. So a decision that `needsProof` and has no records gets a NoOp record, which only
 * the current controller can store.
 *
 * A decision that throws has a bug. Only its own request is rejected, and nothing of it reaches the head.
 */
import { assert } from '../../../foundation/base/index.ts'
import {
  historyRecords,
  laggingLeaderRecords,
  MetadataDeltaBuilder,
  type MetadataImage,
  type MetadataRecord,
} from '../../metadata/index.ts'
import { type Decision, maxRecordsPerEntry } from '../decision.ts'
import { decidedLeaderChanges, type LeaderChangeLog, type LeaderChanges } from './leader-changes.ts'
import type { ControllerMetrics } from './metrics.ts'
import type { RecordSink } from './record-sink.ts'

/** Outcome of a request. */
export type ControllerResponse<Response> =
  /** The response is true in every image that holds entry `index`. Only another node tells its `release`: 0 up to 0.14. */
  | { readonly ok: true; readonly response: Response; readonly index: number; readonly release?: number }
  /**
   * This node isn't the active controller. `mayBeStored`: it was when it decided, and the next one may keep the
   * records.
   */
  | { readonly ok: false; readonly reason: 'not-controller'; readonly mayBeStored: boolean }
  /** The queue is full. Nothing was decided. */
  | { readonly ok: false; readonly reason: 'overloaded'; readonly mayBeStored: false }

/** A decision on the head image, which includes all earlier ones. Its first record goes into entry `nextIndex`. */
export type Decide<Response> = (head: MetadataImage, nextIndex: number) => Decision<Response>

export interface ControllerLoopOptions {
  readonly sink: RecordSink
  readonly metrics?: ControllerMetrics | undefined
  readonly leaderChanges: LeaderChangeLog
  /** Requests that may wait to be decided. */
  readonly maxQueuedRequests: number
  /** While this many records are decided and not stored, requests wait. One decision always fits. */
  readonly maxUnstoredRecords: number
}

const maxUnsharedRecords = 20_000

/** Inactive until `activate`, and again after `deactivate` or an append that is refused with 'not-controller'. */
export class ControllerLoop {
  readonly #sink: RecordSink
  readonly #metrics: ControllerMetrics | undefined
  readonly #leaderChanges: LeaderChangeLog
  readonly #maxQueuedRequests: number
  readonly #maxUnstoredRecords: number
  #head: MetadataImage | undefined
  /** Last entry that is known to be stored. */
  #storedIndex = 0
  #unstoredRecords = 0
  /** Records that the head has replayed since it last shared its memory with the stored image. */
  #unsharedRecords = 0
  readonly #queue: QueuedRequest[] = []
  /** Entries that the full sink refused. Their indexes are taken, so no new decision is made until they are sent. */
  #unsent: (readonly MetadataRecord[])[] = []
  /** Decided, in the order of their indexes. */
  #waiting: WaitingResponse[] = []

  constructor(options: ControllerLoopOptions) {
    this.#sink = options.sink
    this.#metrics = options.metrics
    this.#leaderChanges = options.leaderChanges
    this.#maxQueuedRequests = options.maxQueuedRequests
    this.#maxUnstoredRecords = options.maxUnstoredRecords
  }

  /** Undefined while inactive. Includes uncommitted records: use it for decisions, and never publish it. */
  get head(): MetadataImage | undefined {
    return this.#head
  }

  /** Call when this node becomes the controller. `image` must hold all earlier entries. */
  activate(image: MetadataImage): void {
    assert(this.#head === undefined, 'a loop is activated once in a controller epoch')
    this.#head = image
    this.#storedIndex = image.index
  }

  /** This node is no longer the controller, or stops. */
  deactivate(): void {
    if (this.#head === undefined) return
    this.#head = undefined
    this.#unstoredRecords = 0
    this.#unsent = []
    const waiting = this.#waiting
    const queue = this.#queue.splice(0)
    this.#waiting = []
    for (const response of waiting) response.fail()
    for (const request of queue) request.fail()
  }

  /** Decides at once, or queues the request while too many records are unstored. */
  submit<Response>(decide: Decide<Response>, { needsProof = false } = {}): Promise<ControllerResponse<Response>> {
    const response = Promise.withResolvers<ControllerResponse<Response>>()
    if (this.#head === undefined) {
      response.resolve(notController(false))
    } else if (this.#queue.length >= this.#maxQueuedRequests) {
      response.resolve({ ok: false, reason: 'overloaded', mayBeStored: false })
    } else {
      const run = () => this.#run(decide, needsProof, response)
      this.#queue.push({ run: this.#metrics?.timed(run) ?? run, fail: () => response.resolve(notController(false)) })
      this.#drain()
    }
    return response.promise
  }

  /** Every entry up to `index`, inclusive, is stored for good, and this node's image has it. */
  onStored(index: number): void {
    if (index <= this.#storedIndex) return
    this.#storedIndex = index
    const end = this.#waiting.findIndex((response) => response.index > index)
    for (const response of this.#waiting.splice(0, end === -1 ? this.#waiting.length : end)) {
      this.#unstoredRecords -= response.recordCount
      response.succeed()
    }
    this.#drain()
  }

  /**
   * Rebuilds the head on the stored image, so that the two share their memory. Otherwise all that this controller has
   * created would be in the heap twice. With unstored records, which must be replayed again, it does so only now and then.
   */
  rebaseOn(stored: MetadataImage): void {
    const head = this.#head
    if (head === undefined || stored.term !== head.term || stored.index !== this.#storedIndex) return
    if (this.#unsharedRecords <= (this.#unstoredRecords === 0 ? 0 : this.#unstoredRecords + maxUnsharedRecords)) return
    const unstored = this.#waiting.flatMap(({ index, entries }) =>
      entries.slice(Math.max(0, entries.length - (index - stored.index))),
    )
    const builder = new MetadataDeltaBuilder(stored)
    for (const records of unstored) for (const record of records) builder.replay(record)
    this.#head = builder.finish(head.index, head.term).image
    this.#unsharedRecords = this.#unstoredRecords
  }

  #drain(): void {
    while (this.#sendUnsent() && this.#unstoredRecords < this.#maxUnstoredRecords) {
      const request = this.#queue.shift()
      if (request === undefined) return
      request.run()
    }
  }

  /** True when nothing is left to be appended. */
  #sendUnsent(): boolean {
    for (let records = this.#unsent[0]; records !== undefined; records = this.#unsent[0]) {
      const outcome = this.#sink.append(records)
      if (outcome === 'not-controller') this.deactivate()
      if (outcome !== 'appended') return false
      this.#unsent.shift()
    }
    return true
  }

  #run<Response>(
    decide: Decide<Response>,
    needsProof: boolean,
    result: PromiseWithResolvers<ControllerResponse<Response>>,
  ): void {
    assert(this.#head !== undefined, 'an inactive loop has no queue')
    let step: Step<Response>
    try {
      step = plan(this.#head, this.#sink.nextIndex(), decide, needsProof)
    } catch (error) {
      result.reject(error)
      return
    }
    const { response, entries, head, isChange, leaderChanges } = step
    this.#unsent = entries.slice()
    if (!this.#sendUnsent() && this.head === undefined) {
      if (entries.length > 1) this.#leaderChanges.onAbandoned(leaderChanges)
      result.resolve(notController(entries.length > 1))
      return
    }
    this.#head = head
    const recordCount = entries.reduce((count, records) => count + records.length, 0)
    const { index } = head
    this.#unsharedRecords += recordCount
    if (index <= this.#storedIndex) {
      result.resolve({ ok: true, response, index })
      return
    }
    this.#unstoredRecords += recordCount
    this.#waiting.push({
      index,
      entries,
      recordCount,
      succeed: () => {
        this.#leaderChanges.onStored(leaderChanges)
        result.resolve({ ok: true, response, index })
      },
      fail: () => {
        this.#leaderChanges.onAbandoned(leaderChanges)
        result.resolve(notController(isChange))
      },
    })
  }
}

interface QueuedRequest {
  run(): void
  fail(): void
}

interface WaitingResponse {
  readonly index: number
  /** Its entries, the last of which has `index`. */
  readonly entries: Step<unknown>['entries']
  /** 0 for a read-only request. */
  readonly recordCount: number
  succeed(): void
  fail(): void
}

interface Step<Response> {
  readonly response: Response
  readonly entries: readonly (readonly MetadataRecord[])[]
  /** False if the decision itself had no records. Its request may then be repeated. */
  readonly isChange: boolean
  readonly leaderChanges: LeaderChanges
  /** With the entries replayed. */
  readonly head: MetadataImage
}

/** Decides, and replays before anything is appended, so that a decision with a bug leaves no trace. */
function plan<Response>(
  head: MetadataImage,
  nextIndex: number,
  decide: Decide<Response>,
  needsProof: boolean,
): Step<Response> {
  const decision = decide(head, nextIndex)
  const { records: changes, response } = decision
  const isChange = changes.length > 0
  const records: readonly MetadataRecord[] = isChange || !needsProof ? changes : [{ type: 'NoOp' }]
  const entries = []
  let image = head
  for (let start = 0; start < records.length; start += maxRecordsPerEntry) {
    const decided = records.slice(start, start + maxRecordsPerEntry)
    // In each entry, since a broker may act on one without the next.
    const entry = [...historyRecords(image, decided), ...laggingLeaderRecords(image, decided), ...decided]
    const builder = new MetadataDeltaBuilder(image)
    for (const record of entry) builder.replay(record)
    image = builder.finish(nextIndex + entries.length, head.term).image
    entries.push(entry)
  }
  return { response, entries, isChange, leaderChanges: decidedLeaderChanges(head, decision), head: image }
}

function notController(mayBeStored: boolean): { ok: false; reason: 'not-controller'; mayBeStored: boolean } {
  return { ok: false, reason: 'not-controller', mayBeStored }
}

import { partitionName, type Uuid, unlessAborted } from '../../../foundation/base/index.ts'
import { nextTurn } from '../../../foundation/platform/index.ts'
import { apis, ErrorCode, type ShareFetchResponse, shareAcquireModes } from '../../../foundation/protocol/index.ts'
import { Alarm } from '../alarm.ts'
import type { Cluster } from '../cluster.ts'
import type { BrokerConnection } from '../connection.ts'
import { expectNoError, isPermissionFault, RequestRefusedError } from '../errors.ts'
import { Outage, type OutageOptions } from '../outage.ts'
import { acquiredRecordsOf } from './acquired-records.ts'
import type { Delivery } from './delivery.ts'
import type { FetchGrant, FetchSlots } from './fetch-slots.ts'
import { type Acknowledgements, PartitionLocks, type SharePartition } from './partition-locks.ts'

export interface ShareSessionOptions extends OutageOptions {
  readonly cluster: Cluster
  readonly brokerId: number
  readonly groupId: string
  readonly memberId: string
  readonly slots: FetchSlots
  readonly onDeliveries: (deliveries: readonly Delivery[]) => void
  /** Called with the partitions of each fetch that had no error. */
  readonly onFetched: (partitions: Iterable<SharePartition>) => void
  /** Called with each response of a broker that knows job outcomes. */
  readonly onJobsKnown: () => void
  /** Called after a failure that fresh metadata may cure. */
  readonly onStaleMetadata: () => void
}

type Due = ReadonlyMap<PartitionLocks, Acknowledgements>
/** The error code and message of each partition's acknowledgements, by `keyOf`. */
type Results = ReadonlyMap<string, readonly [number, string | null]>

const openingEpoch = 0
const closingEpoch = -1
const maxEpoch = 2 ** 31 - 1
const fetchMaxBytes = 4 * 1024 * 1024
/** A closed connection, and with it the loss of its locks, is noticed after this time at the latest. */
const maxSleepMs = 1000
/** A short job or a fetch under way frees its slot within this time, which spares a called session its decline. */
const slotWaitMs = 3
/** While its own jobs keep the group at its limit, a session fetches when one ends, or after this time. */
const limitRestMs = 100

/** With these errors a broker says that it holds no locks in the partition. */
const notLeaderCodes: ReadonlySet<number> = new Set([
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.FENCED_LEADER_EPOCH,
  ErrorCode.FENCED_STATE_EPOCH,
  ErrorCode.UNKNOWN_TOPIC_ID,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
])

/**
 * The share session with one broker. It has a connection of its own: heartbeats must not wait behind its fetches, and
 * the broker releases the session's records when that connection closes.
 */
export class ShareSession {
  canWatch = false
  /** Set once a watch has told of records. The broker calls no other worker until this session fetches or declines. */
  #declineAtMs = Number.POSITIVE_INFINITY
  readonly #options: ShareSessionOptions
  readonly #alarm: Alarm
  readonly #fetchOutage: Outage
  readonly #acknowledgeOutage: Outage
  /** The partitions to fetch. This map and the next three are keyed by `keyOf`. */
  #assigned: ReadonlyMap<string, SharePartition> = new Map()
  /** The partitions in the broker's copy of the session. */
  #registered: ReadonlyMap<string, SharePartition> = new Map()
  /** Those of the last fetch without an error. */
  #fetched: ReadonlyMap<string, SharePartition> = new Map()
  readonly #locks = new Map<string, PartitionLocks>()
  readonly #stopping = new AbortController()
  /** Each is reported once. */
  readonly #missingCodecs = new Set<string>()
  #connection: BrokerConnection | undefined
  #epoch = openingEpoch
  /** Replaced by the duration in each response that has one. */
  #lockDurationMs = 30_000
  #fetchAtMs = 0
  /** The end of a job also ends the rest until `#fetchAtMs`. */
  #restsAtLimit = false
  #acknowledgeAtMs = 0
  #state: 'running' | 'draining' | 'aborted' = 'running'

  constructor(options: ShareSessionOptions) {
    this.#options = options
    this.#alarm = new Alarm(options.cluster.platform.timers)
    this.#fetchOutage = new Outage(options)
    this.#acknowledgeOutage = new Outage(options)
  }

  /** Resolves after `drain`, once every outcome is sent, or after `abort`. Throws a failure that is not retried. */
  async run(): Promise<void> {
    try {
      while (this.#state === 'running' || (this.#state === 'draining' && this.#locks.size > 0)) await this.#step()
      await this.#close()
    } finally {
      this.#options.slots.leave(this)
      this.disconnect('The consumer has stopped')
    }
  }

  /** Records of the other partitions can still be acknowledged. */
  assign(partitions: readonly SharePartition[]): void {
    this.#assigned = new Map(partitions.map((each) => [keyOf(each.topicId, each.partition), each]))
    if (partitions.length === 0) this.#fetchOutage.clear()
    this.wake()
  }

  /** Starts no further fetch. */
  drain(): void {
    if (this.#state === 'running') this.#state = 'draining'
    this.#stopping.abort()
    this.wake()
  }

  abort(reason: unknown): void {
    this.drain()
    this.#state = 'aborted'
    this.disconnect(reason)
  }

  /** Gives up the connection with all its locks. The next fetch opens a new session. */
  disconnect(reason: unknown): void {
    this.#connection?.close()
    this.#connection = undefined
    this.#epoch = openingEpoch
    this.#registered = new Map()
    this.canWatch = false
    this.#declineAtMs = Number.POSITIVE_INFINITY
    for (const locks of this.#locks.values()) locks.loseAll(reason)
    this.#locks.clear()
    this.wake()
  }

  /** True if an outcome or a renewal is due, and can be sent. */
  get isBehind(): boolean {
    const nowMs = this.#nowMs
    return nowMs >= this.#acknowledgeAtMs && [...this.#locks.values()].some((locks) => locks.due(nowMs) !== undefined)
  }

  wake(): void {
    this.#alarm.wake()
  }

  get #nowMs(): number {
    return this.#options.cluster.platform.clock.monotonic()
  }

  /** Sends at most one acknowledgement and one fetch, so that neither starves the other. */
  async #step(): Promise<void> {
    const { slots, brokerId, cluster } = this.#options
    if (this.#connection?.isOpen === false) this.disconnect(`The connection to broker ${brokerId} was closed`)
    const due = this.#takeDue()
    if (this.#restsAtLimit && due.size > 0) this.#fetchAtMs = 0
    const joint = this.#reserveJointly(due)
    if (joint !== undefined) {
      await this.#fetch(joint, due)
      return await nextTurn(cluster.platform.timers)
    }
    await this.#acknowledge(due)
    const wantsRecords = this.#state === 'running' && this.#assigned.size > 0
    if (!wantsRecords) slots.leave(this)
    const mayFetch = wantsRecords && this.#nowMs >= this.#fetchAtMs
    if (mayFetch && this.#connection === undefined) return await this.#connect()
    // A start waits for a fetch of every partition, also of one that was assigned after the first job had come.
    const mayRest =
      this.#locks.size > 0 && !(slots.isStarting && [...this.#assigned.keys()].some((key) => !this.#fetched.has(key)))
    const grant = mayFetch ? slots.reserve(this, mayRest) : undefined
    if (grant !== undefined) await this.#fetch(grant)
    else if (mayFetch && this.#nowMs >= this.#declineAtMs) await this.#decline()
    else if (!wantsRecords && this.#locks.size === 0 && this.#connection !== undefined) await this.#close()
    else if (due.size === 0) await this.#alarm.sleep(this.#sleepMs())
    // Handlers that end in the same turn share one acknowledgement.
    await nextTurn(cluster.platform.timers)
  }

  /**
   * Reserves a fetch that also carries the acknowledgements, which saves a round trip. Such a fetch may wait for records,
   * so it is only for a session whose jobs are all done: nothing else can wait behind it.
   */
  #reserveJointly(due: Due): FetchGrant | undefined {
    const { slots } = this.#options
    if (due.size === 0 || this.#state !== 'running') return undefined
    if (this.#nowMs < this.#fetchAtMs) return undefined
    let doneCount = 0
    for (const [key, locks] of this.#locks) {
      const sent = due.get(locks)?.locks ?? []
      const isAllDone = sent.length === locks.size && sent.every(({ lock }) => lock.outcome === 'done')
      if (!isAllDone || !this.#assigned.has(key)) return undefined
      doneCount += sent.length
    }
    return slots.mayCarry(this, doneCount) ? slots.reserve(this, true, doneCount) : undefined
  }

  #sleepMs(): number {
    const nowMs = this.#nowMs
    let wakeAtMs = nowMs + maxSleepMs
    for (const atMs of [this.#fetchAtMs, this.#acknowledgeAtMs, this.#declineAtMs])
      if (atMs > nowMs) wakeAtMs = Math.min(wakeAtMs, atMs)
    for (const { nextDueMs } of this.#locks.values()) {
      wakeAtMs = Math.min(wakeAtMs, Math.max(nextDueMs, this.#acknowledgeAtMs))
    }
    return wakeAtMs - nowMs
  }

  /** Holds no slot and does not delay a stop, because a dead machine makes it take a whole timeout. */
  async #connect(): Promise<void> {
    const { cluster, brokerId, slots, onStaleMetadata } = this.#options
    slots.leave(this)
    const connecting = cluster.connectAlone(brokerId)
    try {
      this.#connection = await unlessAborted(connecting, this.#stopping.signal)
    } catch (error) {
      connecting.then(
        (connection) => connection.close(),
        () => undefined,
      )
      if (this.#state !== 'running') return
      onStaleMetadata()
      this.#fetchAtMs = this.#nowMs + this.#fetchOutage.failed(error)
    }
  }

  /** No slot is free, so the broker should call another worker. This one still looks when it has room. */
  async #decline(): Promise<void> {
    this.#options.slots.withdraw(this)
    await this.#requestRecords({ maxRecords: 0, maxWaitMs: 0, restMs: 0 }, new Map()).catch((error: unknown) =>
      this.disconnect(error),
    )
  }

  async #fetch(grant: FetchGrant, due: Due = new Map()): Promise<void> {
    const { slots, onDeliveries, onStaleMetadata } = this.#options
    const deliveries: Delivery[] = []
    let failure: unknown
    let hasRecords = false
    this.#restsAtLimit = false
    try {
      const response = await this.#requestRecords(grant, due)
      const results = resultsOf(response, (each) => [each.acknowledgeErrorCode, each.acknowledgeErrorMessage])
      if (due.size > 0) this.#noteAcknowledged(this.#confirm(due, results))
      failure = this.#take(response, deliveries)
      hasRecords = response.watch?.hasRecords === true
      this.#restsAtLimit = response.isAtLimit && failure === undefined
      if (hasRecords && grant.maxRecords === 0) this.#declineAtMs = this.#nowMs + slotWaitMs
    } catch (error) {
      failure = error
      this.disconnect(error)
    }
    slots.fetched(this, grant, deliveries.length, hasRecords)
    if (failure === undefined) {
      this.#fetched = this.#registered
      this.#options.onFetched(this.#registered.values())
    }
    if (deliveries.length > 0) onDeliveries(deliveries)
    if (this.#state !== 'running') return
    if (failure === undefined) this.#fetchOutage.clear()
    else onStaleMetadata()
    const restMs = this.#restsAtLimit ? limitRestMs : grant.restMs
    const delayMs = failure === undefined ? restMs : this.#fetchOutage.failed(failure)
    // One bad partition must not slow down the others.
    this.#fetchAtMs =
      (deliveries.length > 0 || hasRecords) && !(slots.isStarting && failure !== undefined) ? 0 : this.#nowMs + delayMs
  }

  async #requestRecords({ maxRecords, maxWaitMs }: FetchGrant, due: Due): Promise<ShareFetchResponse> {
    const { cluster, brokerId, groupId } = this.#options
    const [before, now] = [this.#registered, this.#assigned]
    this.#registered = now
    this.#declineAtMs = Number.POSITIVE_INFINITY
    const named = [...now].flatMap(([key, each]) => {
      const batches = due.get(this.#locks.get(key)!)?.batches ?? []
      return before.has(key) && batches.length === 0 ? [] : { ...each, batches }
    })
    const removed = byTopic([...before].flatMap(([key, each]) => (now.has(key) ? [] : each)))
    const request = {
      ...this.#nextIdentity(),
      maxWaitMs,
      minBytes: 1,
      maxBytes: fetchMaxBytes,
      maxRecords,
      batchSize: maxRecords,
      runsJobs: true,
      watches: maxRecords === 0 && maxWaitMs > 0,
      endsAtLimit: this.#locks.size > 0,
      shareAcquireMode: shareAcquireModes.recordLimit,
      topics: topicsOf(named),
      forgottenTopicsData: removed.map(([topicId, partitions]) => ({
        topicId,
        partitions: partitions.map(({ partition }) => partition),
      })),
    }
    const response = await this.#connection!.call(apis.ShareFetch, request, {
      timeoutMs: cluster.timeoutMs + maxWaitMs,
    })
    expectNoError(`Fetch of group ${groupId} from broker ${brokerId}`, response.errorCode, response.errorMessage)
    return response
  }

  /** Locks the acquired records and adds them to `deliveries`. Returns the error of a partition, if any has one. */
  #take(response: ShareFetchResponse, deliveries: Delivery[]): RequestRefusedError | undefined {
    if (response.acquisitionLockTimeoutMs > 0) this.#lockDurationMs = response.acquisitionLockTimeoutMs
    if (response.jobs !== null) this.#options.onJobsKnown()
    const nowMs = this.#nowMs
    let failure: RequestRefusedError | undefined
    for (const { topicId, partitions } of response.responses) {
      for (const { partitionIndex, errorCode, errorMessage, records, acquiredRecords } of partitions) {
        const key = keyOf(topicId, partitionIndex)
        const partition = this.#registered.get(key)
        if (partition === undefined) continue
        if (errorCode !== ErrorCode.NONE) {
          const error = new RequestRefusedError(`Fetch of ${partitionName(partition)}`, errorCode, errorMessage)
          if (notLeaderCodes.has(errorCode)) this.#locks.get(key)?.loseAll(error)
          if (!isPermissionFault(failure)) failure = error
        }
        if (acquiredRecords.length === 0) continue
        const acquired = acquiredRecordsOf(records ?? Buffer.alloc(0), partition, acquiredRecords)
        const locks = this.#locksOf(key, partition)
        for (const record of acquired.records) {
          deliveries.push(locks.addRecord(record, response.jobs, nowMs, this.#lockDurationMs))
        }
        const { damage, missingCodec } = acquired
        // Damaged records are released, so that they end as dead letters and don't vanish.
        let outcome: 'gap' | 'release' | 'unstarted' = damage === undefined ? 'gap' : 'release'
        if (missingCodec !== undefined) {
          // Kafka counts every delivery, so there the worker must stop before it has used them up.
          if (response.jobs === null) throw missingCodec
          outcome = 'unstarted'
          if (!this.#missingCodecs.has(missingCodec.codec)) this.#options.onProblem(missingCodec)
          this.#missingCodecs.add(missingCodec.codec)
        }
        for (const gap of acquired.gaps) locks.addGap(gap, outcome, nowMs, this.#lockDurationMs)
        if (damage !== undefined) this.#options.onProblem(damage)
      }
    }
    // A watch reads no records. It would succeed between two fetches that fail, and so hide their outage.
    this.canWatch = response.watch !== null && failure === undefined
    return failure
  }

  #locksOf(key: string, partition: SharePartition): PartitionLocks {
    const listener = { onSettled: () => this.wake(), onSlotFree: () => this.#options.slots.release() }
    const locks = this.#locks.get(key) ?? new PartitionLocks(partition, listener)
    this.#locks.set(key, locks)
    return locks
  }

  /** Drops the expired locks, and returns the acknowledgements that are due. */
  #takeDue(): Due {
    const nowMs = this.#nowMs
    const due = new Map<PartitionLocks, Acknowledgements>()
    for (const locks of this.#locks.values()) {
      locks.expire(nowMs)
      const acknowledgements = nowMs >= this.#acknowledgeAtMs ? locks.due(nowMs) : undefined
      if (acknowledgements !== undefined) due.set(locks, acknowledgements)
    }
    this.#dropEmpty()
    return due
  }

  async #acknowledge(due: Due): Promise<void> {
    if (due.size === 0) return
    this.#options.slots.withdraw(this)
    const failure = await this.#requestAcknowledgement(due).catch((error: unknown) => {
      this.disconnect(error)
      return error
    })
    this.#noteAcknowledged(failure)
  }

  #noteAcknowledged(failure: unknown): void {
    if (failure === undefined) this.#acknowledgeOutage.clear()
    else this.#options.onStaleMetadata()
    if (failure !== undefined) this.#acknowledgeAtMs = this.#nowMs + this.#acknowledgeOutage.failed(failure)
    this.#dropEmpty()
  }

  #dropEmpty(): void {
    for (const [key, locks] of this.#locks) if (locks.isEmpty) this.#locks.delete(key)
    // The outage has ended with the locks that it concerned.
    if (this.#locks.size === 0) this.#acknowledgeOutage.clear()
  }

  async #requestAcknowledgement(due: Due): Promise<RequestRefusedError | undefined> {
    const response = await this.#connection!.call(apis.ShareAcknowledge, {
      ...this.#nextIdentity(),
      isRenewAck: [...due.values()].some(({ locks }) => locks.some(({ isRenewal }) => isRenewal)),
      topics: topicsOf([...due].map(([{ partition }, { batches }]) => ({ ...partition, batches }))),
    })
    expectNoError(`Acknowledgement in group ${this.#options.groupId}`, response.errorCode, response.errorMessage)
    if (response.acquisitionLockTimeoutMs > 0) this.#lockDurationMs = response.acquisitionLockTimeoutMs
    return this.#confirm(
      due,
      resultsOf(response, (each) => [each.errorCode, each.errorMessage]),
    )
  }

  /** Returns the error of a partition that was not reached. Its locks are sent again, unless the leader has changed. */
  #confirm(due: Due, results: Results): RequestRefusedError | undefined {
    const nowMs = this.#nowMs
    let failure: RequestRefusedError | undefined
    for (const [locks, sent] of due) {
      const { partition } = locks
      const [errorCode = ErrorCode.UNKNOWN_SERVER_ERROR, message] =
        results.get(keyOf(partition.topicId, partition.partition)) ?? []
      if (errorCode === ErrorCode.NONE) {
        locks.confirm(sent, nowMs, this.#lockDurationMs)
        continue
      }
      const error = new RequestRefusedError(`Partition ${partitionName(partition)}`, errorCode, message)
      if (errorCode === ErrorCode.INVALID_RECORD_STATE || errorCode === ErrorCode.INVALID_REQUEST) {
        locks.reject(sent, error)
        continue
      }
      if (notLeaderCodes.has(errorCode)) locks.loseAll(error)
      if (!isPermissionFault(failure)) failure = error
    }
    return failure
  }

  /** Ends a session that holds no locks. */
  async #close(): Promise<void> {
    const { groupId, memberId } = this.#options
    const request = { groupId, memberId, shareSessionEpoch: closingEpoch, topics: [] }
    // If this fails, the closed connection ends the session.
    await this.#connection?.call(apis.ShareAcknowledge, request).catch(() => undefined)
    this.disconnect('The session was closed')
  }

  #nextIdentity(): { groupId: string; memberId: string; shareSessionEpoch: number } {
    const { groupId, memberId } = this.#options
    const shareSessionEpoch = this.#epoch
    this.#epoch = shareSessionEpoch === maxEpoch ? 1 : shareSessionEpoch + 1
    return { groupId, memberId, shareSessionEpoch }
  }
}

function keyOf(topicId: Uuid, partition: number): string {
  return partitionName(topicId, partition)
}

function byTopic<Entry extends SharePartition>(entries: readonly Entry[]): [Uuid, Entry[]][] {
  return [...Map.groupBy(entries, ({ topicId }) => topicId)]
}

function topicsOf(entries: readonly (SharePartition & Pick<Acknowledgements, 'batches'>)[]) {
  return byTopic(entries).map(([topicId, partitions]) => ({
    topicId,
    partitions: partitions.map((each) => ({ partitionIndex: each.partition, acknowledgementBatches: each.batches })),
  }))
}

function resultsOf<Partition extends { readonly partitionIndex: number }>(
  response: { readonly responses: readonly { readonly topicId: Uuid; readonly partitions: readonly Partition[] }[] },
  resultOf: (partition: Partition) => readonly [number, string | null],
): Results {
  return new Map(
    response.responses.flatMap(({ topicId, partitions }) =>
      partitions.map((each) => [keyOf(topicId, each.partitionIndex), resultOf(each)] as const),
    ),
  )
}

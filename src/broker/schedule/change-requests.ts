/**
 * Carries out the changes that clients ask for, such as the cancellation of a job.
 *
 * Say that a job is cancelled at the moment at which it is due. The change and the delivery both append only in a turn in which
 * the log has no unread record of the job's id. So whichever comes second sees what the first has done.
 *
 * A change whose id has such a record, as in an open transaction, is parked, and the scheduler goes on. The response waits until
 * the records are replicated.
 */
import type { Offset } from '../../foundation/base/index.ts'
import type { TopicConfig } from '../../foundation/config/index.ts'
import { type Change, type IdChange, jobIdOfKey } from '../../foundation/jobs/index.ts'
import { type Timers, within } from '../../foundation/platform/index.ts'
import { type ChangeJobsResponse, CorruptBatchError, type RecordInput } from '../../foundation/protocol/index.ts'
import type { Refused } from '../../storage/log/index.ts'
import type { Partition, ReplicaRefusal } from '../replication/index.ts'
import { inBatches, sizeOf } from './batches.ts'
import { fits } from './delivery.ts'
import { type Decision, decide } from './id-changes.ts'
import { type LocatedId, locateId } from './id-records.ts'
import { idOf } from './id-table.ts'
import { type LookupParts, maxParkMs, maxRequestBytes } from './lookups.ts'

type Result = ChangeJobsResponse['results'][number]

interface Refusal {
  readonly reason: Refused['reason'] | ReplicaRefusal | 'not-enough-replicas'
  readonly message?: string | undefined
}

/** The checks of a Produce request. */
export type RecordCheck = (records: readonly RecordInput[]) => Promise<Refused | undefined>

export interface ChangeResult {
  /** With a refusal, some changes may still have taken effect. */
  readonly refusal: Refusal | undefined
  readonly results: readonly Result[]
  readonly writtenBytes: number
}

/** One change of a request. */
interface Asked<Kind extends Change = Change> {
  readonly change: Kind
  result: Result
}

interface Parked {
  readonly asked: readonly Asked[]
  readonly check: RecordCheck
  refusal: ChangeResult['refusal']
  writtenBytes: number
  /** The end of the records that it has appended. */
  endOffset: Offset
  readonly end: () => void
}

/** A decision that holds while none of `keys` has a later record. */
interface Planned extends Decision {
  readonly asked: Asked
  readonly keys: readonly Buffer[]
}

/** Each list walks all pending jobs, so one must serve for many changes. So many take 8 MB. */
const maxListedOffsets = 1_000_000

const undecided: Result = { isDecided: false, outcomes: [], offsets: [], heldUntilMs: -1, nowMs: -1, endOffset: -1 }

export class ChangeRequests {
  readonly #replica: Partition
  readonly #timers: Timers
  readonly #parked = new Set<Parked>()

  constructor(replica: Partition, timers: Timers) {
    this.#replica = replica
    this.#timers = timers
  }

  get isEmpty(): boolean {
    return this.#parked.size === 0
  }

  /** The caller must see to it that `carryOut` runs. */
  async ask(changes: readonly Change[], check: RecordCheck): Promise<ChangeResult> {
    const { leaderEpoch } = this.#replica
    const ended = Promise.withResolvers<void>()
    const asked = changes.map((change) => ({ change, result: undecided }))
    const end = () => void (this.#parked.delete(parked) && ended.resolve())
    const parked: Parked = { asked, check, refusal: undefined, writtenBytes: 0, endOffset: 0, end }
    this.#parked.add(parked)
    await within(this.#timers, maxParkMs, ended.promise)
    end()
    const { refusal, writtenBytes, endOffset } = parked
    const results = asked.map(({ result }) => result)
    if (refusal !== undefined || writtenBytes === 0) return { refusal, results, writtenBytes }
    // A later epoch may have other records at these offsets.
    const waited = this.#replica.leads(leaderEpoch)
      ? await this.#replica.waitCommitted(endOffset)
      : 'not-leader-or-follower'
    return { refusal: waited === 'reached' ? this.#writeRefusal : { reason: waited }, results, writtenBytes }
  }

  /** Decides what can be decided now. The indexes must not change meanwhile. */
  async carryOut(parts: LookupParts, config: TopicConfig): Promise<void> {
    for (const parked of [...this.#parked]) {
      if (!this.#parked.has(parked)) continue
      const planned = await this.#plan(parked, parts)
      const refusal = await refusalOf(planned, parked.check, parts, config)
      await parts.log.atLogEnd(() => {
        if (!this.#parked.has(parked)) return
        parked.refusal = refusal ?? (planned.some(({ records }) => records.length > 0) ? this.#writeRefusal : undefined)
        if (parked.refusal === undefined) this.#append(parked, planned, parts, config)
      })
      if (parked.refusal !== undefined || parked.asked.every(({ result }) => result.isDecided)) parked.end()
      if (parts.pace.isSpent) await parts.pace.nextTurn()
    }
  }

  /** Ends the waits of all requests. */
  close(): void {
    for (const parked of this.#parked) parked.end()
  }

  get #writeRefusal(): Refusal | undefined {
    const replica = this.#replica
    return replica.checkWriter(-1) ?? (replica.hasEnoughInSync ? undefined : { reason: 'not-enough-replicas' })
  }

  /** Also answers the changes that need no id. */
  async #plan({ asked }: Parked, parts: LookupParts): Promise<Planned[]> {
    const { log, pending, pace } = parts
    const nowMs = Math.floor(parts.nowMs)
    const open = asked.filter(({ result }) => !result.isDecided)
    const list = open.find(({ change }) => change.kind === 'list')
    if (list?.change.kind === 'list' && log.settledOffset >= list.change.seenOffset) {
      const { isDue, seenOffset, seenMs } = list.change
      list.result = { ...this.#decided(parts), offsets: pending.offsetsOf(isDue, seenMs, seenOffset, maxListedOffsets) }
    }
    const byId = new Map<string, { id: Buffer; own: Asked<IdChange>[] }>()
    for (const [each, id] of await this.#idsOf(open.filter(isOfId), parts)) {
      if (id === undefined) each.result = { ...this.#decided(parts), outcomes: each.change.jobs.map(() => 'gone') }
      else byId.getOrInsert(id.toString('latin1'), { id, own: [] }).own.push(each)
    }
    const located: [LocatedId, Asked<IdChange>[]][] = []
    let leftBytes = maxRequestBytes
    for (const { id, own } of byId.values()) {
      if (leftBytes <= 0) break
      const tokens = own.flatMap(({ change }) => change.jobs.flatMap(({ token }) => token ?? []))
      const places = locateId(id, tokens, parts)
      located.push([places, own])
      for (const { sizeBytes } of places.wanted) leftBytes -= sizeBytes
      if (pace.isSpent) await pace.nextTurn()
    }
    const contents = await log.recordsAt(
      ascending(located.flatMap(([{ wanted }]) => wanted.map(({ offset }) => offset))),
    )
    return located.flatMap(([{ read }, own]) => {
      const found = read(contents)
      return own.flatMap((each) => {
        const decision = found && decide(each.change, found.records, nowMs)
        return decision ? { ...decision, asked: each, keys: found.keys } : []
      })
    })
  }

  /** The id is undefined if the log has no record at the change's offset. A change that must wait has no entry. */
  async #idsOf(open: readonly Asked<IdChange>[], parts: LookupParts) {
    const ids = new Map<Asked<IdChange>, Buffer | undefined>()
    const offsets = new Map<Asked<IdChange>, Offset>()
    for (const each of open) {
      const { id, jobs } = each.change
      const offset = jobs[0]?.offset ?? -1
      if (id !== null) ids.set(each, Buffer.from(id))
      else if (offset < 0 || offset >= this.#replica.log.logEndOffset) ids.set(each, undefined)
      else if (offset < parts.log.settledOffset) offsets.set(each, offset)
    }
    // Only the keys are wanted, and the records may be large.
    const keys = await parts.log.recordsAt(ascending(offsets.values()), { isKeyEnough: true })
    for (const [each, offset] of offsets) {
      const content = keys.get(offset)
      if (content instanceof CorruptBatchError) continue
      ids.set(each, content?.key ? jobIdOfKey(content.key) : undefined)
    }
    return ids
  }

  #append(parked: Parked, planned: readonly Planned[], parts: LookupParts, config: TopicConfig): void {
    const { log } = parts
    const settled = planned.filter(({ keys }) => !log.hasUnsettled || !keys.some((key) => log.isUnsettled(idOf(key))))
    const groups = settled.map(({ records }) => records).filter((records) => records.length > 0)
    const sizeOfAll = (records: readonly RecordInput[]) => records.reduce((sum, each) => sum + sizeOf(each), 0)
    // It stays set if the append throws, since some batches may be in the log by then.
    parked.refusal = { reason: 'storage-error' }
    log.appendPlain(inBatches(groups, sizeOfAll, config.maxMessageBytes).map((batch) => batch.flat()))
    parked.refusal = undefined
    parked.writtenBytes += sizeOfAll(groups.flat())
    parked.endOffset = this.#replica.log.logEndOffset
    for (const { asked, outcomes, heldUntilMs } of settled)
      asked.result = { ...this.#decided(parts), outcomes, heldUntilMs }
  }

  #decided({ nowMs }: LookupParts): Result {
    return { ...undecided, isDecided: true, nowMs: Math.floor(nowMs), endOffset: this.#replica.log.logEndOffset }
  }
}

function isOfId(asked: Asked): asked is Asked<IdChange> {
  return asked.change.kind !== 'list'
}

function ascending(offsets: Iterable<Offset>): Float64Array {
  return Float64Array.from(new Set(offsets)).sort()
}

async function refusalOf(
  planned: readonly Planned[],
  check: RecordCheck,
  { pending }: LookupParts,
  config: TopicConfig,
) {
  if (planned.some(({ records }) => records.length > 0 && !fits(records, config))) {
    const message = `The records of a change are larger than max.message.bytes=${config.maxMessageBytes}`
    return { reason: 'message-too-large', message } as const
  }
  // Removing a pending job makes more room than its state takes, so a full topic can still be cleared.
  const removesPending = ({ key, value }: RecordInput) => value === null && !!key && pending.has(Buffer.from(key))
  return await check(planned.flatMap(({ records }) => (records[0] && removesPending(records[0]) ? [] : records)))
}

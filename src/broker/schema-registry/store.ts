import { createHash, type Hash } from 'node:crypto'
import {
  appendIfEndsAt,
  Cluster,
  Fetcher,
  isPermissionError,
  latest,
  listOffsets,
  RequestRefusedError,
} from '../../client/engine/index.ts'
import { conditionalAppendProblem } from '../../control-plane/metadata/index.ts'
import { partitionName, RookeryError, type Uuid, unlessAborted } from '../../foundation/base/index.ts'
import { isUnpromotedCopy, schemasTopic } from '../../foundation/config/index.ts'
import { type HeapAccount, HeapTooSmallError, pause } from '../../foundation/platform/index.ts'
import { buildBatch } from '../../foundation/protocol/index.ts'
import { SchemaState, type SchemasRecord } from '../../foundation/schemas/topic/index.ts'
import type { SchemaRegistryHost } from '../node/index.ts'
import { brokerClientOptions } from '../node/index.ts'
import { RegistryError } from './errors.ts'
import type { RegistryMetrics } from './metrics.ts'
import { confirmLeader, prepareTopic, TransientError } from './store-topic.ts'

const topicPartition = { topic: schemasTopic, partition: 0 }
const requestTimeoutMs = 5000
/** Both are long enough for a failover. */
const readTimeoutMs = 15_000
const writeTimeoutMs = 15_000
const retryDelayMs = 100
/** A copy that was not updated for so long is loaded again, because compaction may have removed tombstones. */
const maxCopyAgeMs = 3_600_000
/** The leader's broker wins every race, so a busy writer leaves a gap for the others after this many writes. */
const writesPerTurn = 16
const gapMs = 20
const shortageRetryMs = 60_000

/** The records of a change, none if nothing changes, and the result for the caller once they are committed. */
export interface Decision<T> {
  readonly records: readonly SchemasRecord[]
  readonly result: T
}

type Decide<T> = (state: SchemaState) => Decision<T> | Promise<Decision<T>>

/** The topic's content below `nextOffset`. */
interface Copy {
  readonly topicId: Uuid | undefined
  readonly state: SchemaState
  /** Covers all records that were applied. */
  readonly hash: Hash
  nextOffset: number
}

interface StoredRecord {
  readonly offset: number
  readonly key: Buffer | null
  readonly value: Buffer | null
}

/** A batch that was sent. If its response is lost, reading shows whether it was stored. */
interface SentBatch {
  readonly last: StoredRecord
  onStored(): void
}

/** This broker's copy of `_schemas`, and the way to change the topic. Failures are `RegistryError`s. */
export class SchemaStore {
  readonly #host: SchemaRegistryHost
  readonly #metrics: RegistryMetrics
  /** Two clients, because a write that waits for followers would hold up the reads on its connection. */
  readonly #clients: Partial<Record<'reader' | 'writer', Cluster>> = {}
  readonly #sent = new Set<SentBatch>()
  readonly #account: HeapAccount
  /** The last load did not fit into the heap. Loading again at once would only fill it again. */
  #shortage: { readonly message: string; readonly untilMs: number } | undefined
  #copy = emptyCopy(undefined)
  #updatedMs = 0
  /** The partition's leader epoch at the start of the last complete read. */
  #leaderEpoch = -1
  #reading: Promise<void> | undefined
  #nextReading: Promise<void> | undefined
  #lastWrite: Promise<unknown> = Promise.resolve()
  #writeCount = 0
  #isClosed = false

  constructor(host: SchemaRegistryHost, metrics: RegistryMetrics) {
    this.#host = host
    this.#metrics = metrics
    this.#account = host.heap.open('schemas')
  }

  /** It may lack the latest changes, and is empty until the topic has been read once. */
  get state(): SchemaState {
    return this.#copy.state
  }

  /** Resolves with a state that has every change that was acknowledged before the call, by any broker. */
  async catchUp(timeoutMs: number = readTimeoutMs): Promise<SchemaState> {
    await this.#retrying(timeoutMs, `The registry cannot read ${schemasTopic}`, () => this.#refresh())
    return this.state
  }

  async tryCatchUp(timeoutMs: number): Promise<boolean> {
    try {
      await this.catchUp(timeoutMs)
      return true
    } catch (error) {
      if (error instanceof RegistryError) return false
      throw error
    }
  }

  /** Commits the records of `decide`. It is called again whenever the state has changed, so it must have no effects. */
  async change<T>(decide: Decide<T>): Promise<T> {
    await this.catchUp()
    // Outside the queue of writes, so that a slow comparison delays no other write. Its results are cached.
    const first = await this.#decide(decide)
    if (first.records.length === 0) return first.result
    const { image } = this.#host.coordination
    if (isUnpromotedCopy(image.configs.of('topic', schemasTopic))) {
      const message = `The registry is read-only until \`rookery mirror promote\`: ${schemasTopic} is a copy from another cluster`
      throw new RegistryError('not-permitted', message)
    }
    const problem = conditionalAppendProblem(image)
    if (problem !== undefined) throw new RegistryError('store-failed', `The registry is read-only. ${problem}`)
    const sent: SentBatch[] = []
    let stored: Decision<T> | undefined
    const attempt = async (signal: AbortSignal): Promise<T> => {
      signal.throwIfAborted()
      if (sent.length > 0) await this.#refresh()
      const { records, result, copy, offset } = await this.#decide((state) => stored ?? decide(state))
      if (records.length === 0) return result
      const batch = records.map(({ key, value }, i) => ({
        offset: offset + i,
        key: Buffer.from(key),
        value: value === null ? null : Buffer.from(value),
      }))
      sent.push({ last: batch.at(-1)!, onStored: () => (stored = { records: [], result }) })
      this.#sent.add(sent.at(-1)!)
      await this.#append(offset, batch)
      this.#apply(copy, batch)
      return result
    }
    try {
      const problem = `The change was not confirmed by ${schemasTopic}, and may still take effect`
      return await this.#retrying(writeTimeoutMs, problem, (signal) => this.#inTurn(() => attempt(signal)))
    } finally {
      for (const batch of sent) this.#sent.delete(batch)
    }
  }

  close(): void {
    this.#isClosed = true
    this.#account.close()
    for (const client of Object.values(this.#clients)) client.close()
  }

  /** Repeats `decide` until the state has stayed the same while it ran. */
  async #decide<T>(decide: Decide<T>): Promise<Decision<T> & { readonly copy: Copy; readonly offset: number }> {
    for (;;) {
      const copy = this.#copy
      const offset = copy.nextOffset
      const isCurrent = () => copy === this.#copy && offset === copy.nextOffset
      try {
        const decision = await decide(copy.state)
        if (isCurrent()) return { ...decision, copy, offset }
      } catch (error) {
        if (isCurrent()) throw error
      }
    }
  }

  #inTurn<T>(write: () => Promise<T>): Promise<T> {
    const { coordination, platform } = this.#host
    const result = this.#lastWrite.then(write)
    const leavesGap = ++this.#writeCount % writesPerTurn === 0 && coordination.image.cluster.size > 1
    this.#lastWrite = result.catch(() => undefined).then(() => (leavesGap ? pause(platform.timers, gapMs) : undefined))
    return result
  }

  async #append(offset: number, batch: readonly StoredRecord[]): Promise<void> {
    const timestamp = this.#host.platform.clock.now()
    const records = buildBatch({ records: batch.map(({ key, value }) => ({ timestamp, key, value })) })
    const outcome = await appendIfEndsAt(await this.#client('writer'), topicPartition, offset, records)
    if (outcome.ok) return
    this.#metrics.writeConflicts.value++
    throw new WriteConflict(`The log ends at offset ${outcome.logEndOffset}, and is committed up to ${offset}`)
  }

  /** Callers share a read, but never one that began before their call. */
  #refresh(): Promise<void> {
    if (this.#reading === undefined) {
      this.#reading = this.#read().finally(() => {
        this.#reading = undefined
      })
      this.#reading.then(
        () => (this.#metrics.upToDate.value = 1),
        () => (this.#metrics.upToDate.value = 0),
      )
      return this.#reading
    }
    const readAgain = () => {
      this.#nextReading = undefined
      return this.#refresh()
    }
    this.#nextReading ??= this.#reading.then(readAgain, readAgain)
    return this.#nextReading
  }

  async #read(): Promise<void> {
    const { platform, heap } = this.#host
    if (this.#shortage !== undefined && platform.clock.monotonic() < this.#shortage.untilMs) {
      throw new RegistryError('store-failed', this.#shortage.message)
    }
    const knownEndOffset = this.#copy.nextOffset
    const topic = await prepareTopic(this.#host)
    if (topic === undefined) return
    const client = await this.#client('reader')
    const [endOffsets] = await Promise.all([
      listOffsets(client, [topicPartition], latest),
      confirmLeader(client, topic.partitions[0]!, this.#host),
    ])
    const endOffset = endOffsets.get(partitionName(topicPartition))!
    const { leaderEpoch } = topic.partitions[0]!
    // After an unclean election the log may be as long as the copy, with other records. Later metadata shows only its epoch.
    const isUsable =
      this.#copy.topicId === topic.topicId &&
      knownEndOffset <= endOffset &&
      platform.clock.monotonic() - this.#updatedMs < maxCopyAgeMs &&
      (this.#leaderEpoch === leaderEpoch || (await matchesLog(client, this.#copy, endOffset)))
    const copy = isUsable ? this.#copy : emptyCopy(topic.topicId)
    // The old copy serves during a reload, if there is room for both.
    if (!isUsable && this.state.sizeBytes > heap.freeBytes) this.#copy = emptyCopy(undefined)
    const fetcher = new Fetcher(client, [{ ...topicPartition, nextOffset: copy.nextOffset, endOffset }], {
      onRecords: async (records) => {
        this.#apply(copy, records)
        this.#checkFit(copy, endOffset)
        return records.length
      },
      onOutOfRange: (_topicPartition, fetchOffset, firstOffset) => {
        if (firstOffset <= fetchOffset) throw new TransientError(`Topic ${schemasTopic} was truncated`)
      },
    })
    await fetcher.run().finally(() => this.#report())
    copy.nextOffset = Math.max(copy.nextOffset, endOffset)
    this.#copy = copy
    this.#leaderEpoch = leaderEpoch
    this.#updatedMs = platform.clock.monotonic()
    this.#report()
  }

  /** A record may arrive twice: from its own write, and from a read. */
  #apply(copy: Copy, records: readonly StoredRecord[]): void {
    for (const record of records) {
      const { offset } = record
      if (offset < copy.nextOffset) continue
      if (!copy.state.apply(record)) this.#host.logger.warn({ topic: schemasTopic, offset }, 'unusable record skipped')
      addRecord(copy.hash, record)
      copy.nextOffset = offset + 1
      for (const batch of this.#sent) if (isSameRecord(batch.last, record)) batch.onStored()
    }
    this.#report()
  }

  #checkFit({ state, nextOffset }: Copy, endOffset: number): void {
    const { heap, platform } = this.#host
    if (state !== this.state) this.#account.add(state.sizeBytes)
    try {
      heap.checkFit((state.sizeBytes * Math.max(0, endOffset - nextOffset)) / nextOffset)
    } catch (cause) {
      if (!(cause instanceof HeapTooSmallError)) throw cause
      const message = `The registry cannot load ${schemasTopic}. ${cause.message}`
      // The error is not kept, because the functions on its stack would keep the half-loaded copy alive.
      this.#shortage = { message, untilMs: platform.clock.monotonic() + shortageRetryMs }
      throw new RegistryError('store-failed', message)
    }
  }

  #report(): void {
    this.#account.set(this.state.sizeBytes)
    const { subjects, versions, ids } = this.state.counts
    this.#metrics.subjects.value = subjects
    this.#metrics.versions.value = versions
    this.#metrics.schemas.value = ids
  }

  /** Each role has one call at a time. */
  async #client(role: 'reader' | 'writer'): Promise<Cluster> {
    const { platform, brokerAccess, config, coordination } = this.#host
    this.#clients[role] ??= await Cluster.connect({
      ...brokerClientOptions(platform, () => brokerAccess),
      timeoutMs: requestTimeoutMs,
      clientId: `broker-${config.nodeId}-registry`,
    })
    const client = this.#clients[role]
    if (this.#isClosed) client.close()
    // A replaced leader that is cut off goes on responding, and a restarted one may have another address.
    const leaderId = await client.leaderIdOf(topicPartition.topic, topicPartition.partition).catch(() => undefined)
    const { leader } = coordination.image.topics.byName(schemasTopic)?.partitions[0] ?? {}
    if (leaderId !== leader) client.forgetTopics()
    return client
  }

  async #retrying<T>(timeoutMs: number, problem: string, attempt: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const { timers, random } = this.#host.platform
    const late = new AbortController()
    const timer = timers.set(timeoutMs, () => late.abort())
    let reason = `Its leader did not respond within ${timeoutMs / 1000} s`
    try {
      while (!this.#isClosed && !late.signal.aborted) {
        try {
          return await unlessAborted(attempt(late.signal), late.signal)
        } catch (error) {
          if (late.signal.aborted) break
          reason = transientReasonOf(error)
          const isConflict = error instanceof WriteConflict
          if (!isConflict) this.#clients.writer?.forgetTopics()
          await pause(timers, isConflict ? random.int(5) : retryDelayMs)
        }
      }
      throw new RegistryError('timed-out', `${problem}. ${this.#isClosed ? 'The broker is stopping' : reason}`)
    } finally {
      timer.cancel()
    }
  }
}

class WriteConflict extends TransientError {}

/** Throws unless another attempt may succeed. */
function transientReasonOf(error: unknown): string {
  if (error instanceof RequestRefusedError && !error.retriable) {
    const advice = isPermissionError(error as unknown)
      ? `. The brokers' user needs Read and Write on ${schemasTopic}`
      : ''
    throw new RegistryError('store-failed', `${error.message}${advice}`)
  }
  if (error instanceof RegistryError || !(error instanceof RookeryError || error instanceof TransientError)) throw error
  return error.message
}

function emptyCopy(topicId: Uuid | undefined): Copy {
  const state = new SchemaState()
  state.indexGuids()
  return { topicId, state, hash: createHash('sha256'), nextOffset: 0 }
}

/** True if the log begins with exactly the copy's records. Reading them is faster than a load, and needs no second copy. */
async function matchesLog(client: Cluster, { hash, nextOffset }: Copy, endOffset: number): Promise<boolean> {
  if (nextOffset > endOffset) return false
  const [expected, found] = [hash.copy().digest(), createHash('sha256')]
  const fetcher: Fetcher = new Fetcher(client, [{ ...topicPartition, nextOffset: 0, endOffset: nextOffset }], {
    onRecords: async (records) => {
      for (const record of records) addRecord(found, record)
      return records.length
    },
    onOutOfRange: () => fetcher.stop(),
  })
  await fetcher.run()
  return found.digest().equals(expected)
}

function addRecord(hash: Hash, { offset, key, value }: StoredRecord): void {
  hash
    .update(`${offset} ${key?.length} ${value?.length} `)
    .update(key ?? '')
    .update(value ?? '')
}

function isSameRecord(left: StoredRecord, right: StoredRecord): boolean {
  return left.offset === right.offset && `${left.key} ${left.value}` === `${right.key} ${right.value}`
}

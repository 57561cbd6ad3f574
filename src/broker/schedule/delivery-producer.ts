import { messageOf, type TopicPartition } from '../../foundation/base/index.ts'
import { pause } from '../../foundation/platform/index.ts'
import { buildBatch, type RecordInput } from '../../foundation/protocol/index.ts'
import type { ProducerRef } from '../coordinators/runtime/index.ts'
import { DeliveryError } from './delivery-error.ts'
import type { CallOutcome, ProducerRequest, ScheduleOptions } from './ports.ts'

/** A request is repeated after these. An abort would show the deliveries twice to readers of uncommitted records. */
const passingReasons: ReadonlySet<string> = new Set([
  'concurrent-transactions',
  'coordinator-load-in-progress',
  'coordinator-not-available',
  'leader-not-available',
  'network-exception',
  'not-coordinator',
  'not-enough-replicas',
  'not-enough-replicas-after-append',
  'not-leader-or-follower',
  'request-timed-out',
  'unknown-topic-or-partition',
])
const coordinatorWaitMs = 10_000
const maxPauseMs = 200

/** The transactional producer of one scheduler. Each transaction has its own epoch (KIP-890). Throws `DeliveryError`. */
export class DeliveryProducer {
  readonly #transactionalId: string
  readonly #options: Pick<ScheduleOptions, 'call' | 'platform'>
  readonly #isLeader: () => boolean
  /** Undefined before `open`, and after a request with an unknown outcome. */
  #producer: ProducerRef | undefined
  #opening: Promise<void> | undefined

  constructor(transactionalId: string, options: Pick<ScheduleOptions, 'call' | 'platform'>, isLeader: () => boolean) {
    this.#transactionalId = transactionalId
    this.#options = options
    this.#isLeader = isLeader
  }

  /** Fences earlier producers of the id and ends their transaction, unless this one is ready already. */
  async open(): Promise<void> {
    if (this.#producer !== undefined) return
    this.#opening ??= this.#init().finally(() => {
      this.#opening = undefined
    })
    await this.#opening
  }

  /** Runs `write` in a transaction over `partitions`. Commits if it resolves with true, and aborts otherwise. */
  async transact(partitions: readonly TopicPartition[], write: (producer: ProducerRef) => Promise<boolean>) {
    await this.open()
    const transactionalId = this.#transactionalId
    const producer = this.#producer!
    this.#producer = undefined
    const end = async (result: 'commit' | 'abort') => {
      this.#producer = await this.#send(`The ${result} failed`, { kind: 'end', transactionalId, producer, result })
    }
    await this.#send('The transaction cannot begin', { kind: 'add', transactionalId, producer, partitions })
    const commits = await write(producer).catch(async (error: unknown) => {
      // If this fails too, the next `open` aborts it, here or on the next leader.
      await end('abort').catch(() => undefined)
      throw error
    })
    await end(commits ? 'commit' : 'abort')
  }

  /** Appends a batch to a partition of the transaction. `baseSequence` counts the records that it got before. */
  async produce(partition: TopicPartition, records: RecordInput[], producer: ProducerRef, baseSequence: number) {
    const batch = buildBatch({ records, ...producer, baseSequence, transactional: true })
    const step = `Partition ${partition.partition} of the target ${partition.topic} did not take the records`
    await this.#send(step, { kind: 'produce', transactionalId: this.#transactionalId, partition, batch })
  }

  async #init(): Promise<void> {
    const step = 'The transaction coordinator gave no producer id'
    if (!this.#isLeader()) throw new DeliveryError(step)
    this.#producer = await this.#send(step, { kind: 'init', transactionalId: this.#transactionalId })
  }

  /** A former leader repeats nothing: it would fence its successor. */
  async #send(step: string, request: ProducerRequest): Promise<ProducerRef | undefined> {
    const { clock, timers } = this.#options.platform
    const deadlineMs = clock.monotonic() + coordinatorWaitMs
    for (let pauseMs = 2; ; pauseMs = Math.min(2 * pauseMs, maxPauseMs)) {
      const outcome = await this.#options.call(request).catch(withoutResponse)
      if (outcome.ok) return outcome.producer
      const isPassing = passingReasons.has(outcome.reason) && clock.monotonic() < deadlineMs
      if (isPassing) await pause(timers, pauseMs)
      if (!isPassing || !this.#isLeader()) throw new DeliveryError(step, outcome)
    }
  }
}

function withoutResponse(error: unknown): CallOutcome {
  return { ok: false, reason: 'network-exception', message: messageOf(error) }
}

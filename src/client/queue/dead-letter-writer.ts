import { partitionName, RookeryError } from '../../foundation/base/index.ts'
import {
  type Cluster,
  deadLetterOf,
  describeForPrograms,
  type Failure,
  listOffsets,
  type OutgoingRecord,
  Producer,
  type TopicMetadata,
  withoutCopy,
  wrappedPartition,
} from '../engine/index.ts'
import { fingerprintOf, retriedListOf } from '../jobs/index.ts'
import { jobName } from './job.ts'
import type { Job } from './types.ts'

interface LetterOptions {
  readonly topic: string
  readonly groupId: string
  /** False if a letter may only point to its job. */
  readonly copies: boolean
  /** The broker writes the letter of a job that the worker rejects. */
  readonly hasBrokerLetters: boolean
  /** Creates the topic if it is missing. */
  readonly findTopic: () => Promise<TopicMetadata>
  /** Raises the topic's size limit to that of the queues. Resolves with false if nothing has changed. */
  readonly makeRoom: () => Promise<boolean>
}

/** A job's timestamp is of its producer's clock, and a letter's of a worker's. */
const maxClockSkewMs = 60_000

/** Writes dead letters in the broker's format. An acknowledgement has no room for the error's text. */
export class DeadLetterWriter {
  readonly #cluster: Cluster
  readonly #options: LetterOptions
  readonly #producer: Producer

  static async open(cluster: Cluster, options: LetterOptions): Promise<DeadLetterWriter> {
    const producer = new Producer(cluster, { findTopic: options.findTopic, partitioner: wrappedPartition })
    await producer.open(options.topic)
    return new DeadLetterWriter(cluster, options, producer)
  }

  private constructor(cluster: Cluster, options: LetterOptions, producer: Producer) {
    this.#cluster = cluster
    this.#options = options
    this.#producer = producer
  }

  get hasBrokerLetters(): boolean {
    return this.#options.hasBrokerLetters
  }

  /** Resolves with false if the letter has no copy of the job, because that is too large. */
  async write(job: Job, failure: Failure): Promise<boolean> {
    const { groupId, copies, hasBrokerLetters, makeRoom } = this.#options
    const letter = deadLetterOf(job, groupId, job.deliveryCount, failure, job.attempt)
    const tooLarge = await this.#sendIfFits(job, copies ? letter : withoutCopy(letter))
    if (tooLarge === undefined) return true
    if (copies && (await makeRoom()) && (await this.#sendIfFits(job, letter)) === undefined) return true
    // The broker's letter is smaller, and may still have room for the value.
    if (hasBrokerLetters) throw tooLarge
    await this.#send(job, withoutCopy(letter, 'too-large'))
    return false
  }

  /** Takes the job off the list of failed jobs, if a worker has written its letter. */
  async withdraw(job: Job): Promise<void> {
    const { topic, groupId } = this.#options
    const { partitions } = await this.#cluster.topic(topic)
    const place = { topic, partition: job.partition % partitions.length }
    // A worker may not read letters. But if none is as new as the job, a crash adds no record that an alert would count.
    const newer = await listOffsets(this.#cluster, [place], BigInt(Math.max(0, job.timestamp - maxClockSkewMs)))
    if ((newer.get(partitionName(place)) ?? -1) < 0) return
    const letter = deadLetterOf(job, groupId, job.deliveryCount, { message: '', stack: undefined })
    const forms = [letter, withoutCopy(letter)].map((each) => ({
      name: jobName(job),
      fingerprint: fingerprintOf(each),
    }))
    await this.#send(job, { key: null, ...retriedListOf(groupId, forms) })
  }

  /** Resolves with the error if the record is too large. */
  async #sendIfFits(job: Job, record: OutgoingRecord): Promise<RookeryError | undefined> {
    try {
      await this.#send(job, record)
      return undefined
    } catch (error) {
      if (error instanceof RookeryError && describeForPrograms(error).code === 'MESSAGE_TOO_LARGE') return error
      throw error
    }
  }

  #send({ partition }: Job, record: OutgoingRecord): Promise<unknown> {
    return this.#producer.send(this.#options.topic, { ...record, partition })
  }
}

import { Deque, type Offset, type RookeryError } from '../../foundation/base/index.ts'
import { formatTime, scheduleSuffix, stateHeaders, stateKey, stateName } from '../../foundation/jobs/index.ts'
import { nextTurn, type Timer } from '../../foundation/platform/index.ts'
import { apis, ErrorCode, type FoundJobs } from '../../foundation/protocol/index.ts'
import type { Cluster, TopicMetadata } from '../engine/index.ts'
import {
  ensureScheduleTopic,
  expectNoError,
  type OutgoingRecord,
  Producer,
  RequestRefusedError,
  UnknownTopicError,
} from '../engine/index.ts'
import { GroupNameChecks } from './group-names.ts'
import { JobIdsOffError } from './job-ids-level.ts'
import { LeaderChanges, noResponseError } from './leader-changes.ts'

/** The records of one lookup, as they were at one instant. */
export interface Found {
  /** The broker's time. */
  readonly nowMs: number
  /** The longest time for which the queue may keep a job that has not run. May be Infinity. */
  readonly maxJobAgeMs: number
  readonly pending: FoundJobs['lookups'][number]['pending']
  /** By name. One that is missing here does not exist. */
  readonly stateRecords: ReadonlyMap<string, { readonly untilMs: number; readonly text: string }>
}

interface Question {
  readonly id: string | null
  readonly stateNames: readonly string[]
  readonly afterOffset: Offset
  readonly deadlineMs: number
  readonly response: PromiseWithResolvers<Found>
}

/** With the largest results, a response to so many has 3 MB. */
const maxLookupsPerRequest = 200
const deadlineCheckMs = 250

/** A state record. Its value is written as JSON. */
export function stateRecord(
  name: string,
  value: object,
  life: { untilMs: number } | { forMs: number },
): OutgoingRecord {
  const header =
    'untilMs' in life
      ? { key: stateHeaders.until, value: Buffer.from(formatTime(life.untilMs)) }
      : { key: stateHeaders.duration, value: Buffer.from(`${life.forMs}`) }
  return { key: stateKey(name), value: Buffer.from(JSON.stringify(value)), headers: [header] }
}

/** The record with which a job gives up its hold. It names the id, so that the scheduler can find the hold and delete both. */
export function freeRecord(id: string | undefined, token: string, untilMs: number): OutgoingRecord {
  return stateRecord(stateName('free', token), { id }, { untilMs })
}

/** The topic has no schedule topic, or one that cannot have unique and tracked jobs. */
export function hasNoStateRecords(error: RookeryError): boolean {
  const isUnfit = error instanceof RequestRefusedError && error.errorCode === ErrorCode.INVALID_CONFIG
  return isUnfit || error instanceof UnknownTopicError || error instanceof JobIdsOffError
}

/** Reads and writes the state records in the schedule topic of one queue. Concurrent calls share requests. */
export class StateRecords {
  readonly cluster: Cluster
  readonly topic: string
  readonly changes: LeaderChanges
  /** For the groups that tracked jobs name. */
  readonly groupNames: GroupNameChecks
  readonly #findTopic: () => Promise<TopicMetadata>
  readonly #producer: Producer
  readonly #questions = new Deque<Question>()
  #isAsking = false
  /** The questions of the request that is under way. */
  #asked: readonly Question[] = []
  /** The monotonic time of the last response. While the broker answers, a long line of questions is no outage. */
  #respondedMs = Number.NEGATIVE_INFINITY
  /** The failure of the last try, if there was no response since. */
  #lastError: unknown
  #deadlineTimer: Timer | undefined

  /** With `creates`, a missing schedule topic is created. Otherwise calls reject with `UnknownTopicError`. */
  constructor(cluster: Cluster, target: string, { creates }: { readonly creates: boolean }) {
    this.cluster = cluster
    this.topic = target + scheduleSuffix
    this.changes = new LeaderChanges(cluster, { topic: this.topic, partition: 0 })
    this.groupNames = new GroupNameChecks(cluster, target)
    this.#findTopic = () =>
      cluster.topic(this.topic).catch(async (error: unknown) => {
        if (!creates || !(error instanceof UnknownTopicError)) throw error
        return await cluster.topic(await cluster.retrying(() => ensureScheduleTopic(cluster, target)))
      })
    this.#producer = new Producer(cluster, { findTopic: this.#findTopic, partitioner: () => 0 })
  }

  /** Appends the records in this order. Resolves with the offset of the last. */
  async write(records: readonly OutgoingRecord[]): Promise<Offset> {
    const sent = await Promise.all(records.map((record) => this.#producer.send(this.topic, record)))
    return sent.at(-1)!.offset
  }

  /** Writes a record that expires at once. That shows that this user can write others, and raises a single node's level. */
  async probe(): Promise<void> {
    await this.write([stateRecord('probe', {}, { forMs: 0 })])
  }

  /**
   * Finds the pending jobs with `id`, and some state records. The result reflects every write that was acknowledged before the
   * call. With `afterOffset` it need only reflect the log up to that write, which is cheaper.
   */
  lookUp(id: string | null, stateNames: readonly string[], afterOffset: Offset = -1): Promise<Found> {
    const { awake, timeoutMs } = this.cluster
    const response = Promise.withResolvers<Found>()
    this.#questions.pushBack({ id, stateNames, afterOffset, deadlineMs: awake.clock.monotonic() + timeoutMs, response })
    void this.#askAll()
    return response.promise
  }

  async #askAll(): Promise<void> {
    if (this.#isAsking) return
    this.#isAsking = true
    while (this.#questions.length > 0) {
      // The other callers of this turn join the request.
      await nextTurn(this.cluster.platform.timers)
      const count = Math.min(this.#questions.length, maxLookupsPerRequest)
      const questions = Array.from({ length: count }, () => this.#questions.popFront()!)
      if (count === 0) break
      this.#asked = questions
      this.#watchDeadlines()
      try {
        const offsets = questions.map(({ afterOffset }) => afterOffset)
        let afterOffset = offsets.includes(-1) ? -1 : Math.max(...offsets)
        // A topic that was created again, or emptied by a test, may never reach that offset. So a retry names none.
        const ask = () =>
          this.#request(questions, afterOffset).catch((error: unknown) => {
            afterOffset = -1
            this.#lastError = error
            throw error
          })
        this.#take(questions, await this.cluster.retrying(ask))
      } catch (error) {
        for (const { response } of questions) response.reject(error)
      }
      this.#deadlineTimer?.cancel()
    }
    this.#isAsking = false
  }

  /** In an outage one request is retried for a whole timeout. The questions behind it must not wait for their turn. */
  #watchDeadlines(): void {
    const { awake, timeoutMs } = this.cluster
    const leftMsOf = ({ deadlineMs }: Question) =>
      Math.max(deadlineMs, this.#respondedMs + timeoutMs) - awake.clock.monotonic()
    const fail = ({ response }: Question) => response.reject(this.#lastError ?? this.#noResponseError())
    const check = () => {
      for (const question of this.#asked) if (leftMsOf(question) <= 0) fail(question)
      while (this.#questions.length > 0 && leftMsOf(this.#questions.front()!) <= 0) fail(this.#questions.popFront()!)
      this.#deadlineTimer = awake.timers.set(deadlineCheckMs, check)
    }
    this.#deadlineTimer = awake.timers.set(deadlineCheckMs, check)
  }

  async #request(questions: readonly Question[], afterOffset: Offset): Promise<FoundJobs> {
    const { cluster, topic } = this
    await this.#findTopic()
    const leaderId = await cluster.leaderIdOf(topic, 0)
    const jobLookups = {
      topicName: topic,
      afterOffset,
      lookups: questions.map(({ id, stateNames }) => ({ id, stateNames })),
    }
    // The broker may hold the request for a moment, and the writes must not wait behind it.
    const call = async () =>
      await (await cluster.broker(leaderId, 'lookups')).call(apis.DescribeShareGroupOffsets, { groups: [], jobLookups })
    const { foundJobs } = await cluster.unlessReplaced(leaderId, { partitions: [{ topic, partition: 0 }] }, call())
    if (foundJobs === null) throw new JobIdsOffError()
    if (foundJobs.errorCode === ErrorCode.NOT_LEADER_OR_FOLLOWER) cluster.distrustSourceOf({ topic })
    expectNoError(`Topic ${topic}`, foundJobs.errorCode, foundJobs.errorMessage)
    return foundJobs
  }

  #take(questions: readonly Question[], { lookups, maxJobAgeMs }: FoundJobs): void {
    const nowMs = this.cluster.awake.clock.monotonic()
    this.#respondedMs = nowMs
    this.#lastError = undefined
    for (const [index, question] of questions.entries()) {
      const found = lookups[index]
      if (found?.hasResponse) {
        const stateRecords = found.stateRecords.map(({ index, untilMs, value }) => {
          return [question.stateNames[index]!, { untilMs, text: value.toString() }] as const
        })
        question.response.resolve({
          nowMs: found.nowMs,
          maxJobAgeMs: maxJobAgeMs < 0 ? Number.POSITIVE_INFINITY : maxJobAgeMs,
          pending: found.pending,
          stateRecords: new Map(stateRecords),
        })
      } else if (nowMs < question.deadlineMs) this.#questions.pushBack(question)
      else question.response.reject(this.#noResponseError())
    }
  }

  #noResponseError(): RequestRefusedError {
    return noResponseError(this.cluster, this.topic, 'lookup')
  }
}

/** Asks the leader of a schedule topic for changes of jobs. `foundation/jobs/job-changes.ts` lists them. */
import { chunksOf, RookeryError, type TopicPartition } from '../../foundation/base/index.ts'
import { type ChangeKind, type ChangeOutcome, changeLimits } from '../../foundation/jobs/index.ts'
import { nextTurn } from '../../foundation/platform/index.ts'
import {
  apis,
  type ChangeJobsResponse,
  ErrorCode,
  type MessageInput,
  ownApis,
} from '../../foundation/protocol/index.ts'
import {
  type BrokerConnection,
  type Cluster,
  connectionErrorText,
  expectNoError,
  isConnectionError,
  RequestRefusedError,
} from '../engine/index.ts'

export type JobChange = MessageInput<typeof ownApis.ChangeJobs.request>['changes'][number] & {
  readonly kind: ChangeKind
}

export interface Changed extends Omit<ChangeJobsResponse['results'][number], 'outcomes'> {
  readonly outcomes: readonly ChangeOutcome[]
  /** An earlier request got no response. So a job that is `gone` may be gone because of this very change. */
  readonly isRepeat: boolean
}

/** A request may have taken effect, and nobody can tell. */
export class OutcomeUnknownError extends RookeryError {
  override readonly code = 'OUTCOME_UNKNOWN'

  constructor(topic: string, cause?: unknown) {
    const reason = cause === undefined ? 'its answer was lost' : connectionErrorText(cause)
    super(`The change of a job in ${topic} may or may not have taken effect: ${reason}`, { cause })
  }
}

interface Asked {
  readonly change: JobChange
  readonly response: PromiseWithResolvers<Changed>
}

/** What the broker of each connection has said that it serves. */
const served = new WeakMap<BrokerConnection, Readonly<Record<Ability, boolean>>>()

const refusals = {
  changesJobs: 'Its leader cannot change a job. This call needs Rookery',
  clearsJobs: 'A broker cannot clear jobs. This call needs brokers of Rookery 0.16 or later',
}
type Ability = keyof typeof refusals

/** The changes of one turn share requests. */
export class LeaderChanges {
  readonly #cluster: Cluster
  readonly #partition: TopicPartition
  #asked: Asked[] = []

  constructor(cluster: Cluster, partition: TopicPartition) {
    this.#cluster = cluster
    this.#partition = partition
  }

  /** Rejects with `OutcomeUnknownError` if the leader may have made the change, and no response has come in time. */
  ask(change: JobChange): Promise<Changed> {
    const response = Promise.withResolvers<Changed>()
    if (this.#asked.push({ change, response }) === 1) void this.#sendAll()
    return response.promise
  }

  async #sendAll(): Promise<void> {
    await nextTurn(this.#cluster.platform.timers)
    for (const asked of chunksOf(this.#asked.splice(0), changeLimits.changes)) {
      this.#send(asked).catch((error: unknown) => {
        for (const { response } of asked) response.reject(error)
      })
    }
  }

  async #send(all: readonly Asked[]): Promise<void> {
    const cluster = this.#cluster
    const { topic: topicName, partition } = this.#partition
    let isRepeat = false
    const request = (asked: readonly Asked[]) =>
      callLeader(cluster, this.#partition, 'changesJobs', async (leader) => {
        const wasRepeat = isRepeat
        isRepeat = true
        const changes = asked.map(({ change }) => change)
        const response = await leader.callVersion(ownApis.ChangeJobs, 0, { topicName, partition, changes })
        // A leader that has appended the records, and cannot replicate them, sends an error that is worth a retry.
        if (!new RequestRefusedError('', response.errorCode).retriable) isRepeat = wasRepeat
        return response
      })
    let deadlineMs = cluster.awake.clock.monotonic() + cluster.timeoutMs
    for (let open = all; open.length > 0;) {
      const { results } = await request(open).catch((error: unknown) => {
        const mayPass = isConnectionError(error) || (error instanceof RequestRefusedError && error.retriable)
        throw isRepeat && mayPass ? new OutcomeUnknownError(topicName, error) : error
      })
      for (const [index, result] of results.entries())
        if (result.isDecided) open[index]!.response.resolve({ ...(result as Omit<Changed, 'isRepeat'>), isRepeat })
      open = open.filter((_, index) => !results[index]!.isDecided)
      const nowMs = cluster.awake.clock.monotonic()
      if (open.length < results.length) deadlineMs = nowMs + cluster.timeoutMs
      if (nowMs < deadlineMs) continue
      const error = noResponseError(cluster, topicName, 'change')
      throw isRepeat ? new OutcomeUnknownError(topicName, error) : error
    }
  }
}

/** Sends ChangeJobs or ClearJobs to a partition's leader, until it has answered without an error. */
export function callLeader<Response extends { readonly errorCode: number; readonly errorMessage: string | null }>(
  cluster: Cluster,
  { topic, partition }: TopicPartition,
  ability: Ability,
  call: (leader: BrokerConnection) => Promise<Response>,
): Promise<Response> {
  return cluster.retrying(async () => {
    const leaderId = await cluster.leaderIdOf(topic, partition)
    const calling = async () => {
      // The broker may hold the request for a moment, and other requests must not wait behind it.
      const leader = await cluster.broker(leaderId, 'changes')
      if (!(served.get(leader) ?? (await askServed(leader)))[ability]) throw unservedError(topic, ability)
      return await call(leader)
    }
    const response = await cluster.unlessReplaced(leaderId, { partitions: [{ topic, partition }] }, calling())
    if (response.errorCode === ErrorCode.NOT_LEADER_OR_FOLLOWER) cluster.distrustSourceOf({ topic })
    expectNoError(`Topic ${topic}`, response.errorCode, response.errorMessage)
    return response
  })
}

/** Throws unless a broker, which need not lead the topic, knows the state of cleared jobs. */
export async function requireClearing(cluster: Cluster, nodeId: number, topic: string): Promise<void> {
  const { clearsJobs } = await cluster.retrying(async () => await askServed(await cluster.broker(nodeId)))
  if (!clearsJobs) throw unservedError(topic, 'clearsJobs')
}

function unservedError(topic: string, ability: Ability): RequestRefusedError {
  return new RequestRefusedError(`Topic ${topic}`, ErrorCode.UNSUPPORTED_VERSION, refusals[ability])
}

async function askServed(leader: BrokerConnection) {
  const api = apis.DescribeShareGroupOffsets
  const response = leader.serves(api) ? await leader.call(api, { groups: [], asksLeader: true }) : undefined
  return served.getOrInsert(leader, response ?? { changesJobs: false, clearsJobs: false })
}

export function noResponseError({ timeoutMs }: Cluster, topic: string, kind: 'lookup' | 'change'): RequestRefusedError {
  const causes =
    'Its leader may be loading it, a producer may have an open transaction in it, or a batch may be damaged'
  const message = `A ${kind} of a job got no answer within ${timeoutMs} ms. ${causes}. \`rookery doctor\` can tell`
  return new RequestRefusedError(`Topic ${topic}`, ErrorCode.REQUEST_TIMED_OUT, message)
}

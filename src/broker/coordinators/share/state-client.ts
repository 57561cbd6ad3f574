import { noLeader } from '../../../control-plane/metadata/index.ts'
import { type BrokerId, messageOf, RepeatedLines } from '../../../foundation/base/index.ts'
import { shareStateTopic } from '../../../foundation/config/index.ts'
import { nextTurn, pause } from '../../../foundation/platform/index.ts'
import { type Api, ErrorCode, type ErrorName, errorName } from '../../../foundation/protocol/index.ts'
import { partitionHolding } from '../runtime/index.ts'
import type { ShareOptions } from './options.ts'
import type { SharePartitionKey, ShareStateResult } from './ports.ts'
import { coordinatorKeyOf } from './records.ts'
import type { ShareCoordinator } from './share-coordinator.ts'
import { refused, type StateCall, type StateInput, type StateResult, stateApis } from './state-calls.ts'

/** A call that waits for its request to another broker. */
interface Gathered {
  readonly key: SharePartitionKey
  readonly input: object
  readonly resolve: (result: ShareStateResult) => void
}

interface RemoteResults {
  readonly results: readonly {
    readonly partitions: readonly { readonly errorCode: number; readonly errorMessage: string | null }[]
  }[]
}

/** The coordinator's metadata may be behind this broker's, so an unknown topic is among them. */
const retriable: ReadonlySet<ErrorName> = new Set([
  'NOT_COORDINATOR',
  'COORDINATOR_LOAD_IN_PROGRESS',
  'COORDINATOR_NOT_AVAILABLE',
  'UNKNOWN_TOPIC_OR_PARTITION',
])
const firstRetryMs = 5
const maxRetryMs = 200
const unavailable = refused('COORDINATOR_NOT_AVAILABLE')

/** Takes calls to the coordinator of a share partition, on this broker or another. */
export class StateClient {
  readonly #options: ShareOptions
  readonly #local: ShareCoordinator
  /** By broker, call and group. */
  readonly #gathered = new Map<string, Gathered[]>()
  readonly #warnings: RepeatedLines
  #hasTopic = false
  #generation = 0

  constructor(options: ShareOptions, local: ShareCoordinator) {
    this.#options = options
    this.#local = local
    this.#warnings = new RepeatedLines(options.platform.clock)
  }

  /** Retries for the write timeout, then resolves with COORDINATOR_NOT_AVAILABLE. Never rejects. */
  async call<Call extends StateCall>(
    call: Call,
    key: SharePartitionKey,
    input: StateInput<Call>,
  ): Promise<StateResult<Call>> {
    const { platform, brokers, writeTimeoutMs } = this.#options
    const generation = this.#generation
    const deadlineMs = platform.clock.monotonic() + writeTimeoutMs
    for (let retryMs = firstRetryMs; ; retryMs = Math.min(2 * retryMs, maxRetryMs)) {
      if (brokers.image().topics.byId(key.topicId)?.partitions[key.partition] === undefined) {
        return refused('UNKNOWN_TOPIC_OR_PARTITION')
      }
      if (!this.#hasTopic) this.#hasTopic = await this.#ensureTopic()
      if (generation !== this.#generation) return unavailable
      const result = this.#hasTopic ? await this.#attempt(call, key, input) : unavailable
      if (result.ok || !retriable.has(result.error)) return result
      if (platform.clock.monotonic() >= deadlineMs || generation !== this.#generation) return unavailable
      await pause(platform.timers, retryMs)
    }
  }

  /** Ends the retries of all calls so far. */
  abandon(): void {
    this.#generation++
  }

  async #ensureTopic(): Promise<boolean> {
    try {
      return await this.#options.ensureStateTopic()
    } catch (error) {
      const fields = { topic: shareStateTopic, detail: messageOf(error) }
      if (this.#warnings.admits(fields.detail)) this.#options.logger.warn(fields, 'topic not created')
      return false
    }
  }

  #attempt<Call extends StateCall>(
    call: Call,
    key: SharePartitionKey,
    input: StateInput<Call>,
  ): StateResult<Call> | Promise<StateResult<Call>> {
    const { brokers } = this.#options
    const shards = brokers.image().topics.byName(shareStateTopic)?.partitions
    this.#hasTopic = shards !== undefined
    const leader = partitionHolding(coordinatorKeyOf(key), shards)?.leader ?? noLeader
    if (leader === noLeader) return unavailable
    if (leader === brokers.localId) return this.#local.call(call, key, input)
    const name = `${leader} ${call} ${key.groupId}`
    const gathered = this.#gathered.get(name) ?? this.#gather(name, leader, call)
    return new Promise<ShareStateResult>((resolve) => gathered.push({ key, input, resolve })) as Promise<
      StateResult<Call>
    >
  }

  /** The calls of one turn of the event loop share a request. */
  #gather(name: string, brokerId: BrokerId, call: StateCall): Gathered[] {
    const gathered: Gathered[] = []
    this.#gathered.set(name, gathered)
    void nextTurn(this.#options.platform.timers).then(() => {
      this.#gathered.delete(name)
      return this.#send(brokerId, stateApis[call], gathered)
    })
    return gathered
  }

  async #send(brokerId: BrokerId, api: Api, gathered: readonly Gathered[]): Promise<void> {
    const { brokers, logger } = this.#options
    const byTopic = [...Map.groupBy(gathered, ({ key }) => key.topicId)]
    const topics = byTopic.map(([topicId, calls]) => ({
      topicId,
      partitions: calls.map(({ key, input }) => ({ ...input, partition: key.partition })),
    }))
    let response: RemoteResults | undefined
    try {
      const body = { groupId: gathered[0]!.key.groupId, topics }
      response = (await brokers.ask(brokerId, api, api.request.versions.max, body)) as unknown as RemoteResults
    } catch (error) {
      logger.debug({ brokerId, api: api.name, error: messageOf(error) }, 'share coordinator did not answer')
    }
    // The response is in the order of the request.
    for (const [t, [, calls]] of byTopic.entries()) {
      for (const [p, { resolve }] of calls.entries()) resolve(resultOf(response?.results[t]?.partitions[p]))
    }
  }
}

function resultOf(response: RemoteResults['results'][number]['partitions'][number] | undefined): ShareStateResult {
  if (response === undefined) return unavailable
  const { errorCode, errorMessage } = response
  if (errorCode === ErrorCode.NONE) return { ...response, ok: true }
  return refused(errorName(errorCode) as ErrorName, errorMessage ?? undefined)
}

import { scheduleVersion, wasDeleted } from '../../../control-plane/metadata/index.ts'
import type { LeaderEpoch, Uuid } from '../../../foundation/base/index.ts'
import { partitionFor, shareStateTopic } from '../../../foundation/config/index.ts'
import { Pacer } from '../../../foundation/platform/index.ts'
import type { ErrorName } from '../../../foundation/protocol/index.ts'
import { alwaysMayBeStale, CoordinatorRuntime, type RuntimeFailure, respond } from '../runtime/index.ts'
import type { ShareOptions } from './options.ts'
import type { PartitionStart, ShardStarts, SharePartitionKey } from './ports.ts'
import { coordinatorKeyOf, type ShareRecord, shareRecordCodec } from './records.ts'
import { refused, type StateCall, type StateInput, type StateResult } from './state-calls.ts'
import { ShareStateMachine } from './state-machine.ts'

const errorsOfFailures: Readonly<Record<RuntimeFailure, ErrorName>> = {
  'not-coordinator': 'NOT_COORDINATOR',
  'coordinator-load-in-progress': 'COORDINATOR_LOAD_IN_PROGRESS',
  'coordinator-not-available': 'COORDINATOR_NOT_AVAILABLE',
  'record-too-large': 'MESSAGE_TOO_LARGE',
}

/** Keeps the state of share partitions, for the partitions of `__share_group_state` that this broker leads. */
export class ShareCoordinator {
  readonly #options: ShareOptions
  readonly #runtime: CoordinatorRuntime<ShareStateMachine, ShareRecord, never>

  constructor(options: ShareOptions) {
    const { store, platform, ruleTime, logger, writeTimeoutMs } = options
    this.#options = options
    this.#runtime = new CoordinatorRuntime({
      topic: shareStateTopic,
      store,
      clock: platform.clock,
      timers: platform.timers,
      offload: platform.offload,
      ruleTime,
      logger,
      codec: shareRecordCodec,
      heap: options.heap && { budget: options.heap, kind: 'share-state' },
      createMachine: () =>
        new ShareStateMachine(
          () => (options.brokers.image().features.get(scheduleVersion.feature) ?? 0) >= scheduleVersion.updates,
        ),
      writeTimeoutMs,
      onLoaded: (partition) => void this.#removeDeletedTopics(partition),
      onChange: options.onChange,
    })
  }

  /** Resolves when all that the result shows is committed. */
  async call<Call extends StateCall>(
    call: Call,
    key: SharePartitionKey,
    given: StateInput<Call>,
  ): Promise<StateResult<Call>> {
    const { topics } = this.#options.brokers.image()
    const partitionCount = topics.byName(shareStateTopic)?.partitions.length
    if (partitionCount === undefined) return refused('NOT_COORDINATOR')
    if (key.partition < 0) return refused('INVALID_REQUEST', 'The partition is negative')
    const leaderEpoch = topics.byId(key.topicId)?.partitions[key.partition]?.leaderEpoch
    if (leaderEpoch === undefined) return refused('UNKNOWN_TOPIC_OR_PARTITION')
    // The log may be cut after a reset, before any leader has stored where it ends.
    const endOffset = call === 'initialize' ? (given as StateInput<'initialize'>).startOffset : 0
    const input = endOffset > 0 ? { ...given, logPosition: { leaderEpoch, endOffset } } : given
    const name = coordinatorKeyOf(key)
    const ran = await this.#runtime.run<StateResult<Call>>(
      partitionFor(name, partitionCount),
      name,
      (machine, now, ticket) => {
        const { result, records } = machine.decide(call, key, input, now)
        return { records, responses: [respond(ticket, result)] }
      },
      // Summaries are shown. A leader that keeps its state because of an old one is fenced at its next write.
      () => call === 'summary' && !(given as StateInput<'summary'>).mustBeCurrent,
    )
    return ran.ok ? ran.value : refused(errorsOfFailures[ran.reason])
  }

  /** Leaves out the partitions that are loading. */
  async shardStarts(): Promise<ShardStarts[]> {
    const pacer = new Pacer(this.#options.platform)
    const reading = [...this.#runtime.partitions].map(async (shard) => {
      if (pacer.isSpent) await pacer.nextTurn()
      const read = await this.#runtime.run<PartitionStart[]>(shard, null, (machine, _now, ticket) => ({
        responses: [respond(ticket, machine.starts())],
      }))
      return read.ok ? [{ shard, starts: read.value }] : []
    })
    return (await Promise.all(reading)).flat()
  }

  /** Undefined unless that partition of `__share_group_state` is loaded. */
  async deletedGroupsOf(shard: number, topicId: Uuid): Promise<string[] | undefined> {
    const read = await this.#runtime.run<string[]>(
      shard,
      null,
      (machine, _now, ticket) => ({ responses: [respond(ticket, machine.deletedGroupsOf(topicId))] }),
      alwaysMayBeStale,
    )
    return read.ok ? read.value : undefined
  }

  becomeLeader(partition: number, leaderEpoch: LeaderEpoch): void {
    this.#runtime.becomeLeader(partition, leaderEpoch)
  }

  resign(partition: number, leaderEpoch: LeaderEpoch): void {
    this.#runtime.resign(partition, leaderEpoch)
  }

  onTopicsDeleted(topicIds: ReadonlySet<Uuid>): void {
    for (const partition of this.#runtime.partitions) void this.#removeDeletedTopics(partition, topicIds)
  }

  /** Drops all state, because the topic was emptied or the node stops. */
  forget(): void {
    this.#runtime.forget()
  }

  /** After a failure the state stays until the next load or deletion. So does that of a topic that is only missing. */
  async #removeDeletedTopics(partition: number, seenIds?: ReadonlySet<Uuid>): Promise<void> {
    const isKept = (topicId: Uuid) => !seenIds?.has(topicId) && !wasDeleted(this.#options.brokers.image(), topicId)
    for (;;) {
      const removed = await this.#runtime.run<number>(
        partition,
        null,
        (machine, _now, ticket) => {
          const records = machine.tombstones(isKept)
          return { records, responses: [respond(ticket, records.length)] }
        },
        alwaysMayBeStale,
      )
      if (!removed.ok || removed.value === 0) return
    }
  }
}

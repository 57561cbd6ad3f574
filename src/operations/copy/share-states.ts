import type { BrokerConnection, Cluster } from '../../client/engine/index.ts'
import { expectNoError, isPermissionError, noFence, type WriteFence } from '../../client/engine/index.ts'
import { type Offset, partitionName, type TopicPartition, type Uuid } from '../../foundation/base/index.ts'
import { apis, coordinatorKeyTypes, ErrorCode, isStorable } from '../../foundation/protocol/index.ts'

/** The state of consecutive records in a share group, with Kafka's numbers. Both ends are included. */
export interface RecordStates {
  readonly firstOffset: Offset
  readonly lastOffset: Offset
  readonly deliveryState: number
  readonly deliveryCount: number
  /** The attempts and the due time of a job that was postponed. A backup of release 0.5 lacks `delayMs`. */
  readonly retry?: Readonly<Record<'sequence' | 'deliveries' | 'attempts' | 'dueMs', number> & { delayMs?: number }>
}

interface StoredState {
  readonly startOffset: Offset
  readonly states: readonly RecordStates[]
}

export const acknowledged = 2
const archived = 4
const finishedStates: readonly number[] = [acknowledged, archived]
const versionWithShareKeys = 6

/**
 * The states of single records, which only a share coordinator tells. The admin calls know only the start offset, so one
 * slow job would make all jobs after it run again. These are calls between brokers, and need ClusterAction.
 */
export class ShareStates {
  readonly #cluster: Cluster
  readonly #topicIds = new Map<string, Uuid>()
  #isDenied = false

  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /** Null if the user may not. It reads in the stored leader epoch, which fences nobody and changes nothing. */
  read(groupId: string, topicPartition: TopicPartition): Promise<StoredState | null> {
    return this.#ask(groupId, topicPartition, async (coordinator, request, only) => {
      const summarize = async () =>
        only(await coordinator.call(apis.ReadShareGroupStateSummary, request({ leaderEpoch: -1 })))
      const summary = await summarize()
      const { leaderEpoch } = summary
      if (leaderEpoch < 0 || summary.startOffset < 0) return { startOffset: summary.startOffset, states: [] }
      const response = await coordinator.call(apis.ReadShareGroupState, request({ leaderEpoch }))
      // After a reset Kafka stores epoch 0, but still fences with the earlier one. No leader has used that state yet.
      if (isFenced(response) && (await summarize()).leaderEpoch === leaderEpoch)
        return { startOffset: summary.startOffset, states: [] }
      const { startOffset, stateBatches } = only(response)
      const states = stateBatches
        .filter(({ lastOffset }) => lastOffset >= startOffset)
        // A copy has other offsets and times, so cleared jobs are just finished there.
        .map(({ retry, clearedUntilMs: _, ...batch }) => ({
          ...batch,
          firstOffset: Math.max(batch.firstOffset, startOffset),
          ...(retry && { retry }),
        }))
      return { startOffset, states }
    })
  }

  /** Adds the states to a start offset that was just set. Returns false if the user may not. */
  async write(
    groupId: string,
    { startOffset, states, ...topicPartition }: TopicPartition & StoredState,
    fence: WriteFence = noFence,
  ): Promise<boolean> {
    const deliveryCompleteCount = states
      .filter(({ deliveryState }) => finishedStates.includes(deliveryState))
      .reduce((sum, { firstOffset, lastOffset }) => sum + lastOffset - firstOffset + 1, 0)
    const written = await this.#ask(groupId, topicPartition, async (coordinator, request, only) => {
      // Every leader has this epoch or a later one, so none is fenced.
      let leaderEpoch = 0
      let response = await coordinator.call(apis.ReadShareGroupState, request({ leaderEpoch }))
      if (isFenced(response)) {
        leaderEpoch = await this.#leaderEpochOf(topicPartition)
        response = await coordinator.call(apis.ReadShareGroupState, request({ leaderEpoch }))
      }
      const { stateEpoch } = only(response)
      const state = { stateEpoch, leaderEpoch, startOffset, deliveryCompleteCount, stateBatches: states }
      const mirrorFence = await fence([topicPartition.topic])
      return only(await coordinator.call(apis.WriteShareGroupState, { ...request(state), mirrorFence }))
    })
    return written !== null
  }

  /**
   * Says that the log has the records of the stored state again, up to `endOffset`. Records that a refill puts back get the current
   * leader epoch. The leader would take them for new ones that follow a cut, and deliver them again. False if the user may not.
   */
  async confirmRecords(groupId: string, topicPartition: TopicPartition, endOffset: Offset): Promise<boolean> {
    const done = await this.#ask(groupId, topicPartition, async (coordinator, request, only) => {
      const summary = only(await coordinator.call(apis.ReadShareGroupStateSummary, request({ leaderEpoch: -1 })))
      if (summary.startOffset < 0) return
      const leaderEpoch = Math.max(0, summary.leaderEpoch)
      const stored = only(await coordinator.call(apis.ReadShareGroupState, request({ leaderEpoch })))
      // If the group had got further, new records will take offsets that it has finished. The leader must cut that state.
      if (stored.logPosition === null || stored.logPosition.endOffset > endOffset) return
      const logPosition = { ...stored.logPosition, leaderEpoch: await this.#leaderEpochOf(topicPartition) }
      const { stateEpoch, startOffset, roster } = stored
      const { deliveryCompleteCount } = summary
      const state = {
        stateEpoch,
        leaderEpoch,
        startOffset,
        deliveryCompleteCount,
        stateBatches: [],
        roster,
        logPosition,
      }
      only(await coordinator.call(apis.WriteShareGroupState, request(state)))
    })
    return done !== null
  }

  async #ask<T>(
    groupId: string,
    { topic, partition }: TopicPartition,
    work: (coordinator: BrokerConnection, request: Request, only: Only) => Promise<T>,
  ): Promise<T | null> {
    if (this.#isDenied) return null
    const cluster = this.#cluster
    const subject = `State of group ${groupId} in ${partitionName({ topic, partition })}`
    const only: Only = ({ results }) => {
      const result = results[0]?.partitions[0]
      expectNoError(subject, result?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR, result?.errorMessage)
      return result!
    }
    let attempts = 0
    try {
      return await cluster.retrying(async () => {
        const topicId = await this.#topicIdOf(topic)
        const nodeId = await this.#coordinatorOf(`${groupId}:${topicId}:${partition}`, subject, attempts++)
        const request: Request = (fields) => ({
          groupId,
          topics: [{ topicId, partitions: [{ partition, ...fields }] }],
        })
        return await work(await cluster.broker(nodeId), request, only)
      })
    } catch (error) {
      if (!isPermissionError(error)) throw error
      this.#isDenied = true
      return null
    }
  }

  async #coordinatorOf(key: string, subject: string, attempt: number): Promise<number> {
    if (!isStorable(key)) {
      // With the longest group ids, the key fits into no request. So each attempt tries another broker.
      const brokerIds = [...this.#cluster.addresses.keys()].sort((a, b) => a - b)
      return brokerIds[attempt % brokerIds.length]!
    }
    const wanted = { keyType: coordinatorKeyTypes.share, coordinatorKeys: [key] }
    const broker = await this.#cluster.any()
    const { coordinators } = await broker.callVersion(apis.FindCoordinator, versionWithShareKeys, wanted)
    const { errorCode, errorMessage, nodeId } = coordinators[0]!
    expectNoError(subject, errorCode, errorMessage)
    return nodeId
  }

  async #leaderEpochOf({ topic, partition }: TopicPartition): Promise<number> {
    const { topics } = await this.#cluster.refresh([topic])
    return Math.max(0, topics[0]?.partitions.find((each) => each.partitionIndex === partition)?.leaderEpoch ?? 0)
  }

  async #topicIdOf(topic: string): Promise<Uuid> {
    if (!this.#topicIds.has(topic)) {
      const { errorCode, topicId } = (await this.#cluster.refresh([topic])).topics[0]!
      expectNoError(`Topic ${topic}`, errorCode)
      this.#topicIds.set(topic, topicId)
    }
    return this.#topicIds.get(topic)!
  }
}

function isFenced(response: {
  readonly results: readonly { readonly partitions: readonly { readonly errorCode: number }[] }[]
}): boolean {
  return response.results[0]?.partitions[0]?.errorCode === ErrorCode.FENCED_LEADER_EPOCH
}

/** Builds a request for the one partition. */
type Request = <Fields extends object>(
  fields: Fields,
) => { groupId: string; topics: { topicId: Uuid; partitions: (Fields & { partition: number })[] }[] }

/** Returns the one partition of a response, or throws its error. */
type Only = <Result extends { readonly errorCode: number; readonly errorMessage: string | null }>(response: {
  readonly results: readonly { readonly partitions: readonly Result[] }[]
}) => Result

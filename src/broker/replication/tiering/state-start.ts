import type { LeaderEpoch, Offset } from '../../../foundation/base/index.ts'
import type { KafkaClient } from '../../../foundation/network/index.ts'
import { within } from '../../../foundation/platform/index.ts'
import { apis, ErrorCode, errorName } from '../../../foundation/protocol/index.ts'
import type { EpochEntry } from '../../../storage/log/index.ts'
import { connectToLeader, type LeaderOptions } from '../follower/leader-connection.ts'
import type { Partition } from '../partition.ts'
import type { PartitionTiering, StateLeader } from './partition-tiering.ts'

/** A follower that can copy the whole log from its leader waits this long for a state. */
const maxOptionalWaitMs = 3000

interface StateStart {
  readonly partition: Partition
  readonly tiered: PartitionTiering
  readonly leaderEpoch: LeaderEpoch
  /** The leader's. */
  readonly logStartOffset: Offset
  /** The leader no longer has the records at the follower's log end. */
  readonly isRequired: boolean
}

/**
 * Runs `PartitionTiering.startAtState`. It asks the leader over a connection of its own, because the requests on the
 * replication's connection wait for records.
 */
export async function startAtUploadedState(options: LeaderOptions, start: StateStart): Promise<boolean> {
  const { partition, tiered, leaderEpoch, logStartOffset } = start
  let client: KafkaClient | undefined
  const endOf: StateLeader['endOf'] = async (epoch) => {
    client ??= await connectToLeader(options)
    const asked = { partition: partition.partition, currentLeaderEpoch: leaderEpoch, leaderEpoch: epoch }
    const { topics } = await client.request(apis.OffsetForLeaderEpoch, 4, {
      replicaId: options.localId,
      topics: [{ topic: partition.topic, partitions: [asked] }],
    })
    const found = topics[0]!.partitions[0]!
    if (found.errorCode !== ErrorCode.NONE) throw new Error(`The leader responded with ${errorName(found.errorCode)}`)
    return found
  }
  const started = tiered.startAtState({ leaderEpoch, logStartOffset, endOf }).finally(() => client?.close())
  if (start.isRequired) return await started
  const outcome = await within(options.platform.timers, maxOptionalWaitMs, started)
  if (outcome !== 'overdue') return outcome
  if (tiered.isRestoring) return await started
  tiered.cancelStart()
  return false
}

/**
 * The epochs of a state, from the leader's log start on. An earlier leader may have uploaded the state with a later start that this
 * one never got. A follower with that start would be told to copy the log again, and find the same state.
 */
export async function epochsFromLogStart(
  leader: Pick<StateLeader, 'logStartOffset' | 'endOf'>,
  stored: readonly EpochEntry[],
): Promise<EpochEntry[]> {
  const { logStartOffset } = leader
  if (stored[0]!.startOffset <= logStartOffset) return [...stored]
  const epochs = stored.slice(1)
  for (let { epoch } = stored[0]!; ;) {
    const before = epoch > 0 ? await leader.endOf((epoch - 1) as LeaderEpoch) : undefined
    const startOffset = Math.max(logStartOffset, before?.endOffset ?? 0)
    // The leader's log start has moved meanwhile.
    if (startOffset >= (epochs[0]?.startOffset ?? Number.POSITIVE_INFINITY)) return epochs
    epochs.unshift({ epoch, startOffset })
    if (before === undefined || startOffset === logStartOffset) return epochs
    epoch = before.leaderEpoch as LeaderEpoch
  }
}

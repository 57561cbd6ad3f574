import {
  addVoter,
  type Cluster,
  describeQuorum,
  describeRescue,
  parseBootstrapServers,
  type QuorumDescription,
  type QuorumMember,
  RequestRefusedError,
  removeVoter,
} from '../../client/engine/index.ts'
import { addressText, type Uuid, zeroUuid } from '../../foundation/base/index.ts'
import { pause } from '../../foundation/platform/index.ts'
import { ErrorCode } from '../../foundation/protocol/index.ts'
import { noteFixedVoters } from '../cluster-changes/fixed-voters.ts'
import { type ClusterCommandOptions, withCluster } from '../connection/connect.ts'
import { exitCodes, UsageError } from '../exit.ts'
import { note, show, table } from '../terminal/output.ts'
import { memberRows, progressColumns } from '../terminal/quorum-rows.ts'

const registrationWaitMs = 5000

/** Shows the quorum's voters, its leader and each node's progress. */
export async function status(options: ClusterCommandOptions): Promise<void> {
  await withCluster(options, async (cluster) => {
    const quorum = await describeQuorum(cluster)
    if (quorum === null) {
      note('rookery: This cluster has no metadata quorum, or the quorum currently has no leader')
      process.exitCode = exitCodes.error
      return
    }
    await show(options, quorum, () => textOf(quorum))
  })
}

export interface AddVoterOptions extends ClusterCommandOptions {
  /** `host:port`; replaces the endpoint that the node registered. */
  readonly endpoint?: string
  readonly directoryId?: Uuid
  /** First removes the voter with the same id and another directory id. */
  readonly replace?: boolean
}

/** Makes an observing controller a voter. For a running node the id is enough. */
export async function add(id: number, options: AddVoterOptions): Promise<void> {
  await withCluster(options, async (cluster) => {
    const rescue = await describeRescue(cluster)
    const { voters, observers } = await quorumWithEndpointOf(id, cluster, options)
    const follower = observers.find((each) => each.id === id)
    const present = voters.find((each) => each.id === id)
    const directoryId = options.directoryId ?? follower?.directoryId
    const [given] = options.endpoint === undefined ? [] : parseBootstrapServers(options.endpoint)
    const address = given ?? follower?.address ?? present?.address
    // After a rescue, votes return by themselves. With --replace, the present voter may be a lost disk.
    const mayBeDone = rescue !== null && rescue.timestamp >= 0 && options.replace !== true
    if (mayBeDone && directoryId === undefined && present?.directoryId && address) {
      const voter = { id, directoryId: present.directoryId, ...address }
      return await show(options, voter, () => `Node ${id} is a voter already\n`)
    }
    if (directoryId === undefined || directoryId === null) {
      const why =
        present === undefined
          ? 'is not an observer of the quorum: is it running?'
          : 'is already a voter, and has no observer with another directory id'
      throw new UsageError(`Node ${id} ${why}`)
    }
    if (address === undefined || address === null) {
      throw new UsageError(
        `Node ${id} has not registered a controller endpoint: add controller to its process.roles, or use --endpoint`,
      )
    }
    const addOnce = () => addVoter(cluster, { id, directoryId }, address)
    if (present !== undefined && present.directoryId !== directoryId) {
      if (options.replace !== true) {
        throw new UsageError(
          `Node ${id} is already a voter with directory id ${present.directoryId}: use --replace to remove that voter first`,
        )
      }
      await untilObserving(cluster, id, directoryId)
      // The leader tries the address before it looks for a duplicate. So the old voter stays until the new one is reached.
      await untilReached(cluster, addOnce).catch((error: unknown) => {
        if (!isRefusal(error, ErrorCode.DUPLICATE_VOTER)) throw error
      })
      await removeVoter(cluster, { id, directoryId: present.directoryId ?? zeroUuid })
    }
    await untilReached(cluster, addOnce)
    await show(options, { id, directoryId, ...address }, () => `Voter ${id} added, at ${addressText(address)}\n`)
    if (present === undefined && !rescue?.formerVoterIds.includes(id)) await noteFixedVoters(cluster)
  })
}

/** The leader cannot check a node that it does not know. With a wrong directory id, nothing would replace the old voter. */
async function untilObserving(cluster: Cluster, id: number, directoryId: Uuid): Promise<void> {
  await cluster.retrying(async () => {
    const observer = (await knownQuorum(cluster)).observers.find((each) => each.id === id)
    if (observer?.directoryId === directoryId) return
    const found = observer === undefined ? '' : `, but one with ${observer.directoryId}`
    const reason = `The quorum has no observer with directory id ${directoryId}${found}. The present voter stays`
    throw new RequestRefusedError(`Node ${id}`, ErrorCode.REQUEST_TIMED_OUT, reason)
  })
}

/** Repeats `add` while the leader cannot reach the node. The name of a replaced node may still resolve to its old machine. */
async function untilReached(cluster: Cluster, add: () => Promise<void>): Promise<void> {
  for (const retryState = cluster.retryState(); ;) {
    try {
      return await add()
    } catch (error) {
      if (!isRefusal(error, ErrorCode.REQUEST_TIMED_OUT)) throw error
      await retryState.wait(error)
    }
  }
}

function isRefusal(error: unknown, errorCode: number): boolean {
  return error instanceof RequestRefusedError && error.errorCode === errorCode
}

export interface RemoveVoterOptions extends ClusterCommandOptions {
  readonly directoryId?: Uuid
}

/** Removes a voter, which may be the leader. */
export async function remove(id: number, options: RemoveVoterOptions): Promise<void> {
  await withCluster(options, async (cluster) => {
    const { voters } = await knownQuorum(cluster)
    const directoryId = options.directoryId ?? voters.find((each) => each.id === id)?.directoryId
    if (directoryId === undefined && (await describeRescue(cluster))?.formerVoterIds.includes(id)) {
      // The request needs a directory id, and a former voter has none.
      await removeVoter(cluster, { id, directoryId: cluster.platform.random.uuid() })
      return await show(options, { id, directoryId: null }, () => `Node ${id} will not get its vote back\n`)
    }
    if (directoryId === undefined || directoryId === null) {
      throw new UsageError(`Node ${id} is not a voter: the voters are ${voters.map((each) => each.id).join(', ')}`)
    }
    await removeVoter(cluster, { id, directoryId })
    await show(options, { id, directoryId }, () => `Voter ${id} removed\n`)
    await noteFixedVoters(cluster)
  })
}

async function knownQuorum(cluster: Cluster): Promise<QuorumDescription> {
  const quorum = await describeQuorum(cluster)
  if (quorum === null)
    throw new UsageError('This cluster has no metadata quorum, or the quorum currently has no leader')
  return quorum
}

/** A controller that has just started follows the quorum a moment before it has registered its endpoint. */
async function quorumWithEndpointOf(
  id: number,
  cluster: Cluster,
  { endpoint }: AddVoterOptions,
): Promise<QuorumDescription> {
  const { clock, timers } = cluster.platform
  const endMs = clock.monotonic() + Math.min(registrationWaitMs, cluster.timeoutMs)
  for (;;) {
    const quorum = await knownQuorum(cluster)
    const lacksEndpoint = quorum.observers.some((each) => each.id === id && each.address === null)
    if (!lacksEndpoint || endpoint !== undefined || clock.monotonic() >= endMs) return quorum
    await pause(timers, 100)
  }
}

function textOf(quorum: QuorumDescription): string {
  const { leaderId, leaderEpoch, highWatermark, voters, leaderTimestamp } = quorum
  const isCurrent = ({ logEndOffset }: QuorumMember) => logEndOffset >= highWatermark
  const current = voters.filter(isCurrent).length
  const since = (timestamp: number) => (timestamp < 0 || leaderTimestamp < 0 ? null : leaderTimestamp - timestamp)
  const head = `Leader ${leaderId} in epoch ${leaderEpoch}; ${current} of ${voters.length} voters have all ${highWatermark} entries\n\n`
  return (
    head +
    table(
      [
        { title: 'NODE', value: (member) => member.id },
        { title: 'ROLE', value: (member) => member.role },
        { title: 'DIRECTORY', value: (member) => member.directoryId },
        ...progressColumns,
        // Until a member responds, the leader counts from its own election.
        {
          title: 'LAST FETCH MS AGO',
          value: (member) => (member.lag === null ? null : since(member.lastFetchTimestamp)),
        },
        { title: 'CAUGHT UP MS AGO', value: (member) => since(member.lastCaughtUpTimestamp) },
      ],
      memberRows(quorum),
    )
  )
}

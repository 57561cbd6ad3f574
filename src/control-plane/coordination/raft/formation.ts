/**
 * Decides what a node does that starts without a metadata log: form a new cluster with others, or join one that exists.
 *
 * "A majority of empty nodes forms a cluster" would be the simple rule. But say that nodes 1 and 2 of a running cluster come up
 * without their volumes, while node 3 has all the metadata. Nodes 1 and 2 would elect a leader that knows no topic. So a
 * cluster is formed only when *all* of its first voters have answered, and each is empty.
 *
 * The first voters are those of `controller.quorum.voters`. Without that setting, they are the controllers that answer at the
 * addresses of `controller.quorum.bootstrap.servers`. The one with the lowest id fixes the voters and their directory ids, once
 * it has found all of them empty and with the same settings. The others adopt its result. Nodes whose lists of voters differ
 * end with an error. If the only address is the node's own, it forms a quorum of one. A node need not be able to reach its own
 * address, as behind NAT.
 *
 * If any of those nodes belongs to a cluster already, the new node joins that cluster. It joins as a voter only if the cluster
 * lists it with its present directory, which shows that it has never voted. Any other node, such as one with a wiped disk, is
 * an observer until it is added.
 *
 * Empty voters are still no proof of a new cluster, because a broker without a vote may have the last copy of the metadata. So
 * they first wait about a second for a call from a member of an existing cluster. A node that gets such a call never forms a
 * cluster, and neither does a node that has partitions. Neither kind of node counts as empty for its peers.
 */
import { addressText, suggested, type Uuid, unlessAborted } from '../../../foundation/base/index.ts'
import { pauseUnlessAborted, type Timers } from '../../../foundation/platform/index.ts'
import type { Logger } from '../../../foundation/telemetry/index.ts'
import type { NodeId, Voter } from '../../raft/index.ts'
import type { NodeDescription, NodeMessages, RpcNetwork, RpcTarget } from '../../rpc/index.ts'
import { CoordinationError } from '../coordination-error.ts'
import { describeNode } from '../peers/describe-node.ts'
import { GrowingTimeout } from '../peers/growing-timeout.ts'
import { otherClusterAdvice } from '../peers/identity.ts'

/** A controller address from the settings. */
export interface VoterAddress {
  readonly target: RpcTarget
  /** The node id given in `controller.quorum.voters`. Undefined accepts any node. */
  readonly id: number | undefined
}

/** A node with data of an existing cluster. */
export interface Caller {
  readonly nodeId: number
  readonly clusterId: string
  /** Set if it is known to have the metadata. */
  readonly hasLog?: true
}

export interface FormationOptions {
  readonly network: RpcNetwork
  readonly messages: NodeMessages
  readonly timers: Timers
  readonly logger: Logger
  readonly nodeId: number
  /** Must already be durable, since peers may record it as a voter's directory. */
  readonly directoryId: Uuid
  /** Id of this run of the process. */
  readonly incarnationId: Uuid
  /** If false, the node waits for others to form the cluster. */
  readonly isController: boolean
  /**
   * All voters, a controller's own address too, as `controller.quorum.voters` names them; or those of
   * `controller.quorum.bootstrap.servers`, of which each is without an id.
   */
  readonly voterAddresses: readonly VoterAddress[]
  /** The id for a new cluster. With `isClusterIdGiven`, the node refuses to join any other. */
  readonly newClusterId: string
  readonly isClusterIdGiven: boolean
  /** A member of an existing cluster that has called this node, if any. */
  readonly calledBy: () => Caller | undefined
  /** False saves the wait for such a call: no other node can know this one. */
  readonly mayBeCalled: boolean
  /** Set if the node has data of a cluster, which it may only join: the explanation for the operator. */
  readonly lossOfLog?: string | undefined
  /** Tells this node's own address without a call to it. */
  readonly own?: {
    describe(): NodeDescription
    /** True if `target` is certainly this node's listener. */
    listensAt(target: RpcTarget): boolean
    advertises(target: RpcTarget): boolean
    /** True if that node has asked this one to describe itself. */
    wasAskedBy(nodeId: number): boolean
  }
  /** Aborted when the node stops: the wait rejects. */
  readonly signal: AbortSignal
}

export interface Formation {
  readonly clusterId: string
  /** Initial membership of this node's log. Empty if the cluster exists and this node is not one of its voters. */
  readonly voters: readonly Voter[]
}

/** Delay between polling rounds. */
const roundMs = 100
/** Rounds before the first log line about missing nodes, and between later ones. */
const roundsBeforeReport = 10
const roundsPerReport = 50
/** Rounds for which a node keeps answering after a conflict, so that its peers detect it too. */
const roundsBeforeRefusal = 5
/** Rounds that new voters wait for a call from an existing cluster. Its members retry at least every 750 ms. */
const roundsForCalls = 10

/**
 * Throws `CoordinationError` if the node stops, if other nodes have other voters in their settings or belong to another
 * cluster, or if another process has this node's id or address.
 */
export async function formQuorum(options: FormationOptions): Promise<Formation> {
  const { voterAddresses, nodeId, timers, logger, signal } = options
  const timeout = new GrowingTimeout()
  let ownAddress: VoterAddress | undefined
  for (let round = 1; ; round++) {
    const found = await unlessAborted(askAll(options, timeout, ownAddress), signal).catch((error: unknown) => {
      throwIfStopped(signal)
      throw error
    })
    throwIfStopped(signal)
    const assumed = ownAddress
    ownAddress = inferOwnAddress(found, assumed, options)
    if (assumed !== undefined && ownAddress !== assumed) continue
    const contradiction = contradictionOf(found, options)
    if (contradiction !== undefined) {
      logger.error({ reason: contradiction }, 'cluster not formed')
      for (let rest = roundsBeforeRefusal; rest > 0; rest--) await pauseUnlessAborted(timers, roundMs, signal)
      throwIfStopped(signal)
      throw new CoordinationError('wrong-cluster', contradiction)
    }
    // An observer may not know the voters yet.
    const formed = found.flatMap(({ description }) =>
      description !== undefined &&
      description.nodeId !== nodeId &&
      description.clusterId !== '' &&
      description.voters.length > 0
        ? [description]
        : [],
    )
    const [first] = formed
    if (first !== undefined) {
      return joinFormed(formed.find((description) => namesAsVoter(description, options)) ?? first, options)
    }
    const missing = found.filter((each) => !isOwn(each, options) && each.description?.clusterId !== '')
    const obstacle = obstacleOf(options)
    if (obstacle === undefined) {
      if (missing.length === 0 && mayDecide(found, round, options)) return decide(found, options)
    } else if (found.every((each) => isOwn(each, options))) throw new CoordinationError('wrong-cluster', obstacle)
    if (round % roundsPerReport === roundsBeforeReport) {
      const waitsFor = missing.map(({ voterAddress, problem, description }) => {
        return `${nameOf(voterAddress)} (${problem ?? `node ${description?.nodeId}, an observer that does not know the voters yet`})`
      })
      if (obstacle !== undefined) logger.error({ waitsFor, reason: obstacle }, 'waiting for a node with the metadata')
      else if (missing.length > 0) logger.info({ waitsFor }, 'waiting for all voters to form a new cluster')
      else
        logger.info(
          { voterAddresses: voterAddresses.map(nameOf) },
          'waiting for another controller to form the new cluster',
        )
    }
    await pauseUnlessAborted(timers, roundMs, signal)
  }
}

/** The reason why this node must not be a voter of a new cluster, if any. */
export function obstacleOf({
  lossOfLog,
  calledBy,
}: Pick<FormationOptions, 'lossOfLog' | 'calledBy'>): string | undefined {
  const caller = calledBy()
  if (lossOfLog !== undefined || caller === undefined) return lossOfLog
  return (
    `Node ${caller.nodeId} of cluster ${caller.clusterId} knows this node, but this node's directory is empty, so it does not form a new cluster. ` +
    "Check that its volume is mounted, and that its settings name the cluster's other controllers. If a majority of voters has lost its disks, " +
    'stop all nodes and run rookery quorum rescue on one that has the metadata' +
    `${caller.hasLog ? `, such as node ${caller.nodeId}` : ''}. ` +
    'To give that cluster up, stop all nodes and run rookery quorum form-anew on each that has data. ' +
    'The runbook "Metadata that is lost or older than the logs" has all steps'
  )
}

/** Result of querying one address. */
interface Found {
  readonly voterAddress: VoterAddress
  /** Undefined if no node or the wrong node answered. `problem` then explains it. */
  readonly description: NodeDescription | undefined
  readonly problem: string | undefined
}

async function askAll(
  { voterAddresses, nodeId, network, messages, own, lossOfLog, newClusterId }: FormationOptions,
  timeout: GrowingTimeout,
  ownAddress: VoterAddress | undefined,
): Promise<readonly Found[]> {
  const clusterId = lossOfLog === undefined ? '' : newClusterId
  return await Promise.all(
    voterAddresses.map(async (voterAddress): Promise<Found> => {
      const { id, target } = voterAddress
      const isOwnAddress =
        voterAddress === ownAddress || ((id === undefined || id === nodeId) && own?.listensAt(target))
      if (isOwnAddress) return { voterAddress, description: own!.describe(), problem: undefined }
      const { description, problem } = await describeNode({ network, messages }, target, nodeId, timeout, clusterId)
      if (description === undefined || id === undefined || description.nodeId === id || id === nodeId) {
        return { voterAddress, description, problem }
      }
      return { voterAddress, description: undefined, problem: `node ${description.nodeId} responds there` }
    }),
  )
}

/**
 * Behind NAT a node may not reach its own address, and its own name may not resolve. If the node has found itself nowhere,
 * its place is the silent one that it advertises. Failing that, it is the only silent one, once a peer has reached the node.
 */
function inferOwnAddress(
  found: readonly Found[],
  assumed: VoterAddress | undefined,
  options: FormationOptions,
): VoterAddress | undefined {
  const { own } = options
  const responses = found.filter(({ voterAddress }) => voterAddress !== assumed)
  if (own === undefined) return undefined
  // With controller.quorum.voters, the id tells the address.
  const known = responses.find((each) => isOwn(each, options))
  if (known !== undefined)
    return assumed === undefined && known.description === undefined ? known.voterAddress : undefined
  if (assumed !== undefined) return assumed
  const silent = responses.filter(
    ({ voterAddress, description }) => voterAddress.id === undefined && description === undefined,
  )
  const advertised = silent.find(({ voterAddress }) => own.advertises(voterAddress.target))
  const ownList = listOf(options.voterAddresses.map(nameOf))
  const isReached = responses.some(
    ({ description }) =>
      description && listOf(description.bootstrapServers) === ownList && own.wasAskedBy(description.nodeId),
  )
  return (advertised ?? (silent.length === 1 && isReached ? silent[0] : undefined))?.voterAddress
}

function isOwn({ voterAddress, description }: Found, { nodeId, incarnationId }: FormationOptions): boolean {
  return voterAddress.id === nodeId || description?.incarnationId === incarnationId
}

/** True if this node chooses the initial voters. All controllers must be known to be empty. */
function mayDecide(found: readonly Found[], round: number, options: FormationOptions): boolean {
  const { voterAddresses, nodeId, isController } = options
  if (!isController || !found.some((each) => isOwn(each, options))) return false
  const ids = found.map(({ voterAddress, description }) => voterAddress.id ?? description?.nodeId ?? nodeId)
  if (nodeId !== Math.min(...ids)) return false
  if (options.mayBeCalled && round <= roundsForCalls) return false
  if (voterAddresses.some(({ id }) => id !== undefined)) return true
  const own = listOf(voterAddresses.map(nameOf))
  return found.every(({ description }) => listOf(description?.bootstrapServers ?? []) === own)
}

/** A human-readable reason why these nodes cannot be one cluster, if there is one. */
function contradictionOf(found: readonly Found[], options: FormationOptions): string | undefined {
  const { voterAddresses, nodeId, incarnationId, newClusterId, isClusterIdGiven } = options
  const clusters = new Map<string, number>(isClusterIdGiven ? [[newClusterId, nodeId]] : [])
  const incarnations = new Map([[nodeId, incarnationId as string]])
  const ours = voterAddresses.every(({ id }) => id === undefined) ? undefined : listOf(voterAddresses.map(nameOf))
  for (const { voterAddress, description } of found) {
    if (description === undefined) continue
    if (voterAddress.id === nodeId && description.nodeId !== nodeId) {
      return `Node ${description.nodeId} responds at ${addressText(voterAddress.target)}, where controller.quorum.voters has node ${nodeId}`
    }
    const known = incarnations.get(description.nodeId)
    if (known !== undefined && known !== description.incarnationId) {
      const where = voterAddress.id === undefined ? '' : `, where controller.quorum.voters has node ${voterAddress.id}`
      return `Two nodes have node.id ${description.nodeId}: another process responds at ${addressText(voterAddress.target)}${where}`
    }
    incarnations.set(description.nodeId, description.incarnationId)
    const theirs = listOf(description.configuredVoters.map(({ id, endpoint }) => `${id}@${endpoint}`))
    // A node without configured voters may belong to the cluster, but cannot form it with this node.
    const isToBeCompared = description.nodeId !== nodeId && (theirs !== '' || description.clusterId === '')
    if (ours !== undefined && isToBeCompared && theirs !== ours) {
      return `controller.quorum.voters differs: node ${nodeId} has ${ours}, node ${description.nodeId} has ${theirs || 'none'}`
    }
    if (description.clusterId !== '') clusters.set(description.clusterId, description.nodeId)
  }
  if (clusters.size < 2) return undefined
  const said = [...clusters].map(([clusterId, node]) => `node ${node} of cluster ${clusterId}`)
  return `These nodes belong to different clusters: ${said.join(', ')}. ${otherClusterAdvice}`
}

function throwIfStopped(signal: AbortSignal): void {
  if (signal.aborted) throw new CoordinationError('stopped', 'The node was stopped before its cluster was formed')
}

function decide(found: readonly Found[], options: FormationOptions): Formation {
  const { nodeId, directoryId, newClusterId, logger } = options
  const voters = new Map<number, Voter>()
  for (const each of found) {
    const { voterAddress, description } = each
    const id = isOwn(each, options) ? nodeId : description!.nodeId
    const disk = id === nodeId ? directoryId : (description!.directoryId as Uuid)
    if (!voters.has(id)) voters.set(id, voterOf(id, disk, addressText(voterAddress.target)))
  }
  const members = [...voters.values()].sort((a, b) => a.id - b.id)
  logger.info({ clusterId: newClusterId, voters: members.map(({ id }) => id) }, 'new cluster formed')
  return { clusterId: newClusterId, voters: members }
}

function joinFormed(description: NodeDescription, options: FormationOptions): Formation {
  const { nodeId, directoryId, isController, logger } = options
  const { clusterId } = description
  if (namesAsVoter(description, options)) {
    logger.info({ clusterId, toldBy: description.nodeId }, 'joined the new cluster')
    return {
      clusterId,
      voters: description.voters.map((each) => voterOf(each.id, each.directoryId as Uuid, each.endpoint)),
    }
  }
  if (!isController) {
    logger.info({ clusterId, toldBy: description.nodeId }, 'found the cluster')
  } else if (description.voters.some(({ id }) => id === nodeId)) {
    const advice =
      `once the quorum has a leader, run ${suggested`rookery quorum add-voter ${nodeId} --replace`}. ` +
      'If most voters have lost their data, it gets none: run rookery quorum rescue on a node that has kept its data'
    logger.warn(
      { clusterId, nodeId, directoryId, advice },
      'this node is a voter under another directory id, so it runs as an observer',
    )
  } else {
    logger.info(
      { clusterId, nodeId, directoryId },
      'joined the cluster as an observer: to make it a voter, run rookery quorum add-voter',
    )
  }
  return { clusterId, voters: [] }
}

function namesAsVoter({ voters }: NodeDescription, { nodeId, directoryId }: FormationOptions): boolean {
  return voters.some((each) => each.id === nodeId && each.directoryId === directoryId)
}

function voterOf(id: number, directoryId: Uuid, endpoint: string): Voter {
  return { id: id as NodeId, directoryId, ...(endpoint === '' ? {} : { endpoint }) }
}

function nameOf({ id, target }: VoterAddress): string {
  return id === undefined ? addressText(target) : `${id}@${addressText(target)}`
}

/** Joins the names in a canonical order. */
function listOf(names: readonly string[]): string {
  return [...names].sort().join(',')
}

import { resolve } from 'node:path'
import { rescuedRecords, rescueSpread } from '../../../control-plane/controller/index.ts'
import { type CopyReport, isOfOtherRescue, type StoredCopy } from '../../../control-plane/coordination/index.ts'
import { defaultRetentionPauseHours, rescueNoteOf, rescueNoteRecords } from '../../../control-plane/metadata/index.ts'
import { lastRescueTerm, type NodeId, type Voter } from '../../../control-plane/raft/index.ts'
import type { NodeDescription } from '../../../control-plane/rpc/index.ts'
import {
  addressText,
  type BrokerId,
  isEveryAddress,
  listText,
  suggested,
  UsageError,
  type Uuid,
} from '../../../foundation/base/index.ts'
import type { ParsedConfig } from '../../../foundation/config/index.ts'
import { keepMetadataLog, noteSeenMetadata, readSeenCounters, setMetadataLogAside } from '../../../storage/log/index.ts'
import { type NodeSummary, summarizeNodes } from './node-summary.ts'
import { type RescueEnvironment, type StoppedNode, withStoppedNode } from './stopped-node.ts'
import { inspectRecords, type StoredRecords } from './stored-records.ts'

interface RescueRequest {
  /** Other voters whose data is intact. Those that run are found without it. */
  readonly survivors: readonly number[]
  readonly execute: boolean
  /** Addresses at which something other than a node of this cluster accepts connections. */
  readonly ignoredAddresses?: readonly string[] | undefined
  /** Defaults to 24. */
  readonly retentionPauseHours?: number | undefined
}

interface Outcome {
  /** The reason why `execute` would be refused. */
  readonly refusal: string | null
  /** The path of the former metadata log, if it was set aside. */
  readonly keptIn: string | null
}

export interface RescueResult extends CopyReport, StoredRecords, Outcome, Pick<NodeSummary, 'unreached'> {
  /** The other nodes that have metadata from before the rescue. */
  readonly nodesToRejoin: readonly number[]
  readonly retentionResumesTimestamp: number
  /** Null unless the rescue was executed. */
  readonly epoch: number | null
}

/** A log that is further ahead has a damaged epoch, which must not use up the 31 bits. */
const maxEpochsAhead = 100_000_000

/** Makes a stopped node the only voter, or only plans that. Throws `UsageError` if it refuses, and has then changed nothing. */
export function rescueQuorum(environment: RescueEnvironment, request: RescueRequest): Promise<RescueResult> {
  const { config, platform } = environment
  const { nodeId } = config
  return withStoppedNode(environment, async (node) => {
    const { newest: copy, directoryId } = node
    const { image } = copy
    if (image.clusterId === '') throw new UsageError(`Node ${nodeId} has no metadata yet: rescue another node`)
    if (copy === node.current && isOnlyVoter(node)) {
      throw new UsageError(`Node ${nodeId} is already the only voter, in epoch ${copy.term}: start it`)
    }
    const formerVoters = otherVotersOf(copy, nodeId)
    const others: number[] = [...formerVoters.keys()]
    const unknown = request.survivors.find((id) => !others.includes(id))
    if (unknown !== undefined) {
      throw new UsageError(`--survivor ${unknown}: expected one of the other voters, ${others.join(', ')}`)
    }
    const summary = await summarizeNodes(environment, node)
    const refusal =
      rescuedElsewhere(node, summary) ??
      livingMajority(node, summary) ??
      stillStarting(summary) ??
      mayBeAlive(summary, request.ignoredAddresses)
    if (refusal !== null && request.execute) throw new UsageError(refusal)

    const running = summary.controllers.filter((each) => hasItsDisk(copy, each)).map((each) => each.nodeId)
    const lost = new Set(others.filter((id) => !request.survivors.includes(id) && !running.includes(id)))
    const brokerIds = [...image.cluster.brokers()].map(({ brokerId }) => brokerId)
    const survivors = brokerIds.filter((id) => !lost.has(id))
    const withMetadata = new Set([
      ...survivors,
      ...request.survivors,
      ...summary.controllers.map((each) => each.nodeId),
    ])
    const { epochsAhead, ...stored } = await inspectRecords(environment, image)
    const timeMs = platform.clock.now()
    const retentionResumesMs =
      timeMs + Math.round((request.retentionPauseHours ?? defaultRetentionPauseHours) * 3_600_000)
    const plan = {
      ...copy.report(lost),
      ...stored,
      unreached: summary.unreached,
      nodesToRejoin: [...withMetadata].filter((id) => id !== nodeId).sort((a, b) => a - b),
      retentionResumesTimestamp: retentionResumesMs,
      refusal,
    }
    if (!request.execute) return { ...plan, epoch: null, keptIn: null }

    const voter = voterOf(copy, config, directoryId)
    const voterIds = copy.voters.map(({ id }): number => id).sort((a, b) => a - b)
    const rank = [...new Set([...voterIds, ...brokerIds, nodeId])].indexOf(nodeId)
    const spread = Math.min(epochsAhead, maxEpochsAhead) + rescueSpread(rank, platform.random)
    const seen = await readSeenCounters(
      platform.files,
      config.logDirs.map((each) => resolve(each)),
    )
    const records = [
      ...rescuedRecords(image, lost, spread, seen),
      ...rescueNoteRecords(image, { timeMs, retentionResumesMs, formerVoters, survivors, awaited: survivors }),
    ]
    const keptIn = await keepUnlessEmpty(environment, node, 'rescued')
    return { ...plan, keptIn, epoch: await node.change((log) => log.rescue(voter, records)) }
  })
}

/** Makes a stopped node follow the quorum that was rescued in `epoch`, or only plans that. Throws as `rescueQuorum` does. */
export function rejoinQuorum(
  environment: RescueEnvironment,
  {
    epoch,
    execute,
    ignoredAddresses,
  }: Pick<RescueRequest, 'execute' | 'ignoredAddresses'> & { readonly epoch: number },
): Promise<Outcome & Pick<CopyReport, 'topics' | 'lastEntry'>> {
  const { nodeId, logDirs } = environment.config
  return withStoppedNode(environment, async (node) => {
    const { current } = node
    const summary = await summarizeNodes(environment, node)
    const rival = summary.controllers.find(
      (each) => isOnlyVoter(node) && isOfOtherRescue(each, { nodeId, term: current.term }),
    )
    const rescued = rival ?? rescuedNodeOf(node, summary)
    const term = lastRescueTerm(rescued?.term ?? epoch)
    // A current voter that dropped its log would forget entries that it has acknowledged.
    const mayGoBack = rival !== undefined || (current !== node.newest && rescued !== undefined && term < current.term)
    if (term <= current.term && !mayGoBack) {
      throw new UsageError(
        `--rejoin ${epoch}: expected the epoch of a rescue that node ${nodeId} missed; it is in epoch ${current.term}`,
      )
    }
    if (term !== epoch)
      throw new UsageError(`--rejoin ${epoch}: expected the epoch that the rescue printed, such as ${term}`)
    const refusal =
      rescued === undefined ? (livingMajority(node, summary) ?? mayBeAlive(summary, ignoredAddresses)) : null
    const { topics, lastEntry } = node.newest.report(new Set())
    const plan = { topics, lastEntry, refusal }
    if (!execute) return { ...plan, keptIn: null }
    if (refusal !== null) throw new UsageError(refusal)
    // The controller would take the metadata of a second rescue for newer metadata of its own, and let this node's logs lead.
    await noteSeenMetadata(
      environment.platform.files,
      logDirs.map((each) => resolve(each)),
      undefined,
    )
    // A log's term and index never fall. Without a log, the node joins as a new observer.
    if (mayGoBack) return { ...plan, keptIn: await setMetadataLogAside(environment, node.directory) }
    const keptIn = await keepUnlessEmpty(environment, node, 'rejoined')
    await node.change((log) => log.rejoin(term))
    return { ...plan, keptIn }
  })
}

function isOnlyVoter({ current: { voters }, directoryId }: StoppedNode): boolean {
  return voters.length === 1 && voters[0]!.directoryId === directoryId
}

/** With their addresses. It includes those that an earlier rescue still waits for. */
function otherVotersOf({ image, voters }: StoredCopy, nodeId: BrokerId): Map<BrokerId, string> {
  const others = new Map(rescueNoteOf(image)?.formerVoters)
  for (const { id, endpoint = '' } of voters) others.set(id as number as BrokerId, endpoint)
  others.delete(nodeId)
  return others
}

/** False for a replacement that the copy does not know yet. */
function hasItsDisk({ voters, image }: StoredCopy, { nodeId, directoryId, incarnationId }: NodeDescription): boolean {
  const broker = image.cluster.broker(nodeId as BrokerId)
  const known: string[] = [...voters.map((voter) => voter.directoryId), ...(broker?.logDirs ?? [])]
  return known.includes(directoryId) || broker?.incarnationId === incarnationId
}

/** A running member of a quorum whose rescue this node has missed. */
function rescuedNodeOf(
  { newest }: StoppedNode,
  { controllers, leaders }: NodeSummary,
): NodeSummary['leaders'][number] | undefined {
  const members = [...leaders, ...controllers.filter(({ voters }) => voters.length > 0)]
  return members.sort((a, b) => b.term - a.term).find(({ term }) => lastRescueTerm(term) > newest.term)
}

function rescuedElsewhere(node: StoppedNode, summary: NodeSummary): string | undefined {
  const rescued = rescuedNodeOf(node, summary)
  if (rescued === undefined) return undefined
  const epoch = lastRescueTerm(rescued.term)
  const remedy = node.current.term === epoch ? 'start this node' : `run this command with --rejoin ${epoch}`
  return `Node ${rescued.nodeId} belongs to a quorum that was rescued already. To join it, ${remedy}`
}

/** Counts this node's own vote too, since starting it may be all that the quorum needs. */
function livingMajority({ current, directoryId }: StoppedNode, { controllers, leaders }: NodeSummary): string | null {
  const remedy = 'so the cluster needs no rescue: start this node'
  if (leaders[0] !== undefined) return `Node ${leaders[0].nodeId} leads a majority of the voters, ${remedy}`
  const peers = controllers.filter(({ term }) => lastRescueTerm(term) === lastRescueTerm(current.term))
  const intact = [directoryId, ...peers.map((each) => each.directoryId)]
  const alive = current.voters.filter((voter) => intact.includes(voter.directoryId)).map(({ id }) => id)
  if (peers.length === 0 || 2 * alive.length <= current.voters.length) return null
  return `Nodes ${listText(alive)} have their data and are a majority of the voters, ${remedy}`
}

function stillStarting({ startingAt }: NodeSummary): string | null {
  if (startingAt === undefined) return null
  return `The node at ${startingAt} is still starting, and may have its data: try again, or stop that node`
}

function mayBeAlive({ undescribed }: NodeSummary, ignored: readonly string[] = []): string | null {
  const found = undescribed.find(({ address }) => !ignored.includes(address))
  if (found === undefined) return null
  const { address, reason } = found
  return (
    `The node at ${address} accepts connections, so it may have its data, but it did not describe itself (${reason}). ` +
    "Check this node's TLS and SASL settings, or stop that node. " +
    `If only a proxy or another program listens there, add ${suggested`--ignore-address ${address}`}`
  )
}

async function keepUnlessEmpty(
  environment: RescueEnvironment,
  { current, directory }: StoppedNode,
  cause: 'rescued' | 'rejoined',
): Promise<string | null> {
  return current.image.clusterId === '' ? null : await keepMetadataLog(environment, directory, cause)
}

function voterOf(
  copy: StoredCopy,
  { nodeId, controllerListeners: [listener], quorumVoters }: ParsedConfig,
  directoryId: Uuid,
): Voter {
  if (listener === undefined) {
    throw new UsageError(`Node ${nodeId} cannot vote: add controller to process.roles, and a CONTROLLER listener`)
  }
  const id = nodeId as number as NodeId
  const host = listener.advertisedHost ?? listener.host
  const named = quorumVoters.find((voter) => voter.nodeId === nodeId)
  const endpoint = isEveryAddress(host)
    ? ((named && addressText(named)) ?? copy.voters.find((voter) => voter.id === id)?.endpoint)
    : addressText({ host, port: listener.advertisedPort ?? listener.port })
  if (endpoint === undefined) {
    throw new UsageError(`advertised.listeners has no ${listener.name}: other nodes need the address of node ${nodeId}`)
  }
  return { id, directoryId, endpoint }
}

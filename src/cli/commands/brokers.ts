import { setTimeout as sleep } from 'node:timers/promises'
import {
  type Cluster,
  describeQuorum,
  findDownNodes,
  RequestRefusedError,
  registeredBrokers,
  removeVoter,
  unregisterController,
} from '../../client/engine/index.ts'
import { counted, partitionName, someOf, suggested, zeroUuid } from '../../foundation/base/index.ts'
import { apis, ErrorCode } from '../../foundation/protocol/index.ts'
import {
  type BrokerListing,
  brokersWithFixedVoters,
  confirmLayout,
  expectAllTopicsVisible,
  listBrokers,
  unregisterBroker,
} from '../../operations/rebalance/index.ts'
import { noteFixedVoters } from '../cluster-changes/fixed-voters.ts'
import { UnsafeOperationError } from '../cluster-changes/moves.ts'
import { type ClusterCommandOptions, withCluster } from '../connection/connect.ts'
import { UsageError } from '../exit.ts'
import { brokersText, note, show, sizeColumn, table } from '../terminal/output.ts'

export async function list(options: ClusterCommandOptions): Promise<void> {
  await withCluster(options, async (cluster) => {
    const brokers = await listBrokers(cluster)
    await show(options, brokers, () =>
      table(
        [
          { title: 'BROKER', value: (broker) => broker.id },
          { title: 'ADDRESS', value: (broker) => broker.address },
          { title: 'RACK', value: (broker) => broker.rack },
          { title: 'STATE', value: (broker) => broker.state },
          { title: 'VOTER', value: ({ isVoter }) => (isVoter === null ? null : isVoter ? 'yes' : 'no') },
          { title: 'REPLICAS', value: (broker) => broker.replicas },
          { title: 'LEADERS', value: (broker) => broker.leaders },
          sizeColumn('SIZE', (broker: BrokerListing) => broker.sizeBytes),
          sizeColumn('FREE', (broker: BrokerListing) => broker.freeBytes),
        ],
        brokers,
      ),
    )
  })
}

export interface RemoveOptions extends ClusterCommandOptions {
  readonly execute?: boolean
  /** In seconds: how long to wait for running brokers to be stopped. */
  readonly wait: number
}

interface Removal {
  readonly id: number
  readonly isVoter: boolean
  /** It is a live broker. */
  readonly isRunning: boolean
}

/**
 * Removes the votes and the registrations of nodes that have no replicas. A vote goes while its node still runs, because the
 * quorum may need that node for the change. A registration goes after the stop, because a running broker registers again.
 */
export async function remove(given: readonly number[], options: RemoveOptions): Promise<void> {
  const ids = [...new Set(given)]
  const executed = options.execute === true
  await withCluster(options, async (cluster) => {
    await expectAllTopicsVisible(cluster)
    await expectNoReplicas(cluster, ids)
    const { nodes, voters } = await planRemoval(cluster, ids)
    const hasQuorum = voters.length > 0
    if (executed) {
      if (hasQuorum) await removeVotes(cluster, ids)
      await waitForStop(cluster, ids, options.wait)
      // Meanwhile a node may have got a new topic, or have joined the quorum again by itself.
      await expectNoReplicas(cluster, ids)
      if (hasQuorum) await removeVotes(cluster, ids)
      for (const id of ids) await unregister(cluster, id)
    }
    await show(options, { executed, nodes, voters }, () =>
      nodes.map((node) => (executed ? `Node ${node.id} removed\n` : previewText(node))).join(''),
    )
    if (nodes.some(({ isVoter }) => isVoter) && voters.length < 3) {
      const advice = 'Give another controller a vote with `rookery quorum add-voter`'
      note(`rookery: A quorum of ${counted(voters.length, 'voter')} does not survive the loss of one. ${advice}`)
    }
    if (executed && nodes.some(({ isVoter }) => isVoter)) await noteFixedVoters(cluster)
    if (!executed) note('Nothing was changed; --execute removes the nodes')
  })
}

function previewText({ id, isVoter, isRunning }: Removal): string {
  const steps = [
    ...(isVoter ? ['remove its vote'] : []),
    ...(isRunning ? ['wait until you stop it'] : []),
    'remove its registration',
  ]
  return `Node ${id} has no replicas. Steps: ${steps.join(', ')}\n`
}

async function expectNoReplicas(cluster: Cluster, ids: readonly number[]): Promise<void> {
  await confirmLayout(cluster)
  const topics = await cluster.retrying(() => cluster.allTopics())
  const held = topics.flatMap(({ name: topic, partitions }) =>
    partitions.filter(({ replicas }) => replicas.some((id) => ids.includes(id))).map((each) => ({ topic, ...each })),
  )
  if (held.length === 0) return
  const holders = ids.filter((id) => held.some(({ replicas }) => replicas.includes(id)))
  const sole = held.filter(({ isr }) => isr.every((id) => ids.includes(id))).map(partitionName)
  const loss = sole.length === 0 ? '' : ` No other broker has all records of ${someOf(sole)}.`
  throw new UnsafeOperationError(
    `Replicas of ${counted(held.length, 'partition')} are still on ${brokersText(holders)}.${loss} ` +
      `Move them first: \`${suggested`rookery brokers drain ${ids.join(',')}`}\``,
  )
}

/** `voters` are those that remain. */
async function planRemoval(cluster: Cluster, ids: readonly number[]): Promise<{ nodes: Removal[]; voters: number[] }> {
  const quorum = await cluster.retrying(() => describeQuorum(cluster))
  const before = quorum?.voters.map(({ id }) => id) ?? []
  const brokers = (await registeredBrokers(cluster)).map(({ id }) => id)
  const known = [...new Set([...brokers, ...before, ...(quorum?.observers.map(({ id }) => id) ?? [])])]
  const unknown = ids.find((id) => !known.includes(id))
  if (unknown !== undefined) {
    throw new UsageError(`There is no node ${unknown}; the nodes are ${known.sort((a, b) => a - b).join(', ')}`)
  }
  const voters = before.filter((id) => !ids.includes(id))
  if (before.length > 0 && voters.length === 0) throw new UnsafeOperationError('No voter would be left')
  if ([...cluster.addresses.keys()].every((id) => ids.includes(id))) {
    throw new UnsafeOperationError('No live broker would be left')
  }
  const leaving = before.filter((id) => ids.includes(id))
  // With a voter down, the quorum could not spare another for its restart.
  const down = await findDownNodes(cluster, quorum)
  const mustNotWait = voters.length > 1 && leaving.some((id) => down.includes(id))
  const fixed = leaving.length > 0 && !mustNotWait ? await brokersWithFixedVoters(cluster, ids) : []
  if (fixed.length > 0) {
    throw new UnsafeOperationError(
      `controller.quorum.voters is set on ${brokersText(fixed)}, and would name a node that is no voter. ` +
        'Replace it with controller.quorum.bootstrap.servers on every node, and restart them one by one',
    )
  }
  return {
    nodes: ids.map((id) => ({ id, isVoter: before.includes(id), isRunning: cluster.addresses.has(id) })),
    voters,
  }
}

/** Silent voters go first, since each removal needs a majority of the remaining ones. */
async function removeVotes(cluster: Cluster, ids: readonly number[]): Promise<void> {
  const deadlineMs = performance.now() + cluster.timeoutMs
  for (;;) {
    const quorum = await cluster.retrying(() => describeQuorum(cluster))
    if (quorum === null)
      throw new UnsafeOperationError('The quorum has no leader. Run the command again when it has one')
    const [voter] = quorum.voters
      .filter(({ id }) => ids.includes(id))
      .sort((left, right) => left.lastFetchTimestamp - right.lastFetchTimestamp)
    if (voter === undefined) return
    try {
      await removeVoter(cluster, { id: voter.id, directoryId: voter.directoryId ?? zeroUuid })
    } catch (error) {
      // A new leader has not yet heard from the others, or a lost response hid the success.
      const isDenied =
        error instanceof RequestRefusedError && error.errorCode === ErrorCode.CLUSTER_AUTHORIZATION_FAILED
      if (isDenied || performance.now() > deadlineMs) throw error
      await sleep(pollMs)
    }
  }
}

const pollMs = 250

async function waitForStop(cluster: Cluster, ids: readonly number[], seconds: number): Promise<void> {
  const deadlineMs = performance.now() + seconds * 1000
  for (let isFirst = true; ; isFirst = false) {
    await cluster.retrying(() => cluster.refresh([]))
    const running = ids.filter((id) => cluster.addresses.has(id))
    if (running.length === 0) return
    if (performance.now() >= deadlineMs) {
      throw new UnsafeOperationError(
        `Still running: ${brokersText(running)}. Stop the process, and run the command again`,
      )
    }
    if (isFirst) note(`Stop ${brokersText(running)} now. Waiting for up to ${seconds} s`)
    await sleep(pollMs)
  }
}

async function unregister(cluster: Cluster, id: number): Promise<void> {
  await cluster.retrying(() => unregisterBroker(cluster, id))
  if (!(await cluster.retrying(() => cluster.any())).serves(apis.UnregisterController)) return
  await cluster
    .retrying(() => unregisterController(cluster, id))
    .catch((error: unknown) => {
      // An older cluster keeps the controller's registration.
      if (!(error instanceof RequestRefusedError && error.errorCode === ErrorCode.UNSUPPORTED_VERSION)) throw error
    })
}

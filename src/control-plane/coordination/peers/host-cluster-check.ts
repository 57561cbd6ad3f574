import { addressText, suggested } from '../../../foundation/base/index.ts'
import { pauseUnlessAborted, type Timers } from '../../../foundation/platform/index.ts'
import { lastRescueTerm } from '../../raft/index.ts'
import type { NodeDescription, NodeMessages, RpcNetwork, RpcTarget } from '../../rpc/index.ts'
import { CoordinationError } from '../coordination-error.ts'
import { describeNode } from './describe-node.ts'
import { GrowingTimeout } from './growing-timeout.ts'
import { isOfOtherRescue } from './identity.ts'

interface HostClusterCheckOptions {
  readonly network: RpcNetwork
  readonly messages: NodeMessages
  readonly timers: Timers
  readonly own: NodeDescription
  /** The metadata directory, for the message. */
  readonly directory: string
  /** The other controllers that the settings name. */
  readonly targets: readonly RpcTarget[]
  readonly signal: AbortSignal
}

const intervalMs = 2000

/**
 * Finds out whether a node that is its log's only voter was given the volume of another cluster. Such a node needs no
 * peer, so nothing else would keep it from serving that cluster at this one's address.
 */
export class HostClusterCheck {
  readonly #options: HostClusterCheckOptions
  readonly #timeout = new GrowingTimeout()

  constructor(options: HostClusterCheckOptions) {
    this.#options = options
  }

  /**
   * Asks the other controllers, and throws `CoordinationError` if they expect this node in another cluster. It goes on asking
   * until one of them belongs to this node's cluster. A later error goes to `onFound`.
   */
  async start(onFound: (error: Error) => void): Promise<void> {
    if (!(await this.#isConfirmed(true))) this.#repeat().catch(onFound)
  }

  async #repeat(): Promise<void> {
    const { timers, signal } = this.#options
    do await pauseUnlessAborted(timers, intervalMs, signal)
    while (!signal.aborted && !(await this.#isConfirmed()))
  }

  /** Only a starting node gives way to a second rescue. One that runs may have taken writes, and added voters. */
  async #isConfirmed(isStarting = false): Promise<boolean> {
    const { own, targets, directory, signal } = this.#options
    const responses = await Promise.all(
      targets.map(async (target) => ({
        target,
        ...(await describeNode(this.#options, target, own.nodeId, this.#timeout)),
      })),
    )
    const others = responses.filter(({ description }) => description?.incarnationId !== own.incarnationId)
    for (const { description } of isStarting ? others : []) {
      if (description?.clusterId !== own.clusterId || !isOfOtherRescue(description, own)) continue
      throw new CoordinationError(
        'wrong-cluster',
        `Nodes ${own.nodeId} and ${description.nodeId} were both rescued, and would form two clusters. While node ${description.nodeId} runs, ` +
          `run this on node ${own.nodeId}, and start it again: ${suggested`rookery quorum rescue --rejoin ${lastRescueTerm(description.term)} --execute`}`,
      )
    }
    const isOurs = others.some(({ description }) => description?.clusterId === own.clusterId)
    if (isOurs || others.length === 0 || signal.aborted) return true
    const foreign = others.filter(({ description }) => description !== undefined && description.voters.length > 0)
    // One node of another cluster may be the one with the wrong volume, unless that cluster counts on this node.
    const foreignPeer =
      2 * foreign.length > others.length + 1
        ? foreign[0]
        : foreign.find(({ description }) => description!.voters.some(({ id }) => id === own.nodeId))
    if (foreignPeer === undefined) return false
    throw new CoordinationError(
      'wrong-cluster',
      `Directory ${directory} belongs to cluster ${own.clusterId}, but the controller at ${addressText(foreignPeer.target)} ` +
        `belongs to cluster ${foreignPeer.description!.clusterId}. Mount this node's own volume, or correct controller.quorum.bootstrap.servers. ` +
        'If this node was rescued and the other controllers have formed a new cluster, stop them and give them empty directories',
    )
  }
}

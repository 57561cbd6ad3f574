import { addressText } from '../../../foundation/base/index.ts'
import type { Timer, Timers } from '../../../foundation/platform/index.ts'
import { isAcrossRescue } from '../../raft/index.ts'
import type { NodeDescription, NodeMessages, RpcNetwork, RpcTarget } from '../../rpc/index.ts'
import { describeNode } from './describe-node.ts'
import { GrowingTimeout } from './growing-timeout.ts'

export interface ContactsOptions {
  readonly network: RpcNetwork
  readonly messages: NodeMessages
  readonly timers: Timers
  readonly nodeId: number
  readonly clusterId: () => string
  /** `controller.quorum.bootstrap.servers`. */
  readonly servers: readonly RpcTarget[]
  /** Whether this node knows who leads. */
  readonly hasLeader: () => boolean
  /** Nodes of this cluster, and where each is: at least one. */
  readonly onFound: (nodes: readonly { readonly id: number; readonly endpoint: string }[]) => void
}

const intervalMs = 500

/**
 * Discovers the voters through the bootstrap servers. While no leader is known, asks each server for its identity and
 * the voters it knows.
 */
export class Contacts {
  readonly #options: ContactsOptions
  #timer: Timer | undefined
  #isStopped = false
  readonly #timeout = new GrowingTimeout()

  constructor(options: ContactsOptions) {
    this.#options = options
  }

  start(): void {
    void this.#look()
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  async #look(): Promise<void> {
    const { timers, hasLeader } = this.#options
    if (!hasLeader()) await this.#askAll()
    if (!this.#isStopped) this.#timer = timers.set(intervalMs, () => void this.#look())
  }

  async #askAll(): Promise<void> {
    const { servers, nodeId, clusterId, onFound } = this.#options
    const found = await Promise.all(
      servers.map(async (target) => ({
        target,
        description: (await describeNode(this.#options, target, nodeId, this.#timeout, clusterId())).description,
      })),
    )
    if (this.#isStopped) return
    // A server that is cut off must not slow down the rounds in which others respond.
    if (found.some(({ description }) => description !== undefined)) this.#timeout.reset()
    const nodes = new Map<number, string>()
    const newestTerm = Math.max(
      ...found.map(({ description }) => (description?.clusterId === clusterId() ? description.term : 0)),
    )
    // Old voters that came back after a rescue may have a leader, and an empty node would follow it.
    const isOurs = (description: NodeDescription) =>
      description.clusterId === clusterId() && !isAcrossRescue(description.term, newestTerm)
    for (const { description } of found) {
      if (description === undefined || !isOurs(description)) continue
      for (const { id, endpoint } of description.voters) if (endpoint !== '') nodes.set(id, endpoint)
    }
    // An address that answered takes precedence over a reported one.
    for (const { target, description } of found) {
      if (description !== undefined && isOurs(description)) nodes.set(description.nodeId, addressText(target))
    }
    nodes.delete(nodeId)
    if (nodes.size > 0) onFound([...nodes].map(([id, endpoint]) => ({ id, endpoint })))
  }
}

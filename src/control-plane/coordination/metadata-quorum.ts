import type { BrokerId } from '../../foundation/base/index.ts'
import type { BrokerRegistration, ControllerResponse } from '../controller/index.ts'
import type { MetadataDelta, MetadataImage } from '../metadata/index.ts'
import type { ControllerRequestKind, ControllerRequests } from './controller-channel.ts'

/**
 * This node's member of the metadata quorum, as its broker sees it: what was committed comes in order, requests go to
 * controllers. It may be on the broker's event loop (`LocalQuorum`) or in a thread of its own, in which case this view
 * lags slightly. Nothing here is synchronous with Raft.
 */
export interface MetadataQuorum {
  readonly state: QuorumState
  /** The committed metadata received so far. */
  readonly image: MetadataImage
  /** Once, before `start`. */
  listen(listener: QuorumListener): void
  /**
   * Resolves when what is known to be committed has come to the listener. Rejects with the error when it can't go on.
   * ZooKeeper mode needs `registration` for the broker's znode.
   */
  start(registration?: BrokerRegistration): Promise<void>
  /**
   * Asks the controller on the node `controller`, which may be this one. A refusal is a response, and so is that the
   * node was not reached. Rejects when a decision has a bug, and when the quorum has ended on this node.
   */
  ask<Kind extends ControllerRequestKind>(
    controller: BrokerId,
    kind: Kind,
    request: ControllerRequests[Kind]['request'],
    timeoutMs: number,
  ): Promise<ControllerResponse<ControllerRequests[Kind]['response']>>
  /** See `Coordination.pingZooKeeper`. */
  pingZooKeeper?(): Promise<boolean>
  /** Transfers leadership to the most up-to-date voter. No effect without one, on a follower, or after an error. */
  transferLeadership(): Promise<void>
  /** From now on a write that finds the disk full waits for room, where this node is the only voter. */
  waitForRoom(): void
  /**
   * Resolves when nothing of it runs any more and its storage is closed. Harmless when called again, and after an error.
   */
  stop(): Promise<void>
}

export interface QuorumState {
  /** Null if no leader is known. */
  readonly leaderId: BrokerId | null
  readonly term: number
  /** This node leads and has applied all earlier entries, so its controller is active. */
  readonly isActive: boolean
  /** A write found the disk full, and is made again when there is room: until then nothing is stored. */
  readonly waitsForRoom: boolean
  /** Duration of the running write of the metadata log, in steps of some ticks. Absent or 0 unless it is slow. */
  readonly slowWriteMs?: number
  /** A sentence for users. Set while ZooKeeper is not reached. */
  readonly outageReason?: string
}

/** An exception thrown by the listener stops the node. */
export interface QuorumListener {
  /** Called once per step, in order. `image` is the new `MetadataQuorum.image`. */
  onStep(delta: MetadataDelta, image: MetadataImage): void
  /** Called after a step has been fully handled on this node, and when `state` changes. */
  onChange(): void
  /** Called once on a fatal error. The process must exit to keep Raft's guarantees. */
  onError(error: Error): void
}

import { assert, type BrokerId, errorOf } from '../../../foundation/base/index.ts'
import type { Clock, MemoryLimits, Random, Timers } from '../../../foundation/platform/index.ts'
import type { Logger, Metrics } from '../../../foundation/telemetry/index.ts'
import type { ConfigRules, ControllerResponse, ControllerSettings, RecordSink } from '../../controller/index.ts'
import {
  ActiveController,
  ControllerActivation,
  declareElectionMetrics,
  type PeerContact,
  type Witnesses,
} from '../../controller/index.ts'
import { encodeRecords, type MetadataImage } from '../../metadata/index.ts'
import type { Entry, Leadership, RaftNode, Snapshot } from '../../raft/index.ts'
import { RpcError } from '../../rpc/index.ts'
import type { ControllerChannel, ControllerRequestKind, ControllerRequests } from '../controller-channel.ts'
import { ControllerClient } from '../controller-client.ts'
import { CoordinationError } from '../coordination-error.ts'
import { Gate } from '../gate.ts'
import { ControllerLifecycle, type ControllerLifecycleOptions } from '../lifecycle/controller-lifecycle.ts'
import { MetadataLoader } from '../metadata-loader.ts'
import type { MetadataQuorum, QuorumListener, QuorumState } from '../metadata-quorum.ts'
import { loadEntries, loadSnapshot } from './entry-loading.ts'
import { type EndpointCheck, LeaderChannel } from './quorum-requests.ts'
import { RescueFollowUp } from './rescue-follow-up.ts'
import { SnapshotSchedule } from './snapshot-schedule.ts'

/** Client for controllers on other nodes. */
export interface RemoteControllers {
  /** Throws `RpcError`: nobody knows whether the request got there. */
  ask<Kind extends ControllerRequestKind>(
    controller: BrokerId,
    kind: Kind,
    request: ControllerRequests[Kind]['request'],
    timeoutMs: number,
  ): Promise<ControllerResponse<ControllerRequests[Kind]['response']>>
}

export interface LocalQuorumOptions {
  /** Not started yet: it is started and stopped here. */
  readonly raft: RaftNode
  readonly platform: {
    readonly clock: Clock
    readonly timers: Timers
    readonly random: Random
    readonly memory?: MemoryLimits
  }
  readonly logger: Logger
  readonly metrics?: Metrics
  /** Undefined where this node is the whole quorum. */
  readonly remote?: RemoteControllers
  readonly checkEndpoint?: EndpointCheck
  /** Last contacts with peers, which seed the broker sessions when this node becomes the controller. */
  readonly contacts?: () => Iterable<PeerContact>
  readonly witnesses?: Witnesses | undefined
  /** The node's id, also of one that is no broker. */
  readonly brokerId: BrokerId
  /** The local broker has its own event loop and can hang independently, so its session can expire. */
  readonly isBrokerApart?: boolean
  /** Registration details, for a node that has the controller role and peers. */
  readonly asController?: Pick<ControllerLifecycleOptions, 'registration' | 'directoryId' | 'endpoint' | 'joins'> & {
    readonly isBroker: boolean
  }
  /** From this node's meta.properties. A new log gets it in its first entry; one that has another is refused. */
  readonly clusterId: string
  readonly controller: ControllerSettings
  readonly configRules: ConfigRules
  /** `broker.session.timeout.ms`. */
  readonly sessionTimeoutMs: number
  /**
   * `leader.imbalance.check.interval.seconds`, in ms. Undefined: leaderships are not given back to preferred replicas
   * by themselves (`auto.leader.rebalance.enable`).
   */
  readonly leaderBalanceIntervalMs?: number | undefined
  /** `metadata.log.max.record.bytes.between.snapshots`. */
  readonly maxBytesBetweenSnapshots: number
  /** `metadata.log.max.snapshot.interval.ms`; 0 for no limit. */
  readonly maxSnapshotIntervalMs: number
  /** Defaults to 10,000. Limits the entries replayed at startup. */
  readonly maxEntriesBetweenSnapshots?: number
}

/** Receives Raft's raw entries and snapshots. */
export interface CommitListener {
  onCommitted(entries: readonly Entry[]): void
  onSnapshot(snapshot: Snapshot): void
}

/**
 * The local member of the metadata quorum: Raft, the controller, sessions, timers and snapshots. They share an event
 * loop, so a decision gets its index at once. A committed entry is handled in this order: image and delta, the
 * listener, the active controller's responses, requests that waited for the image.
 */
export class LocalQuorum implements MetadataQuorum {
  readonly #options: LocalQuorumOptions
  readonly #raft: RaftNode
  readonly #logger: Logger
  readonly #loader: MetadataLoader
  readonly #controller: ActiveController
  readonly #activation: ControllerActivation
  readonly #leader: LeaderChannel
  readonly #snapshots: SnapshotSchedule
  readonly #gate: Gate
  #listener: QuorumListener | undefined
  #onBrokersChanged: (() => void) | undefined
  #controllerLifecycle: ControllerLifecycle | undefined
  #rescueFollowUp: RescueFollowUp | undefined
  /** The term in which this node last tried to resign. */
  #resignedTerm: number | undefined
  /** The image when this node last won an election. Undefined once its controller is active. */
  #imageAtElection: MetadataImage | undefined
  #isStopping = false
  #error: Error | undefined

  /** `commits`, where it is given, hears of everything before the listener does. */
  constructor(options: LocalQuorumOptions, commits?: CommitListener) {
    const { raft, platform, logger, clusterId, sessionTimeoutMs, configRules, isBrokerApart = false } = options
    this.#options = options
    this.#raft = raft
    this.#logger = logger
    this.#loader = new MetadataLoader(
      clusterId,
      (delta, image) => {
        this.#listener?.onStep(delta, image)
        if (delta.changedBrokers.size > 0) this.#onBrokersChanged?.()
      },
      platform.memory,
    )
    if (options.metrics !== undefined) declareElectionMetrics(options.metrics)
    this.#controller = new ActiveController({
      sink: this.#makeSink(),
      logger,
      metrics: options.metrics,
      platform,
      settings: options.controller,
      configRules,
      clusterId,
      voterIds: () => raft.state.membership.voters.map(({ id }) => id),
      divergedIds: () => raft.divergedIds,
      localBrokerId: isBrokerApart ? undefined : options.brokerId,
      sessionTimeoutMs,
      witnesses: options.witnesses,
      resignFor: (brokerId) => brokerId === options.brokerId && this.resign('stalled-disk'),
      onError: (error) => this.#onError(error),
    })
    this.#activation = new ControllerActivation(this.#controller, options)
    this.#leader = new LeaderChannel(raft, this.#controller, options.checkEndpoint)
    this.#gate = new Gate(platform)
    this.#snapshots = new SnapshotSchedule({
      limits: {
        maxBytes: options.maxBytesBetweenSnapshots,
        maxIntervalMs: options.maxSnapshotIntervalMs,
        maxEntries: options.maxEntriesBetweenSnapshots ?? 10_000,
      },
      platform,
      image: () => this.#loader.image,
      save: (index, data) => raft.takeSnapshot(index, data),
    })
    raft.onCommitted((entries) => {
      commits?.onCommitted(entries)
      this.#onCommitted(entries)
    })
    raft.onSnapshot((snapshot) => {
      commits?.onSnapshot(snapshot)
      this.#onSnapshot(snapshot)
    })
    raft.onLeadership((leadership) => this.#onLeadership(leadership))
    raft.onLeaderChange((leaderId) => {
      // A sole voter has no predecessor. It only replays what it has reported before its restart.
      const inherits = (leaderId as number | null) === options.brokerId && raft.state.membership.voters.length > 1
      this.#imageAtElection = inherits ? this.image : undefined
      this.#changed()
    })
    raft.onWriteStall(() => {
      // Requests that wait for this controller must go to the new one now, however long the write takes.
      if (raft.writeStall.leader !== undefined) this.#activation.end()
      this.#changed()
    })
    raft.onError((error) => this.#onError(error))
    raft.onFullDisk(() => {
      if (this.#isStopping) void raft.stop()
      this.#changed()
    })
  }

  get state(): QuorumState {
    const { state, writeStall, waitsForRoom } = this.#raft
    const { id, term } = writeStall.leader ?? { id: state.leaderId, term: state.term }
    return {
      leaderId: id as BrokerId | null,
      term,
      isActive: this.#controller.loop.head !== undefined,
      waitsForRoom,
      slowWriteMs: waitsForRoom ? 0 : writeStall.durationMs,
    }
  }

  get image(): MetadataImage {
    return this.#loader.image
  }

  /** This node's controller, for requests of others: it refuses them while it isn't active. */
  get controller(): ControllerChannel {
    return this.#leader
  }

  listen(listener: QuorumListener): void {
    assert(this.#listener === undefined, 'a quorum has one listener')
    this.#listener = listener
  }

  /** Brokers were registered, or changed, as `image` shows. */
  onBrokersChanged(listener: () => void): void {
    this.#onBrokersChanged = listener
  }

  /** The process of a node was seen to have ended: the active controller, now or soon, fences its broker at once. */
  onNodeCrashed(node: BrokerId): void {
    this.#activation.onNodeCrashed(node)
  }

  onNodeConnected(node: BrokerId): void {
    this.#activation.onNodeConnected(node)
  }

  /** A node may have got its second witness. */
  onWitness(): void {
    this.#activation.fenceMissed()
  }

  /** Begins to pass the quorum's leadership on. Returns false if there is nothing to do, or it was tried in this term. */
  resign(cause: 'stalled-disk' | 'broker-unreachable'): boolean {
    const { role, term, membership } = this.#raft.state
    if (role !== 'leader' || membership.voters.length < 2 || this.#resignedTerm === term) return false
    this.#resignedTerm = term
    this.#logger.warn({ cause }, 'controller resigns')
    void this.#raft.transferLeadership()
    return true
  }

  async start(): Promise<void> {
    const { platform, asController, brokerId } = this.#options
    await this.#raft.start()
    if (asController === undefined) return
    const client = new ControllerClient({ quorum: this, brokerId, gate: this.#gate, platform })
    this.#controllerLifecycle = new ControllerLifecycle({
      ...asController,
      ask: (kind, request, deadlineMs) => client.ask(kind, request, deadlineMs),
      platform,
      logger: this.#logger,
      raft: () => this.#raft.state,
      awaitsBroker: () => asController.isBroker && this.image.cluster.broker(brokerId) === undefined,
      isListed: () => [...this.image.cluster.controllers()].some(({ controllerId }) => controllerId === brokerId),
    })
    this.#controllerLifecycle.start()
  }

  async ask<Kind extends ControllerRequestKind>(
    controller: BrokerId,
    kind: Kind,
    request: ControllerRequests[Kind]['request'],
    timeoutMs: number,
  ): Promise<ControllerResponse<ControllerRequests[Kind]['response']>> {
    const { brokerId, remote } = this.#options
    if (controller === brokerId || remote === undefined) return await this.#leader.ask(kind, request)
    try {
      return await remote.ask(controller, kind, request, timeoutMs)
    } catch (error) {
      if (!(error instanceof RpcError)) throw error
      this.#logger.debug({ controller, kind, reason: error.message }, 'controller not reached')
      return { ok: false, reason: 'not-controller', mayBeStored: error.reason !== 'connection-refused' }
    }
  }

  async transferLeadership(): Promise<void> {
    const { role, membership } = this.#raft.state
    if (role === 'leader' && membership.voters.length > 1)
      this.#logger.info({ cause: 'broker-stopped' }, 'controller resigns')
    await this.#raft.transferLeadership() // does nothing where there is nobody to take it
  }

  /** Ends this node's part in the quorum, as after an error of its log. */
  fail(error: Error): void {
    this.#onError(error)
  }

  waitForRoom(): void {
    this.#raft.waitForRoom()
  }

  async stop(): Promise<void> {
    this.#giveUp(new CoordinationError('stopped', 'The node is stopping'))
    this.#isStopping = true
    if (this.#raft.waitsForRoom) await this.#raft.stop() // a snapshot may be waiting for disk space
    this.#raft.stopWaiting() // or for a write that has no file descriptor
    await this.#snapshots.stop()
    await this.#raft.stop()
  }

  #giveUp(reason: Error): void {
    this.#controllerLifecycle?.stop()
    this.#rescueFollowUp?.stop()
    this.#gate.close(reason)
    this.#activation.end()
  }

  #onCommitted(entries: readonly Entry[]): void {
    loadEntries(this.#loader, entries)
    this.#snapshots.onCommitted(entries)
    this.#afterApply()
  }

  #onSnapshot(snapshot: Snapshot): void {
    loadSnapshot(this.#loader, snapshot)
    this.#afterApply()
  }

  #afterApply(): void {
    this.#activation.onStored(this.#loader.image.index)
    this.#controller.loop.rebaseOn(this.#loader.image)
    this.#changed()
  }

  #changed(): void {
    this.#listener?.onChange()
    this.#gate.notify()
  }

  /** Raft says 'leader' only once all that was before is applied here: the image is then the head. */
  #onLeadership({ isLeader, term, cause, previousId }: Leadership): void {
    this.#rescueFollowUp?.stop()
    if (isLeader) {
      this.#logger.info({ controllerEpoch: term, cause, previousId }, 'became the controller')
      this.#controller.reportInherited(this.#imageAtElection ?? this.image, this.image)
      this.#imageAtElection = undefined
      this.#activation.begin(term, this.#loader.image, this.#options.contacts?.())
      const { raft, platform, logger } = this.#options
      const { loop } = this.#controller
      this.#rescueFollowUp = new RescueFollowUp({ raft, loop, leader: this.#leader, timers: platform.timers, logger })
      this.#rescueFollowUp.run().catch((error: unknown) => this.#onError(error))
    } else {
      this.#logger.info({ controllerEpoch: term, cause }, 'no longer the controller')
      this.#activation.end()
    }
    this.#changed()
  }

  /** The sink checks the term: Raft may have stepped down, and even been re-elected, before it tells the controller. */
  #makeSink(): RecordSink {
    const raft = this.#raft
    return {
      nextIndex: () => raft.state.lastIndex + 1,
      append: (records) => {
        const { role, term } = raft.state
        if (role !== 'leader' || term !== this.#activation.controllerEpoch) return 'not-controller'
        const proposed = raft.proposeNow(encodeRecords(records))
        if (proposed.ok) return 'appended'
        return proposed.reason === 'busy' ? 'full' : 'not-controller'
      },
    }
  }

  #onError(cause: unknown): void {
    if (this.#error !== undefined) return
    this.#error = errorOf(cause)
    this.#giveUp(new CoordinationError('stopped', 'The metadata quorum has failed on this node', { cause }))
    this.#listener?.onError(this.#error)
  }
}

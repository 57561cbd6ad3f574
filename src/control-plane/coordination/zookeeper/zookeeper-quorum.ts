import { assert, type BrokerId, errorOf, type Uuid, unlessAborted } from '../../../foundation/base/index.ts'
import {
  type BrokerRegistration,
  type ControllerResponse,
  declareElectionMetrics,
  isActive,
} from '../../controller/index.ts'
import { decodeRecords, type MetadataImage } from '../../metadata/index.ts'
import { type MetadataUpdate, type NodeMessages, RpcError, type RpcNetwork, type RpcTarget } from '../../rpc/index.ts'
import type { ControllerChannel, ControllerRequestKind, ControllerRequests } from '../controller-channel.ts'
import { MetadataLoader } from '../metadata-loader.ts'
import type { MetadataQuorum, QuorumListener, QuorumState } from '../metadata-quorum.ts'
import { ControllerCalls, respondAsController } from '../peers/controller-calls.ts'
import { ZooKeeperError, type ZooKeeperSession } from './client/session.ts'
import { Election } from './election.ts'
import type { Ensemble, JoiningBroker } from './ensemble.ts'
import type { Mandate } from './fenced-writer.ts'
import { followFeed } from './metadata-feed.ts'
import { failedWith, serialized } from './retries.ts'
import { type ControllerFacts, paths, ZnodeError } from './znodes.ts'
import {
  type MandateEnd,
  notController,
  type Predecessor,
  ZooKeeperController,
  type ZooKeeperControllerOptions,
} from './zookeeper-controller.ts'

interface ZooKeeperQuorumOptions extends ZooKeeperControllerOptions {
  readonly ensemble: Ensemble
  readonly network: RpcNetwork
  readonly messages: NodeMessages
  /** This broker's gRPC endpoint. */
  readonly target: RpcTarget
  readonly directoryId: Uuid
  readonly storedTopics: JoiningBroker['storedTopics']
  /** Aborting it cancels `start`. */
  readonly signal: AbortSignal
}

const refusing: ControllerChannel = { ask: async () => notController }

/** A broker's view of a cluster that ZooKeeper coordinates. It outlasts sessions and controllers. */
export class ZooKeeperQuorum implements MetadataQuorum {
  readonly #options: ZooKeeperQuorumOptions
  readonly #loader: MetadataLoader
  readonly #calls: ControllerCalls
  readonly #stopping = new AbortController()
  readonly #registered = Promise.withResolvers<void>()
  #listener: QuorumListener | undefined
  #sessions: Promise<void> | undefined
  #session: ZooKeeperSession | undefined
  #election: Election | undefined
  #known: ControllerFacts | undefined
  /** Set while this broker is the controller. */
  #local: ZooKeeperController | undefined
  #following: AbortController | undefined
  #predecessor: Predecessor | undefined
  #isStarted = false
  #isLeaving = false
  #seenWriteCount = 0
  /** Runs after each update, so that a restored ensemble can be told even within one controller epoch. */
  readonly #noteWriteCount = serialized(
    async () => {
      const writes = await this.#session?.exists(paths.writes)
      this.#seenWriteCount = Math.max(this.#seenWriteCount, writes?.version ?? 0)
    },
    () => undefined, // The session has ended, and a lower count is safe.
  )

  constructor(options: ZooKeeperQuorumOptions) {
    this.#options = options
    this.#loader = new MetadataLoader(
      options.clusterId,
      (delta, image) => this.#listener?.onStep(delta, image),
      options.platform.memory,
    )
    if (options.metrics !== undefined) declareElectionMetrics(options.metrics)
    this.#calls = new ControllerCalls({ ...options, clusterId: () => options.clusterId })
  }

  /** Without a connection to ZooKeeper, no controller is assumed. */
  get state(): QuorumState {
    const shared = { term: this.#known?.controllerEpoch ?? this.image.term, waitsForRoom: false }
    if (this.#session?.state !== 'connected') {
      return { ...shared, leaderId: null, isActive: false, outageReason: this.#options.ensemble.outageReason }
    }
    return { ...shared, leaderId: this.#known?.brokerId ?? null, isActive: this.#local?.isActive === true }
  }

  get image(): MetadataImage {
    return this.#loader.image
  }

  listen(listener: QuorumListener): void {
    this.#listener = listener
  }

  /** Resolves when the broker has its znode. */
  async start(registration?: BrokerRegistration): Promise<void> {
    assert(registration !== undefined, 'every node is a broker in ZooKeeper mode')
    this.#sessions = this.#keepSessions(registration).catch((error: unknown) => this.#onError(error))
    await unlessAborted(this.#registered.promise, this.#options.signal)
    this.#isStarted = true
  }

  async ask<Kind extends ControllerRequestKind>(
    controller: BrokerId,
    kind: Kind,
    request: ControllerRequests[Kind]['request'],
    timeoutMs: number,
  ): Promise<ControllerResponse<ControllerRequests[Kind]['response']>> {
    if (this.#known?.brokerId !== controller) return notController
    if (this.#local !== undefined) return await this.#local.ask(kind, request)
    try {
      return await this.#calls.ask(this.#known.target, kind, request, timeoutMs)
    } catch (error) {
      if (!(error instanceof RpcError)) throw error
      return { ...notController, mayBeStored: error.reason !== 'connection-refused' }
    }
  }

  /** Answers another broker's call. Throws `RpcError`. */
  async respond(method: 'Ask' | 'Follow', bytes: Buffer): Promise<Uint8Array> {
    const { messages, clusterId } = this.#options
    if (method === 'Ask') return await respondAsController(bytes, messages, this.#local ?? refusing, clusterId)
    const request = messages.followRequest.decode(bytes)
    if (request.clusterId !== clusterId) throw new RpcError('refused-by-peer', 'This broker belongs to another cluster')
    if (this.#local === undefined) throw new RpcError('not-controller', 'This broker is not the controller')
    return messages.metadataUpdate.encode(await this.#local.feed.next(request.afterIndex))
  }

  /** Uses `sync`, which needs the ensemble's leader. A server that is cut off together with this broker would still answer a read. */
  async pingZooKeeper(): Promise<boolean> {
    if (this.#session === undefined) return false
    return await this.#session.sync('/').then(
      () => true,
      () => false,
    )
  }

  /** The last broker stays the controller, so that requests in flight are answered. */
  async transferLeadership(): Promise<void> {
    const others = [...this.image.cluster.brokers()].filter(({ brokerId }) => brokerId !== this.#options.brokerId)
    if (!others.some(({ brokerId }) => isActive(this.image, brokerId))) return
    this.#isLeaving = true
    if (this.#local !== undefined) this.#options.logger.info({ cause: 'broker-stopped' }, 'controller resigns')
    this.#endMandate('leadership-transfer')
    this.#election?.abdicate()
  }

  waitForRoom(): void {
    // The metadata is not on this node's disk.
  }

  async stop(): Promise<void> {
    this.#halt()
    await this.#sessions
  }

  #halt(): void {
    this.#stopping.abort()
    this.#leaveElection()
    this.#following?.abort()
    this.#calls.close()
  }

  async #keepSessions(registration: BrokerRegistration): Promise<void> {
    const { ensemble, logger } = this.#options
    const { signal } = this.#stopping
    const expiries = this.#options.metrics?.counter('ZooKeeperExpiresPerSec')
    const disconnects = this.#options.metrics?.counter('ZooKeeperDisconnectsPerSec')
    const seen = () => ({ controllerEpoch: this.image.term, writeCount: this.#seenWriteCount })
    const broker = { ...this.#options, seen }
    while (!signal.aborted) {
      const ended = Promise.withResolvers<void>()
      const session: ZooKeeperSession = await ensemble.join(broker, this.#isStarted, signal, (state) => {
        if (state === 'disconnected' && disconnects) disconnects.value++
        if (state === 'expired') {
          if (expiries) expiries.value++
          // Everything of the old session ends before a new one begins (KAFKA-6879).
          this.#leaveElection()
          ended.resolve()
        }
        // A copy of ZooKeeper's data has the sessions too, so this one may have outlasted a restore. `join` reports that.
        if (state === 'connected') {
          ensemble.checkHolds(session, broker).catch((error: unknown) => {
            if (!failedWith(error, 'connection-loss')) ended.resolve()
          })
        }
        this.#listener?.onChange()
      })
      try {
        signal.throwIfAborted()
        this.#session = session
        this.#election = new Election({
          ...this.#options,
          session,
          registration,
          isCandidate: () => !this.#isLeaving,
          onRegistered: () => this.#registered.resolve(),
          onController: (controller, mandate) => this.#onController(controller, mandate),
          onError: (error) => this.#onError(error),
        })
        this.#election.start()
        if (session.state !== 'expired') await unlessAborted(ended.promise, signal)
        logger.info({}, 'registering again with a new zookeeper session')
      } finally {
        this.#leaveElection()
        await session.close()
      }
    }
  }

  #leaveElection(): void {
    this.#election?.stop()
    this.#election = undefined
    this.#endMandate(this.#stopping.signal.aborted ? 'stopped' : 'session-ended')
    this.#onController(undefined)
  }

  #endMandate(cause: MandateEnd): void {
    this.#local?.stop(cause)
    this.#local = undefined
  }

  /** The last feed is followed until there is a new controller. A broker without a session thus hears that it is fenced. */
  #onController(controller: ControllerFacts | undefined, mandate?: Mandate): void {
    this.#endMandate('znode-lost')
    this.#known = controller
    if (controller !== undefined) {
      this.#following?.abort()
      if (mandate === undefined) this.#follow(controller)
      else this.#lead(mandate)
    }
    this.#listener?.onChange()
  }

  #follow({ brokerId, controllerEpoch, target }: ControllerFacts): void {
    this.#options.logger.info({ controllerId: brokerId, controllerEpoch }, 'following the controller')
    this.#following = new AbortController()
    const followed: Predecessor = { brokerId, hasCrashed: false }
    this.#predecessor = followed
    followFeed(target, this.#following.signal, {
      ...this.#options,
      appliedIndex: () => this.image.index,
      onUpdate: (update) => {
        followed.hasCrashed = false
        this.#apply(update)
      },
      onError: ({ reason }) => {
        followed.hasCrashed = reason === 'connection-refused'
      },
    }).catch((error: unknown) => this.#onError(error))
  }

  #lead(mandate: Mandate): void {
    const local: ZooKeeperController = new ZooKeeperController(mandate, this.#options, {
      onChange: () => this.#apply(local.feed.since(this.image.index)),
      onError: (error) => {
        if (error instanceof ZooKeeperError || error instanceof ZnodeError) {
          this.#options.logger.warn({ reason: error.message }, 'controller cannot write, resigning')
          this.#endMandate('write-failed')
          this.#election?.standAgain()
        } else this.#onError(error)
      },
    })
    this.#local = local
    local.start(this.image, this.#predecessor)
    this.#predecessor = undefined
  }

  /** Indexes grow with the controller epoch, so an earlier controller's updates are dropped (KAFKA-1188). */
  #apply({ index, controllerEpoch, isSnapshot, payloads }: MetadataUpdate): void {
    if (index <= this.image.index) return
    const records = payloads.flatMap((payload) => decodeRecords(payload))
    if (isSnapshot) this.#loader.onSnapshot(records, index, controllerEpoch)
    else this.#loader.onRecords(records, index, controllerEpoch)
    this.#noteWriteCount()
    this.#listener?.onChange()
  }

  #onError(cause: unknown): void {
    if (this.#stopping.signal.aborted) return
    this.#halt()
    if (this.#isStarted) this.#listener?.onError(errorOf(cause))
    else this.#registered.reject(cause)
  }
}

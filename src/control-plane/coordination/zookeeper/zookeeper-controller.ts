import { type BrokerId, failureLimits, type Uuid } from '../../../foundation/base/index.ts'
import {
  type Clock,
  type MemoryLimits,
  type Network,
  pauseUnlessAborted,
  type Random,
  type Timers,
} from '../../../foundation/platform/index.ts'
import type { AuditLog, Logger, Metrics } from '../../../foundation/telemetry/index.ts'
import {
  ActiveController,
  type BrokerHeartbeat,
  type BrokerRegistration,
  type BrokerRun,
  type ConfigRules,
  ControllerActivation,
  type ControllerResponse,
  type ControllerSettings,
  causeOfFence,
  electMissingLeaders,
  fenceBroker,
  type LeaderChangeCause,
} from '../../controller/index.ts'
import { imageOfSnapshot, type MetadataImage, type MetadataRecord, scheduleVersion } from '../../metadata/index.ts'
import type { RpcTarget } from '../../rpc/index.ts'
import type { ControllerChannel, ControllerRequestKind, ControllerRequests } from '../controller-channel.ts'
import { AdminZnodes } from './admin-znodes.ts'
import { CrashProbe } from './crash-probe.ts'
import { FencedWriter, type Mandate } from './fenced-writer.ts'
import { askIfStorable } from './large-changes.ts'
import { type LiveBrokers, readLiveBrokers } from './live-brokers.ts'
import { MetadataFeed } from './metadata-feed.ts'
import { acrossReconnects, serialized } from './retries.ts'
import { loadZnodes } from './znode-loader.ts'
import { ZnodeSink } from './znode-sink.ts'
import { ZnodeError } from './znodes.ts'

export interface ZooKeeperControllerOptions {
  readonly platform: {
    readonly clock: Clock
    readonly timers: Timers
    readonly random: Random
    readonly network: Network
    readonly memory?: MemoryLimits
  }
  readonly logger: Logger
  readonly audit: AuditLog
  readonly metrics?: Metrics
  readonly brokerId: BrokerId
  readonly clusterId: string
  readonly controller: ControllerSettings
  readonly configRules: ConfigRules
  /** `broker.session.timeout.ms`. It only paces the controller's periodic work. */
  readonly sessionTimeoutMs: number
  readonly leaderBalanceIntervalMs?: number | undefined
  /** The inter-broker address of a run of a broker. */
  readonly addressOf: (image: MetadataImage, brokerId: BrokerId, incarnationId: Uuid) => RpcTarget | undefined
}

/** The last controller that a broker has followed. */
export interface Predecessor {
  readonly brokerId: BrokerId
  /** Its host refused this broker's last connection. */
  hasCrashed: boolean
}

/** The reason why a broker is no longer the controller. */
export type MandateEnd = 'leadership-transfer' | 'session-ended' | 'znode-lost' | 'write-failed' | 'stopped'

interface ControllerListener {
  /** The feed has news, or the controller became active. */
  onChange(): void
  /** The controller cannot go on, and must be stopped. */
  onError(error: unknown): void
}

type ResponseTo<Kind extends ControllerRequestKind> = ControllerResponse<ControllerRequests[Kind]['response']>
type Overrides = {
  readonly [Kind in ControllerRequestKind]?: (
    request: ControllerRequests[Kind]['request'],
    active: ActiveController,
  ) => ResponseTo<Kind> | Promise<ResponseTo<Kind>>
}

export const notController = { ok: false, reason: 'not-controller', mayBeStored: false } as const

/** Entry indexes start at a multiple of this, so they grow across controllers without being stored. */
const entriesPerEpoch = 2 ** 32
const reloadMs = 5000

/** The controller of one controller epoch. It loads the znodes, and is then active until it is stopped. */
export class ZooKeeperController implements ControllerChannel {
  readonly feed: MetadataFeed
  readonly #mandate: Mandate
  readonly #options: ZooKeeperControllerOptions
  readonly #listener: ControllerListener
  readonly #logger: Logger
  readonly #writer: FencedWriter
  readonly #crashes: CrashProbe
  readonly #stopping = new AbortController()
  #active: ActiveController | undefined
  #live: LiveBrokers = new Map()

  readonly #onError = (error: unknown): void => {
    if (!this.#stopping.signal.aborted) this.#listener.onError(error)
  }

  /** Requests that are handled differently than in Raft mode. */
  readonly #overrides: Overrides = {
    // The broker retries until this controller has seen its znode.
    registerBroker: (run: BrokerRegistration, active) =>
      this.#live.get(run.brokerId) === run.incarnationId ? active.ask('registerBroker', run) : notController,
    // A broker without a session stays fenced, even if its heartbeats arrive.
    heartbeat: (beat: BrokerHeartbeat, active) => {
      this.#noteHeard(beat.brokerId)
      return active.ask('heartbeat', { ...beat, wantFence: beat.wantFence || !this.#isAlive(beat) })
    },
    createTopics: (request, active) => askIfStorable(active, this.#writer.limit, 'createTopics', request),
    createPartitions: (request, active) => askIfStorable(active, this.#writer.limit, 'createPartitions', request),
    alterConfigs: (request, active) => askIfStorable(active, this.#writer.limit, 'alterConfigs', request),
    alterPartitionReassignments: (request, active) =>
      askIfStorable(active, this.#writer.limit, 'alterPartitionReassignments', request),
    updateFeatures: (request, active) => {
      const levelOf = (feature: string) => active.loop.head?.features.get(feature) ?? 0
      const changes = request.updates.filter(({ feature, level }) => levelOf(feature) !== level)
      if (changes.length === 0) return responseOf({ ok: true })
      const changed = changes.find(
        ({ feature, level }) => feature !== scheduleVersion.feature || level !== scheduleVersion.jobIds,
      )
      if (changed === undefined) return active.ask('updateFeatures', request)
      const message = 'Feature levels are fixed with coordination=zookeeper'
      return responseOf({ ok: false, feature: changed.feature, reason: 'invalid-update-version', message })
    },
    describeQuorum: () =>
      responseOf({
        leaderId: this.#options.brokerId,
        term: this.#mandate.controllerEpoch,
        highWatermark: 0,
        voters: [],
        observers: [],
      }),
    registerController: () => responseOf({ ok: false, reason: 'unsupported-version', message: noVoters.message }),
    addVoter: () => responseOf(noVoters),
    updateVoter: () => responseOf(noVoters),
    removeVoter: () => responseOf(noVoters),
  }

  constructor(mandate: Mandate, options: ZooKeeperControllerOptions, listener: ControllerListener) {
    this.#mandate = mandate
    this.#options = options
    this.#listener = listener
    this.#logger = options.logger.child({ controllerEpoch: mandate.controllerEpoch })
    this.#writer = new FencedWriter(mandate, options.platform.clock)
    this.#crashes = new CrashProbe(options.platform)
    this.feed = new MetadataFeed(options.platform)
  }

  get isActive(): boolean {
    return this.#active !== undefined
  }

  /** `known` is the metadata that this broker had at its election. */
  start(known: MetadataImage, predecessor: Predecessor | undefined): void {
    const { signal } = this.#stopping
    this.#logger.info({}, 'controller elected')
    let loaded: MetadataImage | undefined
    const refresh: () => void = serialized(async () => {
      loaded ??= await this.#load()
      if (loaded === undefined || signal.aborted) return
      this.#live = await readLiveBrokers(this.#mandate.session, refresh)
      if (signal.aborted) return
      if (this.#active === undefined) this.#activate(loaded, known, predecessor)
      else this.#fenceDeadBrokers()
    }, this.#onError)
    refresh()
  }

  stop(cause: MandateEnd): void {
    this.#logger.info({ cause }, 'no longer the controller')
    this.#crashes.stop()
    this.#active = undefined
    this.#stopping.abort()
    this.feed.close()
  }

  async ask<Kind extends ControllerRequestKind>(
    kind: Kind,
    request: ControllerRequests[Kind]['request'],
  ): Promise<ResponseTo<Kind>> {
    const active = this.#active
    if (active === undefined || this.#mandate.session.state !== 'connected') return notController
    const override: Overrides[Kind] = this.#overrides[kind]
    // The overrides cover all requests that are no decisions, but the compiler cannot see that.
    return await (override === undefined ? (active as ControllerChannel).ask(kind, request) : override(request, active))
  }

  /** Waits for an operator to repair a damaged znode, while the brokers go on serving. Undefined once stopped. */
  async #load(): Promise<MetadataImage | undefined> {
    const { session, controllerEpoch } = this.#mandate
    const { signal } = this.#stopping
    while (!signal.aborted) {
      try {
        const { records, repairs } = await acrossReconnects(() => loadZnodes(session, controllerEpoch))
        // A successor may have written during the reads. Its changes must not be published in part.
        await this.#writer.write([[this.#writer.fence], ...repairs])
        return imageOfSnapshot(records, controllerEpoch * entriesPerEpoch, controllerEpoch)
      } catch (error) {
        if (!(error instanceof ZnodeError)) throw error
        this.#logger.error({ reason: error.message }, 'controller state cannot be loaded')
        await pauseUnlessAborted(this.#options.platform.timers, reloadMs, signal)
      }
    }
    return undefined
  }

  #activate(image: MetadataImage, known: MetadataImage, predecessor: Predecessor | undefined): void {
    const { controller: settings } = this.#options
    const shared = { writer: this.#writer, onError: this.#onError }
    const sink = new ZnodeSink({
      ...shared,
      image,
      onStored: (records, stored) => {
        this.feed.publish(stored, records)
        this.#listener.onChange()
        activation.onStored(stored.index)
        admin.onStored()
      },
    })
    const active = new ActiveController({
      ...this.#options,
      sink,
      logger: this.#logger,
      settings,
      localBrokerId: undefined,
      liveness: { isAlive: (run) => this.#isAlive(run), expired: (runs) => runs.filter((run) => !this.#isAlive(run)) },
      onError: this.#onError,
    })
    const activation = new ControllerActivation(active, this.#options)
    this.#stopping.signal.addEventListener('abort', () => {
      sink.close()
      activation.end()
    })
    if (predecessor?.hasCrashed) this.#crashes.refused(predecessor.brokerId)
    const cause = this.#causeOfElection(image, predecessor?.brokerId)
    this.#logger.info({ cause, previousId: predecessor?.brokerId, topics: image.topics.size }, 'became the controller')
    active.reportInherited(known, image)
    this.#active = active
    activation.begin(image.term, image)
    this.#fenceDeadBrokers()
    this.#decide((head) => electMissingLeaders(head, settings), 'previous-controller')
    const admin = new AdminZnodes({
      ...shared,
      session: this.#mandate.session,
      controller: active,
      logger: this.#logger,
      audit: this.#options.audit,
    })
    this.feed.publish(image)
    this.#listener.onChange()
  }

  #causeOfElection(image: MetadataImage, previousId: BrokerId | undefined) {
    const previous = previousId === undefined ? undefined : image.cluster.broker(previousId)
    if (previous === undefined) return 'no-leader'
    if (previous.inControlledShutdown) return 'leadership-transfer'
    if (this.#live.get(previous.brokerId) === previous.incarnationId) return 'znode-lost'
    return this.#hasCrashed(previous.brokerId) ? 'leader-crashed' : 'leader-silent'
  }

  /** For a run that has lost its session. If the broker has a session again, that is of a later process. */
  #hasCrashed(brokerId: BrokerId): boolean {
    return this.#live.has(brokerId) || this.#crashes.hasCrashed(brokerId)
  }

  /** The probe has to end before the session does. */
  #noteHeard(brokerId: BrokerId): void {
    const { addressOf, sessionTimeoutMs } = this.#options
    const [head, incarnationId] = [this.#active?.loop.head, this.#live.get(brokerId)]
    const overdueMs = Math.min(failureLimits.suspected(sessionTimeoutMs), this.#mandate.session.timeoutMs / 2)
    this.#crashes.heard(brokerId, head && incarnationId && addressOf(head, brokerId, incarnationId), overdueMs)
  }

  #isAlive({ brokerId }: BrokerRun): boolean {
    const run = this.#active?.loop.head?.cluster.broker(brokerId)
    return run !== undefined && this.#live.get(brokerId) === run.incarnationId
  }

  #fenceDeadBrokers(): void {
    const dead = [...(this.#active?.loop.head?.cluster.brokers() ?? [])].filter(
      (run) => !run.fenced && !this.#isAlive(run),
    )
    // The last one fenced stays in the ISR. Restarted brokers go first, since they may have lost unsynced records.
    dead.sort((a, b) => Number(this.#live.has(b.brokerId)) - Number(this.#live.has(a.brokerId)))
    for (const run of dead) {
      const { brokerId } = run
      this.#logger.info({ brokerId }, 'broker znode gone, fencing it')
      const cause = causeOfFence(run, this.#hasCrashed(brokerId) ? 'broker-crashed' : 'broker-silent')
      this.#decide((head) => fenceBroker(head, brokerId, this.#options.controller), cause)
    }
  }

  #decide(recordsFor: (head: MetadataImage) => readonly MetadataRecord[], cause: LeaderChangeCause): void {
    this.#active?.loop
      .submit((head) => ({ records: recordsFor(head), response: undefined, cause }))
      .catch(this.#onError)
  }
}

const noVoters = {
  ok: false,
  reason: 'no-transport',
  message: 'A cluster with coordination=zookeeper has no voters',
} as const

function responseOf<const Response>(response: Response): ControllerResponse<Response> {
  return { ok: true, index: 0, response }
}

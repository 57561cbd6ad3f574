import { MetadataLoader, PostedLogger, receivedError, sentError } from '../../../control-plane/coordination/index.ts'
import { decodeRecords, emptyImage, type MetadataImage } from '../../../control-plane/metadata/index.ts'
import {
  assert,
  type BrokerEpoch,
  type BrokerId,
  messageOf,
  ownCopy,
  type Remote,
} from '../../../foundation/base/index.ts'
import { DynamicConfig, type ParsedConfig, receivedConfig } from '../../../foundation/config/index.ts'
import type { GivenSocket, GroupMember, GroupProgram } from '../../../foundation/platform/index.ts'
import {
  type Logger,
  Metrics,
  type MetricValues,
  measureLoopDelay,
  silentLogger,
} from '../../../foundation/telemetry/index.ts'
import {
  DirectoryClaims,
  type DirectoryFiles,
  type LogManager,
  openLogManager,
  recoveryProgress,
  type StorageError,
} from '../../../storage/log/index.ts'
import { createDataServices } from '../../api/index.ts'
import { leaderCalls, replicaStats } from '../../replication/sharded/index.ts'
import { ListenerCertificates } from '../listeners/listener-certificates.ts'
import type { Listeners } from '../listeners/listeners.ts'
import { HeapWatch } from '../monitoring/heap-watch.ts'
import type { ThreadTiering } from '../tiering/thread-tiering.ts'
import { forwardingTo } from './forwarded-requests.ts'
import { Loop } from './loop.ts'
import { StepGate } from './step-gate.ts'
import { ThreadBase } from './thread-base.ts'
import type {
  DataThreadCalls,
  DataThreadInput,
  FirstThreadCalls,
  InlineParts,
  OpenedLogs,
  SocketNote,
  Step,
} from './thread-calls.ts'
import { assembleThread, type ThreadParts } from './thread-parts.ts'

/** A data thread: its share of the logs and replicas, and a server for the connections that it is given. */
export const dataProgram: GroupProgram<DataThreadInput> = {
  module: import.meta.url,
  name: 'dataProgram',
  run: (member, input) => new DataThread(member, input).serve(),
}

const recoveryReportMs = 100
/** The first thread hears of a follower's fetches at most this often. */
const fetchReportMs = 100

interface DataPlane {
  readonly parts: ThreadParts
  readonly listeners: Listeners
  readonly loader: MetadataLoader
}

/**
 * The part of a broker that runs on one further data thread: the logs and replicas of its partitions, and the connections
 * that it was given. It makes no decision about the cluster.
 *
 * The first thread drives it by calls. Those open the logs and the data plane, pass on each change of the metadata as a
 * `Step`, and hand over sockets. docs/internals/threads.md has the design.
 */
class DataThread {
  readonly #member: GroupMember
  readonly #base: ThreadBase
  readonly #dynamicConfig: DynamicConfig
  readonly #input: DataThreadInput
  readonly #inline: InlineParts
  readonly #gate: StepGate
  readonly #loop: Loop
  readonly #first: Remote<FirstThreadCalls>
  readonly #config: ParsedConfig
  readonly #logger: Logger
  readonly #metrics = new Metrics()
  readonly #heap: HeapWatch
  readonly #certificates: ListenerCertificates
  /** By follower: the monotonic time at which a fetch was last reported. */
  readonly #fetchReportedMs = new Map<BrokerId, number>()
  #logs: LogManager | undefined
  #parts: ThreadParts | undefined
  #plane: DataPlane | undefined
  #tiering: ThreadTiering | undefined
  #isMeasuringLoop: boolean = false

  constructor(member: GroupMember, input: DataThreadInput) {
    const { index, ports, platform } = member
    this.#input = input
    this.#inline = (member.shared ?? {}) as InlineParts
    this.#gate = new StepGate(input.publishedSteps)
    this.#loop = new Loop({
      index,
      ports,
      arenas: input.arenas,
      platform,
      // The calls of the first thread are in order with its steps anyway.
      admit: (sender, receive) => (sender === 0 ? receive() : this.#gate.admit(receive)),
      filesOf: (path) => this.#filesOf(path),
      onDirectoryChange: (path, error) => this.#first.tell('onDirectoryChange', path, error && sentError(error)),
    })
    this.#first = this.#loop.channels[0]!.as()
    this.#config = receivedConfig(input.config, () => this.#first.call('interBrokerToken'))
    this.#logger = new PostedLogger((line) => this.#first.tell('log', line), { thread: index })
    this.#dynamicConfig = new DynamicConfig(this.#config)
    this.#base = new ThreadBase({
      ...this.#inline,
      config: this.#config,
      dynamicConfig: this.#dynamicConfig,
      platform,
      logger: this.#logger,
      metrics: this.#metrics,
      threadCount: this.#loop.threads.count,
      maxConcurrentSyncs: input.maxConcurrentSyncs,
      diskTable: input.diskTable,
    })
    this.#member = { ...member, platform: this.#base.platform }
    this.#heap = new HeapWatch({
      ...platform,
      memory: input.memory,
      logger: this.#logger,
      metrics: this.#metrics,
      isInCluster: !this.#config.isAlone,
      thread: { index, table: input.heapTable },
      report: (client) => this.#first.tell('onTopClient', client),
    })
    // The first thread watches the same files, and logs what happens to them.
    this.#certificates = new ListenerCertificates(this.#config, platform, silentLogger)
  }

  serve(): void {
    this.#member.onSocket((socket, note) => void this.#adopt(socket, note as SocketNote))
    this.#loop.channels[0]!.serve<DataThreadCalls>({
      openLogs: (...input) => this.#reportRecovery(this.#openLogs(...input)),
      openDataPlane: () => this.#openDataPlane(),
      applyStep: (step) => this.#applyStep(step),
      compareClocks: (comparison) => this.#base.clock.compare(comparison),
      setRetentionFacts: (facts) => {
        this.#opened.parts.keepReasons.setFacts(facts)
      },
      whenOpened: () => this.#opened.parts.replicas.manager.whenOpened(),
      releaseUnassigned: async () => {
        await this.#opened.parts.replicas.manager.releaseUnassigned()
        await this.#logs!.settleDoubts()
      },
      describeDirectories: () => this.#describeDirectories(),
      describeTieredReplicas: () => this.#tiering?.describeReplicas() ?? [],
      scheduleStats: async (...input) => await this.#parts?.schedules.stats(...input),
      lookUpJobs: async (...input) => await this.#parts?.schedules.lookUp(...input),
      changeJobs: async (...input) => await this.#parts?.schedules.change(...input),
      measure: () => this.#measure(),
      reportLoad: () => this.#plane?.listeners.load.report(),
      takeLongestSyncMs: () => this.#base.scheduler.watch?.takeLongestMs() ?? 0,
      replicaStats: () => this.#plane && replicaStats(this.#plane.parts.replicas.manager, this.#member.platform.timers),
      move: (...input) => this.#logs!.move(...input),
      reloadCertificates: () => this.#certificates.reload(),
      onThreadEnded: (index) => this.#loop.channels[index]?.end(new Error(`Data thread ${index} has ended`)),
      closeListeners: async (drain) => {
        await this.#plane?.listeners.close({ drain })
        // Appends with acks=0 may still be on their way to other threads.
        await this.#loop.whenDelivered()
      },
      stopReplicas: () => {
        this.#heap.stop()
        this.#certificates.stop()
        this.#parts?.stop()
      },
      closeLogs: async (brokerEpoch, hasServed) => {
        this.#loop.logs = undefined
        if (this.#tiering !== undefined) await this.#tiering.close()
        await this.#logs?.close(brokerEpoch, hasServed)
      },
    })
  }

  get #opened(): DataPlane {
    assert(this.#plane !== undefined, 'the data plane of the thread is open')
    return this.#plane
  }

  get #image(): MetadataImage {
    return this.#plane?.loader.image ?? emptyImage
  }

  /** Undefined until this run of the broker is registered. */
  get #brokerEpoch(): BrokerEpoch | undefined {
    const broker = this.#image.cluster.broker(this.#config.nodeId)
    return broker?.incarnationId === this.#input.incarnationId ? broker.brokerEpoch : undefined
  }

  async #openLogs(...[labels, unopened]: Parameters<DataThreadCalls['openLogs']>): Promise<OpenedLogs> {
    const { openLogs = openLogManager } = this.#inline
    const options = this.#base.logOptions(this.#heap.budget, this.#input.handleLimits)
    const errors = new Map([...unopened].map(([path, error]) => [path, receivedError(error) as StorageError]))
    const logs = await openLogs({
      ...options,
      claims: DirectoryClaims.borrow(options, labels, errors),
      share: this.#loop.share,
      checkSchemas: (batch, topic, rules) =>
        this.#first
          .call('checkSchemas', ownCopy(batch), topic, rules)
          .catch(
            (error: unknown) => ({ ok: false, reason: 'schemas-unavailable', message: messageOf(error) }) as const,
          ),
    })
    this.#logs = logs
    this.#loop.logs = logs
    return {
      directoryIds: logs.directoryIds,
      isEmpty: logs.isEmpty,
      cleanBrokerEpoch: logs.cleanBrokerEpoch,
      integrity: logs.integrity(),
    }
  }

  /** A health check must not wait for a thread that recovers logs, so the thread sends its progress. */
  #reportRecovery<T>(opening: Promise<T>): Promise<T> {
    const { timers } = this.#member.platform
    const report = () => this.#first.tell('onRecovery', recoveryProgress(this.#metrics))
    const repeat = (): void => {
      report()
      timer = timers.set(recoveryReportMs, repeat)
    }
    let timer = timers.set(recoveryReportMs, repeat)
    return opening.finally(() => {
      timer.cancel()
      report()
    })
  }

  /** The event loop is measured from the first scrape on, until the thread ends. */
  #measure(): MetricValues {
    const { platform, busyMs } = this.#member
    if (busyMs !== undefined && !this.#isMeasuringLoop) {
      this.#isMeasuringLoop = true
      this.#metrics.reading('loop-busy-ms', busyMs)
      measureLoopDelay(platform, this.#metrics)
    }
    return this.#metrics.values()
  }

  #filesOf(path: string): DirectoryFiles {
    const remote =
      <Name extends keyof DirectoryFiles>(name: Name) =>
      (...input: Parameters<DirectoryFiles[Name]>) =>
        this.#first.call('directoryFiles', path, name, input) as ReturnType<DirectoryFiles[Name]>
    return {
      open: remote('open'),
      markInUse: remote('markInUse'),
      markClean: remote('markClean'),
      markIntact: remote('markIntact'),
      markJournal: remote('markJournal'),
      saveLines: remote('saveLines'),
      // The first thread keeps it for all.
      keepReserve: async () => undefined,
      releaseReserve: remote('releaseReserve'),
      hasRoom: remote('hasRoom'),
    }
  }

  async #openDataPlane(): Promise<void> {
    const { platform, index } = this.#member
    const loop = this.#loop
    const logs = this.#logs!
    const first = this.#first
    const image = () => this.#image
    const [config, certificates, logger, metrics] = [this.#config, this.#certificates, this.#logger, this.#metrics]
    const heap = this.#heap.budget
    const common = { config, certificates, platform, logger, metrics, heap, dynamicConfig: this.#dynamicConfig }
    await certificates.start()
    const tiering = await this.#base.openTiering(heap, logs.clusterId)
    this.#tiering = tiering
    const parts = assembleThread({
      ...common,
      time: this.#inline.time,
      interceptor: this.#inline.interceptor,
      tiering,
      logs,
      image,
      brokerEpoch: () => this.#brokerEpoch,
      askForIsrs: (changes) => first.call('askForIsrs', changes),
      reportReplicas: (reports) => first.call('reportReplicas', reports),
      membership: { confirm: (request) => first.call('confirmMembership', request) },
      onPlaced: (...input) => first.tell('onPlaced', ...input),
      onFollowerFetch: (...input) => this.#reportFetch(...input),
      onSlowFollower: (...input) => first.tell('onSlowFollower', ...input),
      shareStarts: () => first.call('shareStarts'),
      scheduleCall: (request) => first.call('scheduleCall', request),
      thread: loop,
      threadCount: loop.threads.count,
    })
    this.#parts = parts
    const { replicas, waitPlatform } = parts
    const authenticators = await parts.openAuthenticators()
    loop.channels[0]!.serve(
      leaderCalls(replicas.manager, loop.arena, platform.timers, {
        onLeadersChanged: (ids) => first.tell('onLeadersChanged', ids),
      }),
    )
    const loader = new MetadataLoader(logs.clusterId, parts.applyDelta)
    const services = createDataServices({
      ...common,
      platform: waitPlatform,
      brokerId: config.nodeId,
      clusterId: logs.clusterId,
      authenticators,
      replicas: loop.joinReplicas(replicas, waitPlatform.clock),
      traffic: replicas.manager.metrics.topics,
      coordination: loader,
      log: logger,
      threads: loop.usage,
    })
    const { listeners } = parts.serve(
      { services, forwarding: forwardingTo(first, platform.clock) },
      {
        guard: (handler) => this.#gate.guard(handler),
        // The first thread counts the connections.
        maxConnections: Number.POSITIVE_INFINITY,
        threads: { count: loop.threads.count, arena: loop.arena },
      },
    )
    this.#plane = { parts, listeners, loader }
    this.#inline.onAssembled?.({ index, replicas: replicas.manager, logs })
  }

  #reportFetch(replica: BrokerId, maxWaitMs: number): void {
    // The id comes from the request, so only a registered one may take room.
    if (this.#image.cluster.broker(replica) === undefined) return
    const nowMs = this.#member.platform.clock.monotonic()
    if (nowMs - (this.#fetchReportedMs.get(replica) ?? Number.NEGATIVE_INFINITY) < fetchReportMs) return
    this.#fetchReportedMs.set(replica, nowMs)
    this.#first.tell('onFollowerFetch', replica, maxWaitMs)
  }

  #applyStep(step: Step): void {
    const { listeners, loader, parts } = this.#opened
    if (step.kind === 'records') loader.onRecords(decodeRecords(step.payload), step.index, step.term)
    else if (step.kind === 'snapshot') loader.onSnapshot(decodeRecords(step.payload), step.index, step.term)
    else if (step.kind === 'steer') parts.steering?.apply(step.order)
    else if (step.kind === 'pause') listeners.pause()
    else listeners.resume()
    this.#gate.onApplied()
  }

  async #adopt(given: GivenSocket, { socketId, entrance }: SocketNote): Promise<void> {
    const socket = await given.open(this.#certificates.identityOf(entrance.name))
    this.#opened.listeners.adopt(socket, entrance, () => this.#first.tell('onSocketClosed', socketId))
  }

  #describeDirectories(): ReturnType<DataThreadCalls['describeDirectories']> {
    return this.#logs!.directories().map(({ path, partitions, damaged, copies }) => ({
      path,
      damaged,
      copies,
      partitions: partitions.map(({ topic, partition, sizeBytes, highWatermark, logEndOffset }) => ({
        topic,
        partition,
        sizeBytes,
        highWatermark,
        logEndOffset,
      })),
    }))
  }
}

/**
 * A broker on several event loops. docs/internals/threads.md has the design.
 *
 *   data-threads.ts        the first thread's side: it starts, feeds and stops the others
 *   data-program.ts        a data thread
 *   thread-calls.ts        the calls between them; a `ThreadChannel` carries them
 *   loop.ts                the part that all threads have
 *   step-gate.ts           keeps a thread from serving with older metadata than a client has seen
 *   forwarded-requests.ts  requests that only the first thread can answer
 *   socket-dealer.ts       the thread of a new connection
 *   sharded-logs.ts        the log directories over all threads
 *   shared-usage.ts        quotas and throttles over all threads
 *   thread-watch.ts        metrics and health of all threads; `polled.ts` limits the wait for one
 */

import {
  type ClockComparison,
  receivedError,
  sentError,
  writeSentLine,
} from '../../../control-plane/coordination/index.ts'
import {
  encodeRecords,
  type MetadataDelta,
  type MetadataImage,
  snapshotRecords,
} from '../../../control-plane/metadata/index.ts'
import { allFinished, asBuffer, assert, type Remote, RookeryError, type Uuid } from '../../../foundation/base/index.ts'
import { type ParsedConfig, sentConfig } from '../../../foundation/config/index.ts'
import type { LoopScheduler } from '../../../foundation/network/index.ts'
import type { Clock, GroupThread, Platform, ThreadGroups } from '../../../foundation/platform/index.ts'
import type { Logger } from '../../../foundation/telemetry/index.ts'
import {
  DirectoryClaims,
  type DirectoryFiles,
  FlushScheduler,
  type LogManager,
  type LogManagerOptions,
  SharedDirectory,
  type StorageError,
  schemaRefusalOf,
} from '../../../storage/log/index.ts'
import type { Dispatcher, LogDirectoryFacts, SteeringOrder, TieredReplicaInfo } from '../../api/index.ts'
import type { LedReplicas, ReplicaService } from '../../replication/index.ts'
import { type LeaderCalls, ShardedLeaders } from '../../replication/sharded/index.ts'
import type { BrokerFacts } from '../../retention/index.ts'
import type { ListenerThreads } from '../listeners/listeners.ts'
import type { ReplicaPorts, Replicas } from '../replicas/replicas.ts'
import { dataProgram } from './data-program.ts'
import { forwardCalls } from './forwarded-requests.ts'
import { Loop } from './loop.ts'
import type { NodeThreads } from './node-threads.ts'
import { ShardedLogs } from './sharded-logs.ts'
import { SocketDealer } from './socket-dealer.ts'
import type { DataThreadCalls, DataThreadInput, FirstThreadCalls, Step } from './thread-calls.ts'
import { ThreadWatch } from './thread-watch.ts'

/** For each thread. It holds the frames in flight and the records that other threads have fetched. */
const arenaBytes = 64 * 1024 * 1024

interface DataThreadsOptions
  extends Pick<DataThreadInput, 'handleLimits' | 'maxConcurrentSyncs' | 'heapTable' | 'diskTable'> {
  /** The first thread included. */
  readonly count: number
  readonly threads: ThreadGroups
  readonly config: ParsedConfig
  readonly platform: Platform
  readonly logger: Logger
  readonly incarnationId: Uuid
  readonly recordValidator: LogManagerOptions['recordValidator']
  readonly onTopClient: FirstThreadCalls['onTopClient']
  /** A thread has ended by itself. The node must stop. */
  readonly onError: (error: Error) => void
}

export class DataThreadError extends RookeryError {
  override readonly code = 'DATA_THREAD_ENDED'
}

/** The data threads of a broker, as its first thread sees them. */
export class DataThreads implements NodeThreads {
  readonly loop: Loop
  readonly listeners: ListenerThreads
  readonly watch: ThreadWatch
  readonly #options: DataThreadsOptions
  readonly #threads: readonly GroupThread[]
  readonly #others: readonly Remote<DataThreadCalls>[]
  readonly #publishedSteps = new Int32Array(new SharedArrayBuffer(4))
  /** By path. */
  readonly #directories = new Map<string, SharedDirectory>()
  #logs: ShardedLogs | undefined
  #isStopping: boolean = false

  constructor(options: DataThreadsOptions) {
    const { count, config, platform, logger, incarnationId, handleLimits, maxConcurrentSyncs } = options
    const arenas = Array.from({ length: count }, () => new SharedArrayBuffer(arenaBytes))
    const publishedSteps = this.#publishedSteps
    const input = {
      config: sentConfig(config),
      incarnationId,
      arenas,
      publishedSteps,
      handleLimits,
      maxConcurrentSyncs,
      heapTable: options.heapTable,
      diskTable: options.diskTable,
      memory: platform.memory,
    }
    this.#options = options
    this.#threads = options.threads.startGroup(dataProgram, count, input)
    this.loop = new Loop({
      index: 0,
      ports: [undefined, ...this.#threads],
      arenas,
      platform,
      admit: (_sender, receive) => receive(),
      filesOf: (path) => this.#filesOf(path, 0),
      onDirectoryChange: () => undefined,
    })
    this.#others = this.loop.others()
    this.watch = new ThreadWatch(this.loop, platform.timers)
    for (const [i, thread] of this.#threads.entries()) thread.onEnd((cause) => this.#onEnd(i + 1, cause))
    const dealer = new SocketDealer(this.#threads, platform.random)
    this.listeners = {
      count,
      arena: this.loop.arena,
      deal: (...socket) => dealer.deal(...socket),
      setPaused: (isPaused) => this.#publish({ kind: isPaused ? 'pause' : 'resume' }),
      close: (drain) => this.#onEachAlive((other) => other.call('closeListeners', drain)),
    }
    this.#serve((thread) => ({
      log: (line) => writeSentLine(logger, line),
      onTopClient: options.onTopClient,
      interBrokerToken: () => {
        assert(config.interBrokerLogin?.mechanism === 'OAUTHBEARER', 'only a login with OAuth needs a token')
        return config.interBrokerLogin.token()
      },
      directoryFiles: (path, name, rest) => Reflect.apply(this.#filesOf(path, thread)[name], undefined, rest),
      onDirectoryChange: (path, error) =>
        this.logs.onDirectoryChange(thread, path, error && (receivedError(error) as StorageError)),
      onRecovery: (progress) => this.watch.onRecovery(thread, progress),
      checkSchemas: (batch, topic, rules) => schemaRefusalOf(asBuffer(batch), topic, rules, options),
      onSocketClosed: (socketId) => dealer.onClosed(socketId),
    }))
  }

  get logs(): ShardedLogs {
    assert(this.#logs !== undefined, 'the logs of all threads are open')
    return this.#logs
  }

  threadOf(topic: string, partition: number): number {
    return this.loop.threads.threadOf(topic, partition)
  }

  whenDelivered(): Promise<void> {
    return this.loop.whenDelivered()
  }

  describeDirectories(): Promise<readonly LogDirectoryFacts[]> {
    return this.logs.gather()
  }

  async openLogs(
    open: (options: LogManagerOptions) => Promise<LogManager>,
    options: LogManagerOptions,
    claims: DirectoryClaims,
  ): Promise<LogManager> {
    const labels = await claims.label(options.identity)
    const unopened = new Map([...claims.unopened].map(([path, error]) => [path, sentError(error)]))
    const opening = this.#others.map((other) => other.call('openLogs', labels, unopened))
    const { share } = this.loop
    const openingOwn = open({ ...options, share, claims: DirectoryClaims.borrow(options, labels, claims.unopened) })
    try {
      await allFinished<unknown>([openingOwn, ...opening])
    } catch (error) {
      const closing = this.#others.map((other) => other.call('closeLogs', undefined, false))
      await Promise.allSettled([openingOwn.then((own) => own.close(undefined, false)), ...closing])
      throw error
    }
    const own = await openingOwn
    this.loop.logs = own
    this.#logs = new ShardedLogs(this.loop, own, await Promise.all(opening))
    return own
  }

  joinReplicas(own: Replicas, ports: ReplicaPorts, clock: Clock): ReplicaService {
    const { membership, ...calls } = ports
    this.#serve(() => ({ ...calls, confirmMembership: (request) => membership.confirm(request) }))
    return this.loop.joinReplicas(own, clock)
  }

  joinLeaders(own: LedReplicas, service: ReplicaService, image: () => MetadataImage): LedReplicas {
    const { threads, channels, arenas } = this.loop
    const others = channels.map((channel) => channel?.as<LeaderCalls>())
    const localId = this.#options.config.nodeId
    const leaders = new ShardedLeaders({ localId, image, threads, own, service, others, arenas })
    this.#serve(() => ({ onLeadersChanged: leaders.onLeadersChanged }))
    return leaders
  }

  async openDataPlanes(dispatcher: Dispatcher, scheduler: LoopScheduler): Promise<void> {
    const { clock } = this.#options.platform
    this.#serve(() => forwardCalls(scheduler, clock, (connection) => dispatcher.openForwarded(connection)))
    await allFinished(this.#others.map((other) => other.call('openDataPlane')))
  }

  publish({ records }: MetadataDelta, image: MetadataImage): void {
    const payload = encodeRecords(records ?? [...snapshotRecords(image)])
    this.#publish({
      kind: records === undefined ? 'snapshot' : 'records',
      payload,
      index: image.index,
      term: image.term,
    })
  }

  compareClocks(comparison: ClockComparison): void {
    for (const other of this.#others) other.tell('compareClocks', comparison)
  }

  setRetentionFacts(facts: BrokerFacts): void {
    for (const other of this.#others) other.tell('setRetentionFacts', facts)
  }

  steerClients(order: SteeringOrder): void {
    this.#publish({ kind: 'steer', order })
  }

  async describeTieredReplicas(): Promise<readonly TieredReplicaInfo[]> {
    return (await Promise.all(this.#others.map((other) => other.call('describeTieredReplicas')))).flat()
  }

  readonly scheduleStats: NodeThreads['scheduleStats'] = async (...input) => {
    const allStats = await Promise.all(this.#others.map((other) => other.call('scheduleStats', ...input)))
    return allStats.find((stats) => stats !== undefined)
  }

  readonly lookUpJobs: NodeThreads['lookUpJobs'] = async (...input) => {
    const responses = await Promise.all(this.#others.map((other) => other.call('lookUpJobs', ...input)))
    return responses.find((response) => response !== undefined)
  }

  readonly changeJobs: NodeThreads['changeJobs'] = async (...input) => {
    const responses = await Promise.all(this.#others.map((other) => other.call('changeJobs', ...input)))
    return responses.find((response) => response !== undefined)
  }

  async whenOpened(): Promise<void> {
    await Promise.all(this.#others.map((other) => other.call('whenOpened')))
  }

  async releaseUnassigned(): Promise<void> {
    await Promise.all(this.#others.map((other) => other.call('releaseUnassigned')))
  }

  async reloadCertificates(): Promise<void> {
    await Promise.all(this.#others.map((other) => other.call('reloadCertificates')))
  }

  stopReplicas(): Promise<void> {
    return this.#onEachAlive((other) => other.call('stopReplicas'))
  }

  /** Ends the threads, whatever they are doing. */
  async stop(): Promise<void> {
    this.#isStopping = true
    await Promise.all(this.#threads.map((thread) => thread.stop()))
  }

  #serve(callsFor: (thread: number) => Partial<FirstThreadCalls>): void {
    for (const [thread, channel] of this.loop.channels.entries()) channel?.serve(callsFor(thread))
  }

  #publish(step: Step): void {
    Atomics.add(this.#publishedSteps, 0, 1)
    for (const other of this.#others) other.tell('applyStep', step)
  }

  /** For the steps of a stop. A thread that has ended was reported already. */
  async #onEachAlive(call: (other: Remote<DataThreadCalls>) => Promise<void>): Promise<void> {
    const unlessEnded = (error: unknown) => (error instanceof DataThreadError ? undefined : Promise.reject(error))
    await allFinished(this.#others.map((other) => call(other).catch(unlessEnded)))
  }

  #filesOf(path: string, thread: number): DirectoryFiles {
    const { platform, logger, count, maxConcurrentSyncs } = this.#options
    if (!this.#directories.has(path)) {
      // Only the replay of the journals syncs through this, and no thread does anything else meanwhile.
      const scheduler = new FlushScheduler({ maxConcurrent: count * maxConcurrentSyncs })
      this.#directories.set(path, new SharedDirectory({ platform, logger, scheduler }, path, this.loop.threads))
    }
    return this.#directories.get(path)!.filesOf(thread)
  }

  #onEnd(index: number, cause: Error | undefined): void {
    const reason = cause === undefined ? '' : `: ${cause.stack ?? cause.message}`
    const error = new DataThreadError(`Data thread ${index} has ended${reason}`, { cause })
    this.loop.channels[index]!.end(error)
    if (this.#isStopping) return
    for (const other of this.#others) other.tell('onThreadEnded', index)
    this.#options.onError(error)
  }
}

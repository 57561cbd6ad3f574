/** The calls between the threads of a broker. `ReplicaCalls` and `LeaderCalls` are among them too. */

import type { ClockComparison, SentError, SentLogLine } from '../../../control-plane/coordination/index.ts'
import type { BrokerEpoch, Uuid } from '../../../foundation/base/index.ts'
import type { AppendRules, SentConfig } from '../../../foundation/config/index.ts'
import type { CloseResult, ConnectionFacts, Entrance } from '../../../foundation/network/index.ts'
import type { MemoryLimits, TopClient } from '../../../foundation/platform/index.ts'
import type { MetricValues } from '../../../foundation/telemetry/index.ts'
import type {
  DirectoryFiles,
  DirectoryLabels,
  LogManager,
  LogManagerOptions,
  RecoveryProgress,
  Refused,
} from '../../../storage/log/index.ts'
import type {
  ForwardedClient,
  Interceptor,
  LogDirectoryFacts,
  SteeringOrder,
  TieredReplicaInfo,
} from '../../api/index.ts'
import type { AskForIsrs, ReplicaManager, TransactionMembership } from '../../replication/index.ts'
import type { LeaderEvents, SentStats } from '../../replication/sharded/index.ts'
import type { BrokerFacts } from '../../retention/index.ts'
import type { NodeTime } from '../clock/node-time.ts'
import type { LoopReport } from '../load/load-watch.ts'
import type { handleLimitsOf } from '../load/open-files.ts'
import type { ReplicaPorts } from '../replicas/replicas.ts'
import type { ScheduleHost } from '../services/schedule-host.ts'
import type { OpenTieredStore } from '../tiering/thread-tiering.ts'
import type { SentUsage } from './shared-usage.ts'

/** The input of every data thread. */
export interface DataThreadInput {
  readonly config: SentConfig
  /** Id of this run of the process. */
  readonly incarnationId: Uuid
  /** By thread: the memory of its `SharedArena`. */
  readonly arenas: readonly SharedArrayBuffer[]
  /** See `StepGate`. */
  readonly publishedSteps: Int32Array
  readonly handleLimits: ReturnType<typeof handleLimitsOf>
  readonly maxConcurrentSyncs: number
  /** See `createHeapTable`. */
  readonly heapTable: Float64Array
  /** See `createDiskTable`. */
  readonly diskTable: Float64Array
  /** The first thread's. A worker doesn't see the options of the process. */
  readonly memory: MemoryLimits
}

/** The value of `shared` for `inlineThreads`: the options of a node that cannot be cloned. */
export interface InlineParts {
  readonly time?: NodeTime | undefined
  readonly interceptor?: Interceptor | undefined
  readonly openTieredStore?: OpenTieredStore | undefined
  readonly openLogs?: ((options: LogManagerOptions) => Promise<LogManager>) | undefined
  /** Called for each thread but the first, before it gets any metadata. */
  readonly onAssembled?: (parts: { index: number; replicas: ReplicaManager; logs: LogManager }) => void
}

/** Served by every thread. */
export interface LoopCalls {
  /** Returns when the earlier calls have begun. */
  ping(): void
  failDirectory(path: string, error: SentError): void
  countUsage(usage: SentUsage): void
}

/** Served by the first thread. */
export interface FirstThreadCalls
  extends Pick<
      ReplicaPorts,
      'reportReplicas' | 'onPlaced' | 'onFollowerFetch' | 'onSlowFollower' | 'scheduleCall' | 'shareStarts'
    >,
    LeaderEvents {
  log(line: SentLogLine): void
  onTopClient(client: TopClient): void
  interBrokerToken(): Promise<string>
  directoryFiles(path: string, name: keyof DirectoryFiles, input: readonly unknown[]): Promise<unknown>
  /** `error` is undefined when the directory is online again on the calling thread. */
  onDirectoryChange(path: string, error: SentError | undefined): void
  /** Called repeatedly while the calling thread loads its logs. */
  onRecovery(progress: RecoveryProgress): void
  checkSchemas(batch: Uint8Array, topic: string, rules: AppendRules): Promise<Refused | undefined>
  readonly askForIsrs: AskForIsrs
  readonly confirmMembership: TransactionMembership['confirm']
  /** The first request of a connection has its `facts`. `loanBytes` limits a response of adjustable size. */
  forward(
    connectionId: number,
    facts: SentFacts | undefined,
    frame: Uint8Array,
    client: ForwardedClient,
    loanBytes: number,
  ): Promise<SentResult>
  /** The connection's signal was aborted. No request follows. */
  endForwarding(connectionId: number, reason: string): void
  /** The socket that came with this id has closed. */
  onSocketClosed(socketId: number): void
}

/** Served by the other threads. */
export interface DataThreadCalls extends Pick<ReplicaManager, 'whenOpened' | 'releaseUnassigned'> {
  openLogs(labels: DirectoryLabels, unopened: ReadonlyMap<string, SentError>): Promise<OpenedLogs>
  openDataPlane(): Promise<void>
  applyStep(step: Step): void
  compareClocks(comparison: ClockComparison): void
  setRetentionFacts(facts: BrokerFacts): void
  describeDirectories(): readonly Omit<LogDirectoryFacts, 'error'>[]
  describeTieredReplicas(): readonly TieredReplicaInfo[]
  readonly scheduleStats: ScheduleHost['stats']
  readonly lookUpJobs: ScheduleHost['lookUp']
  readonly changeJobs: ScheduleHost['change']
  measure(): MetricValues
  reportLoad(): LoopReport | undefined
  /** See `SyncWatch`. The response also shows that the thread doesn't hang. */
  takeLongestSyncMs(): number
  /** Undefined before `openDataPlane`. */
  replicaStats(): Promise<SentStats> | undefined
  readonly move: LogManager['move']
  reloadCertificates(): Promise<void>
  onThreadEnded(index: number): void
  closeListeners(drain: boolean): Promise<void>
  stopReplicas(): void
  closeLogs(brokerEpoch: BrokerEpoch | undefined, hasServed: boolean): Promise<void>
}

export type OpenedLogs = Pick<LogManager, 'directoryIds' | 'isEmpty' | 'cleanBrokerEpoch'> & {
  readonly integrity: ReturnType<LogManager['integrity']>
}

/** `payload` has the records of a change, or of a whole image. */
export type Step =
  | {
      readonly kind: 'records' | 'snapshot'
      readonly payload: Uint8Array
      readonly index: number
      readonly term: number
    }
  | { readonly kind: 'pause' | 'resume' }
  | { readonly kind: 'steer'; readonly order: SteeringOrder }

/** Comes with a socket. */
export interface SocketNote {
  readonly socketId: number
  readonly entrance: Entrance
}

export type SentFacts = Pick<
  ConnectionFacts,
  'peer' | 'remoteAddress' | 'localAddress' | 'localPort' | 'listenerName'
> & {
  /** The time since the connection was accepted. */
  readonly ageMs: number
}

export type SentResult =
  | 'none'
  | { readonly bytes: Uint8Array; readonly muteMs: number | undefined }
  | (Omit<CloseResult, 'error'> & { readonly error: SentError | undefined })

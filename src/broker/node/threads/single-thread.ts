import { assert } from '../../../foundation/base/index.ts'
import type { LogManager, LogManagerOptions } from '../../../storage/log/index.ts'
import type { LogDirectoryFacts } from '../../api/index.ts'
import type { LedReplicas, ReplicaService } from '../../replication/index.ts'
import type { Replicas } from '../replicas/replicas.ts'
import type { NodeThreads, ThreadsWatch } from './node-threads.ts'

/** A node with one event loop. Its own logs and replicas are those of the whole node. */
export class SingleThread implements NodeThreads {
  readonly watch: ThreadsWatch = {
    unresponsive: async () => [],
    longestSyncMs: 0,
    measure: async () => [],
    reportLoads: async () => [],
    viewWith: (own) => own,
    recoveryWith: (own) => own,
  }
  #logs: LogManager | undefined

  get logs(): LogManager {
    assert(this.#logs !== undefined, 'the logs are open')
    return this.#logs
  }

  threadOf(): number {
    return 0
  }

  whenDelivered(): undefined {
    return undefined
  }

  async openLogs(
    open: (options: LogManagerOptions) => Promise<LogManager>,
    options: LogManagerOptions,
  ): Promise<LogManager> {
    this.#logs = await open(options)
    return this.#logs
  }

  async describeDirectories(): Promise<readonly LogDirectoryFacts[]> {
    return this.logs.directories()
  }

  joinReplicas(own: Replicas): ReplicaService {
    return own.manager
  }

  joinLeaders(own: LedReplicas): LedReplicas {
    return own
  }

  readonly publish = (): void => undefined
  readonly setRetentionFacts = (): void => undefined
  readonly compareClocks = (): void => undefined
  readonly steerClients = (): void => undefined
  readonly describeTieredReplicas = async () => []
  readonly scheduleStats = async () => undefined
  readonly lookUpJobs = async () => undefined
  readonly changeJobs = async () => undefined
  readonly openDataPlanes = nothingToDo
  readonly whenOpened = nothingToDo
  readonly releaseUnassigned = nothingToDo
  readonly reloadCertificates = nothingToDo
  readonly stopReplicas = nothingToDo
}

function nothingToDo(): Promise<void> {
  return Promise.resolve()
}

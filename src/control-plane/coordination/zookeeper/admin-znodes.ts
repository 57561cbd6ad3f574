import { partitionName, type TopicPartition } from '../../../foundation/base/index.ts'
import type { AuditLog, Logger } from '../../../foundation/telemetry/index.ts'
import type { ActiveController } from '../../controller/index.ts'
import type { ZooKeeperSession } from './client/session.ts'
import type { FencedWriter } from './fenced-writer.ts'
import { serialized } from './retries.ts'
import { parsePreferredElection, parseReassignments, paths, ZnodeError } from './znodes.ts'

interface AdminZnodesOptions {
  readonly session: ZooKeeperSession
  readonly writer: FencedWriter
  readonly controller: ActiveController
  readonly logger: Logger
  readonly audit: AuditLog
  readonly onError: (error: unknown) => void
}

type Request = NonNullable<Awaited<ReturnType<ZooKeeperSession['getData']>>>

/**
 * Hands the requests in /admin/reassign_partitions and /admin/preferred_replica_election to the controller. As in
 * Kafka, each znode is deleted when its request is complete. Ends when the controller is deactivated.
 */
export class AdminZnodes {
  readonly #options: AdminZnodesOptions
  readonly #checkReassignments: () => void
  /** The reassignment request that this controller has begun and not finished. */
  #begunMzxid: number | undefined

  constructor(options: AdminZnodesOptions) {
    this.#options = options
    this.#checkReassignments = this.#watch(paths.reassignments, (request) => this.#reassign(request))
    this.#watch(paths.preferredElection, (request) => this.#elect(request))
  }

  /** Any stored change may have completed the reassignments. */
  onStored(): void {
    if (this.#begunMzxid !== undefined) this.#checkReassignments()
  }

  /** `handle` resolves with true when the request is complete. */
  #watch(path: string, handle: (request: Request) => Promise<boolean>): () => void {
    const { session, writer, controller, logger, onError } = this.#options
    const check: () => void = serialized(async () => {
      if (controller.loop.head === undefined) return
      const request = (await session.exists(path, check)) && (await session.getData(path))
      if (request === undefined) {
        if (path === paths.reassignments) this.#begunMzxid = undefined
        return
      }
      try {
        if (!(await handle(request))) return
      } catch (error) {
        if (!(error instanceof ZnodeError)) throw error
        logger.warn({ path, reason: error.message }, 'admin request rejected')
      }
      await writer.deleteUnchanged(path, request.stat.version)
    }, onError)
    check()
    return check
  }

  async #reassign(request: Request): Promise<boolean> {
    const { controller } = this.#options
    const { partitions } = parseReassignments(paths.reassignments, request)
    if (request.stat.mzxid !== this.#begunMzxid) {
      const response = await controller.ask('alterPartitionReassignments', {
        requests: partitions,
        allowReplicationFactorChange: true,
      })
      if (!response.ok) return false
      this.#begunMzxid = request.stat.mzxid
      for (const [i, result] of response.response.entries()) {
        if (!result.ok) this.#logRefusal(paths.reassignments, partitions[i]!, result.message)
      }
      const begun = partitions.filter((_, i) => response.response[i]!.ok)
      this.#logChanges(paths.reassignments, 'reassignment changed', begun, ({ replicas }) => ({ replicas }))
    }
    const ongoing = await controller.ask('listPartitionReassignments', { partitions })
    return ongoing.ok && ongoing.response.length === 0
  }

  async #elect(request: Request): Promise<boolean> {
    const { partitions } = parsePreferredElection(paths.preferredElection, request)
    const response = await this.#options.controller.ask('electLeaders', { electionType: 'preferred', partitions })
    for (const result of response.ok ? response.response : []) {
      if (!result.ok && result.reason !== 'election-not-needed')
        this.#logRefusal(paths.preferredElection, result, result.message)
    }
    const elected = response.ok ? response.response.filter(({ ok }) => ok) : []
    this.#logChanges(paths.preferredElection, 'leader elected on request', elected, () => ({ election: 'preferred' }))
    return response.ok
  }

  /** ZooKeeper does not tell who wrote a znode, so the line has the znode's path. */
  #logChanges<T extends TopicPartition>(
    path: string,
    message: string,
    partitions: readonly T[],
    valueFor: (partition: T) => object,
  ): void {
    const changes = partitions.map((each) => ({ resource: `partition ${partitionName(each)}`, value: valueFor(each) }))
    this.#options.audit.write({ by: 'zookeeper', address: path, clientId: null }, message, changes)
  }

  #logRefusal(path: string, { topic, partition }: TopicPartition, reason: string): void {
    this.#options.logger.warn({ path, topic, partition, reason }, 'admin request rejected')
  }
}

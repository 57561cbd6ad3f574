import { unlessAborted } from '../../../foundation/base/index.ts'
import { KafkaClientError } from '../../../foundation/network/index.ts'
import { ErrorCode } from '../../../foundation/protocol/index.ts'
import type { Cluster } from '../cluster.ts'
import type { BrokerConnection } from '../connection.ts'
import { ClusterUnreachableError } from '../errors.ts'
import { refusalOfRead } from '../passing-refusal.ts'

interface Attachment {
  readonly nodeId: number
  readonly connection: Promise<BrokerConnection>
  /** Aborted when the attachment is given up, which fails its requests. */
  readonly controller: AbortController
}

const movedCodes: readonly number[] = [ErrorCode.NOT_COORDINATOR, ErrorCode.COORDINATOR_NOT_AVAILABLE]

/** A member's own connection to its group's coordinator. A JoinGroup would hold up every other request on a shared one. */
export class Coordinator {
  readonly groupId: string
  readonly #cluster: Cluster
  #attachment: Attachment | undefined
  /** Spares the next attachment its lookup. */
  #knownNodeId: number | undefined
  #pendingCount = 0
  #isClosed = false

  constructor(cluster: Cluster, groupId: string) {
    this.#cluster = cluster
    this.groupId = groupId
  }

  /** Runs one request. It fails at once when the coordinator turns out to have moved. */
  async ask<T>(request: (connection: BrokerConnection) => Promise<T>): Promise<T> {
    const attachment = this.#attachment ?? (await this.#attach())
    const { nodeId, connection, controller } = attachment
    const pending = unlessAborted(connection.then(request), controller.signal)
    if (!this.#cluster.addresses.has(nodeId)) void this.#checkUnlisted(attachment)
    this.#pendingCount++
    try {
      return await this.#cluster.unlessReplaced(nodeId, { kind: 'group', key: this.groupId }, pending)
    } catch (error) {
      if (attachment === this.#attachment) this.#onFailure()
      throw error
    } finally {
      this.#pendingCount--
    }
  }

  /** Throws `RequestRefusedError` for every code but NONE. */
  check(what: string, errorCode: number, brokerMessage?: string | null): void {
    if (movedCodes.includes(errorCode)) this.#onFailure()
    if (errorCode !== ErrorCode.NONE) throw refusalOfRead(`${what} in group ${this.groupId}`, errorCode, brokerMessage)
  }

  /** Fails the requests that are under way. The next one goes to the same broker on a new connection, and so waits behind nothing. */
  interrupt(): void {
    if (this.#pendingCount === 0) return
    this.#knownNodeId = this.#attachment?.nodeId
    this.#detach()
  }

  close(): void {
    this.#isClosed = true
    this.#detach()
  }

  async #attach(): Promise<Attachment> {
    const knownNodeId = this.#knownNodeId
    this.#knownNodeId = undefined
    const nodeId = this.#isClosed ? -1 : (knownNodeId ?? (await this.#cluster.coordinatorIdOf(this.groupId)))
    if (this.#isClosed) throw new ClusterUnreachableError('The consumer has stopped', { retriable: false })
    this.#attachment ??= { nodeId, connection: this.#cluster.connectAlone(nodeId), controller: new AbortController() }
    return this.#attachment
  }

  /** A coordinator that the cluster has dropped may go on answering heartbeats. */
  async #checkUnlisted(attachment: Attachment): Promise<void> {
    const nodeId = await this.#cluster.coordinatorIdOf(this.groupId).catch(() => attachment.nodeId)
    if (nodeId !== attachment.nodeId && attachment === this.#attachment) this.#detach()
  }

  #onFailure(): void {
    this.#cluster.distrustSourceOf({ kind: 'group', key: this.groupId })
    this.#detach()
  }

  #detach(): void {
    if (this.#attachment === undefined) return
    const { nodeId, connection, controller } = this.#attachment
    this.#attachment = undefined
    controller.abort(new KafkaClientError(`Broker ${nodeId} no longer serves group ${this.groupId}`))
    connection.then(
      (open) => open.abandon('The coordinator is no longer used'),
      () => undefined, // it never opened
    )
  }
}

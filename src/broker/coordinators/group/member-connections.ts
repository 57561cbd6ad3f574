import { type ConnectionFacts, closedByClient } from '../../../foundation/network/index.ts'
import type { Clock } from '../../../foundation/platform/index.ts'
import type { Logger } from '../../../foundation/telemetry/index.ts'
import type { Now } from '../runtime/index.ts'
import type { Effects } from './effects.ts'
import type { GroupMachine } from './group-machine.ts'

/** The connection on which a member's request arrived. */
export type MemberConnection = Pick<ConnectionFacts, 'signal' | 'openedMs'>

/** The sender of a join, a sync or a heartbeat. The early drop ignores a request without a connection. */
export interface Sender {
  readonly memberId: string
  readonly connection: MemberConnection | undefined
}

interface Host {
  readonly clock: Clock
  readonly logger: Logger
  /** Undefined unless this broker has the partition of `__consumer_offsets` loaded. */
  machineOf(partition: number): GroupMachine | undefined
  /** Runs a decision that nobody waits for. */
  tell(partition: number, decide: (machine: GroupMachine, now: Now) => Effects): void
}

interface WatchedConnection {
  readonly connectionId: number
  /** The partitions of `__consumer_offsets` whose groups have members on the connection. */
  readonly partitions: Set<number>
}

/**
 * The heap for the watched members of one data thread, which is enough for about 6,000. It is not taken from the memory budget,
 * because a node would then refuse groups that fit when `group.disconnected.member.grace.ms` is off.
 */
const maxWatchBytes = 8 * 1024 * 1024

/** Turns the members' requests, and the closes of their connections, into inputs for `DisconnectedMembers`. */
export class MemberConnections {
  readonly #host: Host
  readonly #connections = new WeakMap<MemberConnection, WatchedConnection>()
  /** The partitions of `__consumer_offsets` that may have watched members. */
  readonly #partitions = new Set<number>()
  #lastConnectionId = 0
  #hasWarned = false

  constructor(host: Host) {
    this.#host = host
  }

  /** Calls `request`, which must make its decision before it returns, and then notes the sender's connection. */
  observe<T>(partition: number, groupId: string, { memberId, connection }: Sender, request: () => T): T {
    const machine = this.#host.machineOf(partition)
    if (machine === undefined || connection === undefined) return request()
    const isNewMember = machine.kindOf(groupId, memberId) === undefined
    const response = request()
    const { connectionId, partitions } = this.#connections.get(connection) ?? this.#watch(connection)
    const noted = { groupId, memberId, isNewMember, connectionId, openedMs: connection.openedMs }
    partitions.add(partition)
    this.#partitions.add(partition)
    this.#host.tell(partition, ({ disconnected }, now) => disconnected.onRequest(noted, now, () => this.#checkRoom()))
    return response
  }

  /** True if another member can be watched. Warns the first time that it cannot. */
  #checkRoom(): boolean {
    let bytes = 0
    for (const partition of this.#partitions) bytes += this.#host.machineOf(partition)?.disconnected.sizeBytes ?? 0
    if (bytes < maxWatchBytes) return true
    if (!this.#hasWarned) {
      const effect = 'group.disconnected.member.grace.ms applies to further members only once there is room again'
      this.#host.logger.warn({ maxWatchBytes, effect }, 'too many members to watch their connections')
    }
    this.#hasWarned = true
    return false
  }

  /** A connection that has closed already reports no close, so its members keep their whole session. */
  #watch(connection: MemberConnection): WatchedConnection {
    const { signal } = connection
    const watched = { connectionId: ++this.#lastConnectionId, partitions: new Set<number>() }
    this.#connections.set(connection, watched)
    signal.addEventListener('abort', () => signal.reason === closedByClient && this.#onClientClose(watched))
    return watched
  }

  #onClientClose({ connectionId, partitions }: WatchedConnection): void {
    const atMs = this.#host.clock.monotonic()
    for (const partition of partitions) {
      this.#host.tell(partition, ({ disconnected }, now) => disconnected.onClientClose(connectionId, atMs, now))
    }
  }
}

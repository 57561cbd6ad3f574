import { dataBytes, ownCopy } from '../../../../foundation/base/index.ts'
import type { Ticket } from '../../runtime/index.ts'
import type { GroupMetadata } from '../records.ts'
import type { GroupProtocol, JoinGroupRequest, JoinGroupResponse, SyncGroupResponse } from '../types.ts'

export const noBytes = Buffer.alloc(0)

/** One member of a classic group. Fields outside `GroupMetadataValue` are lost when the coordinator moves. */
export class Member {
  readonly memberId: string
  /** Null for a dynamic member. */
  readonly groupInstanceId: string | null
  readonly clientId: string
  readonly clientHost: string
  rebalanceTimeoutMs: number
  sessionTimeoutMs: number
  /** Most wanted first, names unique. */
  protocols: readonly GroupProtocol[]
  /** The assignment in the current generation; empty until the leader has assigned. */
  assignment: Buffer = noBytes
  /** A JoinGroup that waits for the others; while it waits the member counts as alive, unless it is new. */
  joinTicket: Ticket<JoinGroupResponse> | undefined
  /** A SyncGroup that waits for the leader. */
  syncTicket: Ticket<SyncGroupResponse> | undefined
  /** Waits in its first join: it doesn't know its id yet and cannot send heartbeats. */
  isNew: boolean = false
  /** When the session ends (monotonic); every sign of life moves it. */
  sessionEndMs = 0
  /**
   * Firing time of the session timer; undefined if not set. It may precede `sessionEndMs`, since it is moved only when it
   * fires.
   */
  timerEndMs: number | undefined

  constructor(fields: {
    readonly memberId: string
    readonly groupInstanceId: string | null
    readonly clientId: string
    readonly clientHost: string
    readonly rebalanceTimeoutMs: number
    readonly sessionTimeoutMs: number
    readonly protocols: readonly GroupProtocol[]
  }) {
    this.memberId = fields.memberId
    this.groupInstanceId = fields.groupInstanceId
    this.clientId = fields.clientId
    this.clientHost = fields.clientHost
    this.rebalanceTimeoutMs = fields.rebalanceTimeoutMs
    this.sessionTimeoutMs = fields.sessionTimeoutMs
    this.protocols = fields.protocols
  }

  /** Restores a member from the log, which holds only the chosen protocol. */
  static fromRecord(record: GroupMetadata['members'][number], protocolName: string | null): Member {
    const { memberId, groupInstanceId, clientId, clientHost, sessionTimeout, rebalanceTimeout } = record
    return new Member({
      memberId,
      groupInstanceId,
      clientId,
      clientHost,
      sessionTimeoutMs: sessionTimeout,
      rebalanceTimeoutMs: rebalanceTimeout < 0 ? sessionTimeout : rebalanceTimeout,
      protocols: [{ name: protocolName ?? '', metadata: record.subscription }],
    })
  }

  /** Without its id and assignment. */
  get sizeBytes(): number {
    return 130 + dataBytes([this.groupInstanceId, this.clientId, this.clientHost, this.protocols])
  }

  says({ name, metadata }: GroupProtocol): boolean {
    return this.protocols.some((own) => own.name === name && own.metadata.equals(metadata))
  }

  /** True if a join repeats the member's current protocols. */
  matches(protocols: readonly GroupProtocol[]): boolean {
    if (protocols.length !== this.protocols.length) return false
    return protocols.every((protocol, i) => {
      const own = this.protocols[i]!
      return protocol.name === own.name && protocol.metadata.equals(own.metadata)
    })
  }

  /** The member's metadata for a protocol; empty if it does not support it. */
  metadataFor(protocolName: string | null): Buffer {
    return this.protocols.find(({ name }) => name === protocolName)?.metadata ?? noBytes
  }

  /** Its session doesn't end while the coordinator keeps it waiting. */
  get isKeptWaiting(): boolean {
    return !this.isNew && (this.joinTicket !== undefined || this.syncTicket !== undefined)
  }
}

/** Copies a request's protocols, because the request's memory is reused. Keeps the first of each name. */
export function ownProtocols(request: JoinGroupRequest): readonly GroupProtocol[] {
  const byName = new Map<string, GroupProtocol>()
  for (const { name, metadata } of request.protocols) {
    if (!byName.has(name)) byName.set(name, { name, metadata: ownCopy(metadata) })
  }
  return [...byName.values()]
}

import {
  type News,
  type Now,
  type Outcome,
  respond,
  type Ticket,
  type TicketResponse,
  type TimerChange,
} from '../runtime/index.ts'
import type { GroupRecord } from './records.ts'

/** A timer's event. It names its group or member by id, since either may be gone when it fires. */
export type GroupTimer =
  | { readonly kind: 'session'; readonly groupId: string; readonly memberId: string }
  | { readonly kind: 'join'; readonly groupId: string }
  | { readonly kind: 'initial-join'; readonly groupId: string; readonly delayMs: number; readonly remainingMs: number }
  | { readonly kind: 'sync'; readonly groupId: string }
  | { readonly kind: 'share-session'; readonly groupId: string; readonly memberId: string }
  | { readonly kind: 'consumer-member'; readonly groupId: string; readonly memberId: string }
  | { readonly kind: 'member-connection'; readonly groupId: string; readonly memberId: string }
  | { readonly kind: 'consumer-turn' }
  | { readonly kind: 'arm-sessions' }
  | { readonly kind: 'expire-offsets' }

/** Why the members of a group have to join again. */
export type RebalanceReason =
  | 'member-joined'
  | 'member-changed' // it speaks other protocols, or reads other topics
  | 'leader-rejoined' // to assign anew
  | 'static-member-replaced'
  | 'member-left'
  | 'session-expired'
  | 'not-synced' // it did not ask for its assignment in time
  | 'assignment-not-stored'
  | 'group-too-large' // group.max.size was lowered
  | 'group-converted' // it was a consumer group

/** Why a consumer group has a new epoch. */
export type EpochReason =
  | 'member-joined'
  | 'member-left'
  | 'subscription-changed'
  | 'assignor-changed'
  | 'topics-changed'
  | 'session-expired'
  | 'rebalance-timed-out' // a member did not release its partitions in time
  | 'group-converted' // it was a classic group

/** Group events for the log. */
export type GroupNews = News &
  (
    | { readonly message: 'share group changed' | 'disconnected member dropped' | 'idle groups expire early' }
    | {
        readonly message: 'group rebalance began'
        readonly fields: {
          readonly groupId: string
          /** The generation that ends. */
          readonly generation: number
          readonly members: number
          readonly reason: RebalanceReason
          /** The member that caused the rebalance; null if no single member did. */
          readonly memberId: string | null
          /** The reason that the client gave, if any. */
          readonly clientReason: string | null
        }
      }
    | {
        readonly message: 'group epoch began'
        readonly fields: {
          readonly groupId: string
          readonly epoch: number
          readonly members: number
          readonly reason: EpochReason
          /** The member that caused the epoch; null if no member did. */
          readonly memberId: string | null
        }
      }
    | {
        readonly message: 'group converted'
        readonly fields: { readonly groupId: string; readonly type: 'classic' | 'consumer'; readonly members: number }
      }
    | {
        readonly message: 'group rebalance ended'
        readonly fields: {
          readonly groupId: string
          /** The generation that begins. */
          readonly generation: number
          readonly members: number
          readonly protocol: string | null
          readonly leaderId: string | null
        }
      }
  )

/** The outcome of one decision, gathered while it is made. */
export class Effects implements Outcome<GroupRecord, GroupTimer> {
  readonly records: GroupRecord[] = []
  readonly responses: TicketResponse[] = []
  readonly timers: TimerChange<GroupTimer>[] = []
  readonly news: GroupNews[] = []
  readonly now: Now
  isDivisible: boolean = false
  onRefused?: NonNullable<Outcome<GroupRecord, GroupTimer>['onRefused']>

  constructor(now: Now) {
    this.now = now
  }

  respond<T>(ticket: Ticket<T>, response: T): this {
    this.responses.push(respond(ticket, response))
    return this
  }

  setTimer(key: string, delayMs: number, event: GroupTimer): void {
    this.timers.push({ key, delayMs, event })
  }

  cancelTimer(key: string): void {
    this.timers.push({ key })
  }
}

/** Maximum characters of client-supplied text in a log line. */
const maxShownLength = 200

export function shown(text: string): string {
  return text.slice(0, maxShownLength)
}

export function sessionKey(groupId: string, memberId: string): string {
  return `session\0${groupId}\0${memberId}`
}

/** A group waits either for joins or for the assignment, never both. Each wait has its own timer key. */
export function joinKey(groupId: string): string {
  return `join\0${groupId}`
}

export function syncKey(groupId: string): string {
  return `sync\0${groupId}`
}

/**
 * The one budget for the state that a node accumulates. Each data thread has a `HeapBudget`, and they share a table.
 *
 * The owner of some state reports its estimated size to an account, whatever its source. It calls `refusalOf` before it
 * takes something new from a client. Replays and followers never ask; they call `checkFit`.
 *
 *     share of the heap (`heap-shares.ts`)
 *     up to 70 %    everything is admitted
 *     up to 78 %    the reserve: a client gets 1/64 of it, a principal at one address 1/4, and one kind of state 1/2
 *     above         nothing new is admitted
 *     above 82 %    `checkFit` throws. The rest is for requests, and for estimates that are too low
 *
 * So a flood ends at 70 %, and other clients and kinds of state still find room. In a cluster, idle groups and
 * transactional ids count one and a half times towards the 70 %, because a broker takes over half of a dead broker's.
 *
 * Some state lies in buffers outside the heap, such as scheduled records. It counts only towards a second limit with the
 * same shares: all state together, against the memory of the container.
 */
import { RookeryError } from '../base/index.ts'
import { clientNameOf, FadingSums, type HeapClient, hostNameOf } from './heap-clients.ts'
import { heapShares } from './heap-shares.ts'
import type { Clock, MemoryLimits } from './ports.ts'

/** The kinds of state. They are labels of metrics. */
export const heapKinds = [
  'producers',
  'transactions',
  'groups',
  'share-state',
  'acls',
  'metadata',
  'schemas',
  'schedules',
  'segments',
] as const

export type HeapKind = (typeof heapKinds)[number]

/** A full heap doesn't refuse these. */
const outsideKinds: readonly HeapKind[] = ['schedules']
/** A thread's row of the table has three parts with a column for each kind: see `open`, `openMoving` and `openOutside`. */
const movingColumn = heapKinds.length
const outsideColumn = 2 * heapKinds.length
const rowLength = 3 * heapKinds.length
const takeoverShare = 0.5
const { state: openShare, stateReserve: reserveShare, storedState: fitShare } = heapShares
const dayMs = 86_400_000

/** The size of one owner's state, such as a partition's. */
export interface HeapAccount {
  readonly bytes: number
  /** `bytes` is negative for state that was removed. */
  add(bytes: number): void
  set(bytes: number): void
  /** Gives everything back. Later calls have no effect. */
  close(): void
}

/** The client that has lately asked for the most. */
export interface TopClient {
  readonly kind: HeapKind
  readonly name: string
  readonly bytes: number
}

export interface HeapBudgetOptions {
  readonly memory: MemoryLimits
  readonly clock: Pick<Clock, 'monotonic'>
  /** The node has peers, whose coordinators it may have to take over. */
  readonly isInCluster?: boolean
  /** `table` comes from `createHeapTable`, and is the same for all threads. */
  readonly thread?: { readonly index: number; readonly table: Float64Array }
  /** Called after each decision, with the message of a refusal. */
  readonly onAsked?: (kind: HeapKind, refusal: string | undefined) => void
}

/** Stored state is too large for the heap. */
export class HeapTooSmallError extends RookeryError {
  override readonly code = 'HEAP_TOO_SMALL'
}

/** Bytes by thread and kind. Each thread writes only its own row. */
export function createHeapTable(threadCount: number): Float64Array {
  return new Float64Array(new SharedArrayBuffer(8 * threadCount * rowLength))
}

export class HeapBudget {
  readonly #options: HeapBudgetOptions
  readonly #table: Float64Array
  readonly #index: number
  /** By kind and client: bytes that were asked for. */
  readonly #asked: FadingSums
  /** By client, by host and by kind: bytes granted from the reserve since it was last unused. */
  readonly #granted: FadingSums

  constructor(options: HeapBudgetOptions) {
    this.#options = options
    this.#table = options.thread?.table ?? createHeapTable(1)
    this.#index = options.thread?.index ?? 0
    this.#asked = new FadingSums(options.clock, dayMs / 24, 64)
    this.#granted = new FadingSums(options.clock, dayMs, 1024)
  }

  open(kind: HeapKind): HeapAccount {
    return new Account(this.#table, this.#index * rowLength + heapKinds.indexOf(kind))
  }

  /** As `open`, for state that other brokers take over in a failover. In a cluster, the budget keeps room for that. */
  openMoving(kind: HeapKind): HeapAccount {
    return new Account(this.#table, this.#index * rowLength + movingColumn + heapKinds.indexOf(kind))
  }

  /** An account for buffers outside the heap. */
  openOutside(kind: HeapKind): HeapAccount {
    return new Account(this.#table, this.#index * rowLength + outsideColumn + heapKinds.indexOf(kind))
  }

  /** The bytes of a kind on all threads. */
  bytesOf(kind: HeapKind): number {
    return this.#sumOf(kind, rowLength)
  }

  /** The kind that takes the most of the heap, or of the container's memory if that is fuller. */
  get largestKind(): HeapKind {
    const columns = this.#heapShare >= this.#totalShare ? outsideColumn : rowLength
    return heapKinds.reduce((largest, kind) =>
      this.#sumOf(kind, columns) > this.#sumOf(largest, columns) ? kind : largest,
    )
  }

  /** The bytes that this thread can add until floods are refused. Negative beyond that point. */
  get freeBytes(): number {
    return this.#roomBelow(openShare, this.#takeoverShare)
  }

  /** As `freeBytes`, for state outside the heap. */
  get freeOutsideBytes(): number {
    return this.#outsideRoomBelow(openShare, this.#takeoverShare)
  }

  /** The bytes at which floods are refused on a thread. */
  get limitBytes(): number {
    return openShare * this.#options.memory.threadBytes
  }

  /** The use of the fullest thread, or of the process or the container if that is fuller. At 1, floods are refused. */
  get usedRatio(): number {
    return Math.max(this.#heapShare, this.#totalShare) / openShare
  }

  /** Among this thread's clients. */
  get topClient(): TopClient | undefined {
    const [key, bytes] = this.#asked.largest() ?? []
    if (key === undefined || bytes === undefined) return undefined
    const at = key.indexOf(' ')
    return { kind: key.slice(0, at) as HeapKind, name: key.slice(at + 1), bytes }
  }

  /**
   * Returns undefined if `client` may add `bytes` of new state, or else a message for the client. It changes no account.
   * Don't ask for state that exists: existing groups, producers, ACLs and schemas always go on.
   */
  refusalOf(kind: HeapKind, bytes: number, client: HeapClient): string | undefined {
    const name = clientNameOf(client)
    this.#asked.add(`${kind} ${name}`, bytes)
    const isRoomy = bytes <= this.freeBytes
    if (isRoomy) this.#granted.clear()
    const isOpen = isRoomy || (outsideKinds.includes(kind) && bytes <= this.freeOutsideBytes)
    return this.#decide(kind, name, isOpen || this.#takeFromReserve(kind, bytes, name, hostNameOf(client)))
  }

  /** Notes that a request of `client` has made existing state larger, such as a group by a member. */
  noteGrowth(kind: HeapKind, bytes: number, client: HeapClient): void {
    if (this.freeBytes >= 0) return
    const name = clientNameOf(client)
    this.#asked.add(`${kind} ${name}`, bytes)
    this.#granted.add(`growth ${name}`, bytes)
  }

  /** Like `refusalOf`, for existing state. It refuses only when half the reserve is gone, and `client` took a quarter. */
  refusalOfGrowth(kind: HeapKind, client: HeapClient): string | undefined {
    if (this.#roomBelow(openShare + reserveShare / 2, 0) >= 0) return undefined
    const name = clientNameOf(client)
    return this.#decide(kind, name, this.#granted.get(`growth ${name}`) <= 16 * this.#clientAllowanceBytes)
  }

  /**
   * Throws `HeapTooSmallError` if stored state is about to overfill the heap. Call it now and then during a load.
   * `remainingBytes` estimates the state that is not loaded yet. It only affects the advice in the message.
   */
  checkFit(remainingBytes = 0): void {
    const { threadBytes, totalBytes } = this.#options.memory.actual ?? this.#options.memory
    // Only what would end the process counts. Producers are admitted like state in the heap, but their rows are outside
    // it. And the heaps of several threads may exceed `processBytes`.
    const heapBytes =
      this.#usedBy(this.#index, 0) - this.#table[this.#index * rowLength + heapKinds.indexOf('producers')]!
    if (heapBytes <= fitShare * threadBytes && this.#usedByAll(0) <= fitShare * totalBytes) return
    const neededBytes = (this.#usedByAll(0) + remainingBytes) / openShare
    const heapMb = Math.ceil(neededBytes / 2 ** 28 + 0.1) * 256
    throw new HeapTooSmallError(
      `The stored state does not fit into the heap. The largest part is ${this.#largestText()}. ` +
        `Give the node at least ${2 * heapMb} MB of memory, and a heap of ${heapMb} MB ` +
        `(NODE_OPTIONS=--max-old-space-size=${heapMb})`,
    )
  }

  get #threadCount(): number {
    return this.#table.length / rowLength
  }

  get #heapShare(): number {
    const { threadBytes, processBytes } = this.#options.memory
    const threads = Array.from({ length: this.#threadCount }, (_, i) => this.#usedBy(i, this.#takeoverShare))
    return Math.max(Math.max(...threads) / threadBytes, this.#usedByAll(this.#takeoverShare) / processBytes)
  }

  get #totalShare(): number {
    return this.#usedByAll(this.#takeoverShare, rowLength) / this.#options.memory.totalBytes
  }

  get #takeoverShare(): number {
    return this.#options.isInCluster === true ? takeoverShare : 0
  }

  /** The most that one client gets from the reserve. */
  get #clientAllowanceBytes(): number {
    return (reserveShare * this.#options.memory.threadBytes) / 64
  }

  #decide(kind: HeapKind, client: string, isAdmitted: boolean): string | undefined {
    const refusal = isAdmitted
      ? undefined
      : `The broker has no memory for more ${kind} from ${client}. Its largest state is ${this.#largestText()}. ` +
        `Remove what is unused${kind === 'groups' ? ', lower offsets.retention.minutes' : ''}, or give the broker more memory${this.#options.memory.actual ? ' and raise node.memory.bytes' : ''}`
    this.#options.onAsked?.(kind, refusal)
    return refusal
  }

  #takeFromReserve(kind: HeapKind, bytes: number, client: string, host: string): boolean {
    const share = openShare + reserveShare
    if (bytes > (outsideKinds.includes(kind) ? this.#outsideRoomBelow(share, 0) : this.#roomBelow(share, 0)))
      return false
    const allowance = this.#clientAllowanceBytes
    const limits = [
      [`${kind} ${client}`, allowance],
      [`${kind} ${host}`, 16 * allowance],
      [kind, 32 * allowance],
    ] as const
    if (limits.some(([name, maxBytes]) => this.#granted.get(name) + bytes > maxBytes)) return false
    for (const [name] of limits) this.#granted.add(name, bytes)
    return true
  }

  #roomBelow(share: number, takeover: number): number {
    const { threadBytes, processBytes } = this.#options.memory
    const inThread = share * threadBytes - this.#usedBy(this.#index, takeover)
    return Math.min(inThread, share * processBytes - this.#usedByAll(takeover), this.#outsideRoomBelow(share, takeover))
  }

  #outsideRoomBelow(share: number, takeover: number): number {
    return share * this.#options.memory.totalBytes - this.#usedByAll(takeover, rowLength)
  }

  /** Counts the first `columns` of each row. */
  #sumOf(kind: HeapKind, columns: number): number {
    let bytes = 0
    for (let at = heapKinds.indexOf(kind); at < this.#table.length; at += heapKinds.length)
      if (at % rowLength < columns) bytes += this.#table[at]!
    return bytes
  }

  /** Counts the first `columns` of each row; by default, the heap. */
  #usedByAll(takeover: number, columns: number = outsideColumn): number {
    let bytes = 0
    for (let thread = 0; thread < this.#threadCount; thread++) bytes += this.#usedBy(thread, takeover, columns)
    return bytes
  }

  #usedBy(thread: number, takeover: number, columns: number = outsideColumn): number {
    let bytes = 0
    for (let i = 0; i < columns; i++) {
      bytes += this.#table[thread * rowLength + i]! * (i >= movingColumn && i < outsideColumn ? 1 + takeover : 1)
    }
    return bytes
  }

  #largestText(): string {
    const kind = this.largestKind
    return `${kind}, with ${Math.ceil(this.bytesOf(kind) / 2 ** 20)} MB`
  }
}

class Account implements HeapAccount {
  bytes = 0
  #table: Float64Array | undefined
  readonly #at: number

  constructor(table: Float64Array, at: number) {
    this.#table = table
    this.#at = at
  }

  add(bytes: number): void {
    if (this.#table === undefined) return
    this.bytes += bytes
    this.#table[this.#at]! += bytes
  }

  set(bytes: number): void {
    this.add(bytes - this.bytes)
  }

  close(): void {
    this.set(0)
    this.#table = undefined
  }
}

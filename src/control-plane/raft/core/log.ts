/**
 * The Raft log as `RaftCore` sees it: the entries on disk, overlaid by entries that are still being written.
 *
 * The core cannot wait for a write, so it must be able to go on with entries that the disk does not have yet:
 *
 *     firstIndex ........ stableIndex | unstable entries ........ lastIndex
 *     applied <= handed out <= commit <= last
 *
 * Say that the disk has entries 1 to 10, and a new leader replaces 9 and 10. The overlay then begins at 9, and hides the disk's
 * entries from there on. So the old tail is gone for the core at once, though the disk still has it. A snapshot from the leader
 * hides the whole durable log in the same way.
 *
 * A write may finish after its entries were replaced again. That is why `stableTo` takes a term: by the index alone, it would
 * mark the replacements as durable, and a leader could count a copy that no disk has.
 *
 * The voters are those of the last 'config' entry, committed or not. If that entry is replaced, the earlier voters apply again.
 */
import { assert } from '../../../foundation/base/index.ts'
import { decodeMembership } from './membership.ts'
import type { Entry, LogIndex, LogView, Membership, Snapshot, Term } from './types.ts'

/** The durable entries, overlaid by those that are not written yet. */
export class RaftLog {
  readonly #durable: LogView
  /** Entries not known to be durable; the first has index `#unstableFrom`. */
  #unstable: Entry[] = []
  #unstableFrom: LogIndex
  #incomingSnapshot: Snapshot | undefined
  #commitIndex: LogIndex
  #handedOutIndex: LogIndex
  #appliedIndex: LogIndex
  /** Ascending by index, never empty; the first is what the snapshot says, the others come from entries. */
  #memberships: { readonly index: LogIndex; readonly membership: Membership }[]

  /** The state machine starts from the durable snapshot: what was committed after it is handed out again. */
  constructor(durable: LogView, commitIndex: LogIndex) {
    this.#durable = durable
    this.#unstableFrom = (durable.lastIndex + 1) as LogIndex
    const snapshotIndex = durable.snapshot.index
    assert(commitIndex <= durable.lastIndex, 'a committed entry is in the durable log')
    this.#commitIndex = Math.max(commitIndex, snapshotIndex) as LogIndex
    this.#handedOutIndex = snapshotIndex
    this.#appliedIndex = snapshotIndex
    this.#memberships = [{ index: snapshotIndex, membership: durable.snapshot.membership }]
    const firstIndex = Math.max(durable.firstIndex, snapshotIndex + 1)
    for (let index = firstIndex; index <= durable.lastIndex; index++) {
      this.#noteMembership(durable.entry(index as LogIndex))
    }
  }

  get firstIndex(): LogIndex {
    if (this.#incomingSnapshot !== undefined) return (this.#incomingSnapshot.index + 1) as LogIndex
    return this.#durable.firstIndex
  }

  get lastIndex(): LogIndex {
    return (this.#unstableFrom + this.#unstable.length - 1) as LogIndex
  }

  get lastTerm(): Term {
    const term = this.term(this.lastIndex)
    assert(typeof term === 'number', 'the last term is known')
    return term
  }

  /** Last entry of this log that is on disk, inclusive. */
  get stableIndex(): LogIndex {
    return (this.#unstableFrom - 1) as LogIndex
  }

  get commitIndex(): LogIndex {
    return this.#commitIndex
  }

  get appliedIndex(): LogIndex {
    return this.#appliedIndex
  }

  get snapshot(): Snapshot {
    return this.#incomingSnapshot ?? this.#durable.snapshot
  }

  get membership(): Membership {
    return this.#memberships.at(-1)!.membership
  }

  /** Index of the entry or snapshot that set `membership`. It can be rolled back while above the commit index. */
  get membershipIndex(): LogIndex {
    return this.#memberships.at(-1)!.index
  }

  /** The membership as of the commit index, and all later ones. */
  get membershipsSinceCommit(): Membership[] {
    const committed = this.#memberships.findLastIndex(({ index }) => index <= this.#commitIndex)
    return this.#memberships.slice(Math.max(0, committed)).map(({ membership }) => membership)
  }

  /** True if a 'config' entry has followed the snapshot, so a new follower can learn the membership from the log. */
  get tellsMembership(): boolean {
    return this.#memberships.length > 1
  }

  #noteMembership({ index, type, data }: Entry): void {
    if (type === 'config') this.#memberships.push({ index, membership: decodeMembership(data) })
  }

  /** A compacted term is not "term 0": the two once compared equal and made a false match. */
  term(index: LogIndex): Term | 'compacted' | 'missing' {
    if (index >= this.#unstableFrom) return this.#unstable[index - this.#unstableFrom]?.term ?? 'missing'
    const incoming = this.#incomingSnapshot
    if (incoming !== undefined) return index === incoming.index ? incoming.term : 'compacted'
    return this.#durable.term(index)
  }

  has(index: LogIndex, term: Term): boolean {
    return this.term(index) === term
  }

  /** Whether a log that ends with (lastIndex, lastTerm) may lead this one: terms decide, then length (Raft §5.4.1). */
  isUpToDate(lastIndex: LogIndex, lastTerm: Term): boolean {
    const ownTerm = this.lastTerm
    return lastTerm > ownTerm || (lastTerm === ownTerm && lastIndex >= this.lastIndex)
  }

  /** Entries from `fromIndex` (at least `firstIndex`) to `toIndex` inclusive, up to `maxBytes` but at least one. */
  entries(fromIndex: LogIndex, toIndex: LogIndex, maxBytes: number): Entry[] {
    const found: Entry[] = []
    let bytes = 0
    for (let index = fromIndex; index <= toIndex; index++) {
      const entry = this.#entry(index)
      bytes += entry.data.length
      if (bytes > maxBytes && found.length > 0) break
      found.push(entry)
    }
    return found
  }

  #entry(index: LogIndex): Entry {
    if (index >= this.#unstableFrom) return this.#unstable[index - this.#unstableFrom]!
    assert(this.#incomingSnapshot === undefined, 'nothing is read from below an incoming snapshot')
    return this.#durable.entry(index)
  }

  /**
   * Appends a leader's entries after (prevIndex, prevTerm). Returns false if this log lacks that entry. Truncates only
   * from the first conflict, so a repeated old message cannot remove later entries.
   */
  maybeAppend(prevIndex: LogIndex, prevTerm: Term, entries: readonly Entry[]): boolean {
    const last = entries.at(-1)
    assert(last === undefined || last.index === prevIndex + entries.length, 'entries follow each other')
    if (!this.has(prevIndex, prevTerm)) return false
    const firstNew = entries.findIndex((entry) => !this.has(entry.index, entry.term))
    if (firstNew !== -1) this.append(firstNew === 0 ? entries : entries.slice(firstNew))
    return true
  }

  /** `entries` (one or more) follow on the log or replace its end. */
  append(entries: readonly Entry[]): void {
    const from = entries[0]!.index
    assert(from > this.#commitIndex, 'a committed entry is never replaced')
    assert(from <= this.lastIndex + 1, 'entries continue the log')
    while (this.#memberships.at(-1)!.index >= from) this.#memberships.pop()
    for (const entry of entries) this.#noteMembership(entry)
    if (from <= this.#unstableFrom) {
      this.#unstable = [...entries]
      this.#unstableFrom = from
      return
    }
    this.#unstable.length = from - this.#unstableFrom
    for (const entry of entries) this.#unstable.push(entry)
  }

  /** Drops a leader's own entries after `index`. No `Ready` may have had them yet, so no node has counted or stored them. */
  dropAbove(index: LogIndex): void {
    assert(index >= this.stableIndex && index >= this.#commitIndex, 'only entries that no node has are dropped')
    while (this.#memberships.at(-1)!.index > index) this.#memberships.pop()
    this.#unstable = this.#unstable.slice(0, index - this.stableIndex)
  }

  /**
   * Finds the last entry at or below `index` whose term is at most `term`. Returns term 0 if it is compacted. A log
   * with `term` at `index` cannot match this one after that entry, so whole terms are skipped at once.
   */
  findConflictByTerm(index: LogIndex, term: Term): { readonly index: LogIndex; readonly term: Term } {
    for (let at = index; at > 0; at--) {
      const ownTerm = this.term(at)
      if (typeof ownTerm !== 'number') return { index: at, term: 0 as Term }
      if (ownTerm <= term) return { index: at, term: ownTerm }
    }
    return { index: 0 as LogIndex, term: 0 as Term }
  }

  /** Raises the commit index. Ignores lower values. */
  commitTo(index: LogIndex): void {
    if (index <= this.#commitIndex) return
    assert(index <= this.lastIndex, 'a committed entry is in the log')
    this.#commitIndex = index
  }

  /**
   * Commits `index`, which a majority has, if its entry is from the leader's `term`. An entry of an earlier term could
   * still be replaced, so it commits only with a later one (Raft §5.4.2, figure 8).
   */
  maybeCommit(index: LogIndex, term: Term): boolean {
    if (index <= this.#commitIndex || !this.has(index, term)) return false
    this.commitTo(index)
    return true
  }

  /**
   * Marks as handed out, and returns, committed entries up to `maxBytes`; none until an incoming snapshot is durable.
   */
  takeCommitted(maxBytes: number): Entry[] {
    if (this.#incomingSnapshot !== undefined || this.#handedOutIndex >= this.#commitIndex) return []
    const taken = this.entries((this.#handedOutIndex + 1) as LogIndex, this.#commitIndex, maxBytes)
    this.#handedOutIndex = (this.#handedOutIndex + taken.length) as LogIndex
    return taken
  }

  get hasCommittedToTake(): boolean {
    return this.#incomingSnapshot === undefined && this.#handedOutIndex < this.#commitIndex
  }

  get handedOutIndex(): LogIndex {
    return this.#handedOutIndex
  }

  appliedTo(index: LogIndex): void {
    assert(index >= this.#appliedIndex && index <= this.#commitIndex, 'applied only grows, up to the commit index')
    this.#appliedIndex = index
  }

  get unstableEntries(): readonly Entry[] {
    return this.#unstable
  }

  get incomingSnapshot(): Snapshot | undefined {
    return this.#incomingSnapshot
  }

  /** Marks entries up to (index, term) as durable. No effect if they were replaced during the write. */
  stableTo(index: LogIndex, term: Term): void {
    const count = index - this.#unstableFrom + 1
    if (count <= 0 || this.#unstable[count - 1]?.term !== term) return
    this.#unstable = this.#unstable.slice(count)
    this.#unstableFrom = (index + 1) as LogIndex
  }

  /** Replaces the whole log with the leader's snapshot, which must be ahead of the commit index. */
  restore(snapshot: Snapshot): void {
    assert(snapshot.index > this.#commitIndex, 'a snapshot moves the commit index forward')
    this.#incomingSnapshot = snapshot
    this.#unstable = []
    this.#unstableFrom = (snapshot.index + 1) as LogIndex
    this.#commitIndex = snapshot.index
    this.#memberships = [{ index: snapshot.index, membership: snapshot.membership }]
  }

  /** The snapshot up to `index` is durable and the state machine has it. A newer one may have come meanwhile. */
  snapshotStable(index: LogIndex): void {
    if (this.#incomingSnapshot?.index === index) this.#incomingSnapshot = undefined
    this.#handedOutIndex = Math.max(this.#handedOutIndex, index) as LogIndex
    this.appliedTo(Math.max(this.#appliedIndex, index) as LogIndex)
  }
}

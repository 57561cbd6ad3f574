import type { ReadLimit } from './readable-bytes.ts'

/** Notified when more of a partition can be read. */
export interface PartitionWatcher {
  /** More can be read, or the partition changed its role or went offline. Must not call `unwatch` itself. */
  onChanged(): void
  /** Called only for watchers of 'committed'. */
  onLogStartMoved?(): void
}

/** The watchers of one partition, by read limit. Arrays, because a long poll joins and leaves all its partitions. */
export class PartitionWatchers {
  readonly #stable: PartitionWatcher[] = []
  readonly #committed: PartitionWatcher[] = []
  readonly #appended: PartitionWatcher[] = []

  add(limit: ReadLimit, watcher: PartitionWatcher): void {
    this.#of(limit).push(watcher)
  }

  remove(limit: ReadLimit, watcher: PartitionWatcher): void {
    const watchers = this.#of(limit)
    const index = watchers.indexOf(watcher)
    if (index < 0) return
    const last = watchers.pop()!
    if (index < watchers.length) watchers[index] = last
  }

  wake(limit: ReadLimit): void {
    for (const watcher of this.#of(limit)) watcher.onChanged()
  }

  tellLogStartMoved(): void {
    for (const watcher of this.#committed) watcher.onLogStartMoved?.()
  }

  #of(limit: ReadLimit): PartitionWatcher[] {
    if (limit === 'appended') return this.#appended
    return limit === 'committed' ? this.#committed : this.#stable
  }
}

import type { Remote } from '../../../foundation/base/index.ts'
import { type ChangeSource, ChangeWatch } from '../reads/partition-changes.ts'

/** The calls with which a thread hears of changes in the idle partitions of its fetch sessions. */
export interface WatchCalls {
  /**
   * Resolves with the ids of the watches whose partitions have changed, as soon as there are any. `reportCount` is raised
   * in the turn of a report's first change, so before any client can know of that change.
   */
  nextChanges(reportCount: Int32Array): Promise<readonly number[]>
  endWatches(ids: readonly number[]): void
}

/** The watches of this thread's sessions on the partitions of one other thread. */
export class RemoteWatches implements ChangeSource {
  readonly #owner: Remote<WatchCalls>
  readonly #byId = new Map<number, ChangeWatch>()
  readonly #ids = new Map<ChangeWatch, number>()
  readonly #reportCount = new Int32Array(new SharedArrayBuffer(4))
  #receivedCount = 0
  #lastId = 0
  #ended: number[] = []
  /** Undefined before the first watch. Settles when the next report has been applied. */
  #nextReport: Promise<void> | undefined

  constructor(owner: Remote<WatchCalls>) {
    this.#owner = owner
  }

  /** The id under which the owner keeps the watch; 0 for none. */
  idOf(watch: ChangeWatch | undefined): number {
    watch?.start(this)
    return (watch && this.#ids.get(watch)) ?? 0
  }

  /** A report that is on its way. A fetch waits for it, or it could miss a record that has been acknowledged. */
  get pendingReport(): Promise<void> | undefined {
    return Atomics.load(this.#reportCount, 0) === this.#receivedCount ? undefined : this.#nextReport
  }

  add(watch: ChangeWatch): void {
    this.#ids.set(watch, ++this.#lastId)
    this.#byId.set(this.#lastId, watch)
    if (this.#nextReport === undefined) this.#askForReport()
  }

  remove(watch: ChangeWatch): void {
    const id = this.#ids.get(watch)!
    this.#ids.delete(watch)
    this.#byId.delete(id)
    if (this.#ended.push(id) > 1) return
    queueMicrotask(() => {
      this.#owner.tell('endWatches', this.#ended)
      this.#ended = []
    })
  }

  #askForReport(): void {
    this.#nextReport = this.#owner.call('nextChanges', this.#reportCount).then(
      (ids) => {
        this.#receivedCount = (this.#receivedCount + 1) | 0
        for (const id of ids) this.#byId.get(id)?.onChanged()
        this.#askForReport()
      },
      // The thread has ended. The next read reports that.
      () => {
        for (const watch of this.#byId.values()) watch.onChanged()
      },
    )
  }
}

/** The other end of `RemoteWatches`, on the thread of the partitions. */
export class ServedWatches {
  readonly #byId = new Map<number, ServedWatch>()
  #changed: number[] = []
  #reportCount: Int32Array | undefined
  #report: (() => void) | undefined
  /** The count already includes the report of `#changed`. */
  #isCounted = false

  watchOf(id: number): ChangeWatch {
    return this.#byId.getOrInsertComputed(id, () => new ServedWatch(id, this))
  }

  onChanged(id: number): void {
    this.#changed.push(id)
    if (this.#isCounted) return
    this.#isCounted = true
    Atomics.add(this.#reportCount!, 0, 1)
    if (this.#report !== undefined) queueMicrotask(this.#report)
  }

  readonly calls: WatchCalls = {
    nextChanges: (reportCount) =>
      new Promise((resolve) => {
        this.#reportCount = reportCount
        this.#report = () => {
          resolve(this.#changed)
          this.#changed = []
          this.#isCounted = false
          this.#report = undefined
        }
        if (this.#isCounted) this.#report()
      }),
    endWatches: (ids) => {
      for (const id of ids) {
        this.#byId.get(id)?.end()
        this.#byId.delete(id)
      }
    },
  }
}

class ServedWatch extends ChangeWatch {
  readonly #id: number
  readonly #all: ServedWatches

  constructor(id: number, all: ServedWatches) {
    super()
    this.#id = id
    this.#all = all
  }

  onChanged(): void {
    this.#all.onChanged(this.#id)
  }
}

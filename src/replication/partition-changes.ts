/** 'appended' moves only the log end, and 'committed' only the high watermark or the last stable offset. */
export type ChangeKind = 'appended' | 'committed' | 'other'

/** Tells a `ChangeWatch` about the next change of its partition. */
export interface ChangeSource {
  add(watch: ChangeWatch): void
  remove(watch: ChangeWatch): void
}

/** A consumer's wait for the next change of a partition that it has read to the end. */
export abstract class ChangeWatch {
  /** Undefined while it does not wait. */
  source: ChangeSource | undefined
  hasEnded: boolean = false

  /** Called in the middle of the change, so it may only take a note. */
  abstract onChanged(): void

  start(source: ChangeSource): void {
    if (this.hasEnded || this.source === source) return
    this.source?.remove(this)
    this.source = source
    source.add(this)
  }

  /** Final. A fetch that is still under way cannot start it again. */
  end(): void {
    this.hasEnded = true
    this.source?.remove(this)
    this.source = undefined
  }
}

/** Told about every change until it is removed. */
export interface ChangeListener {
  /** Called in the middle of the change, so it may only take a note. */
  onChanged(kind: ChangeKind): void
}

/** Reports every change of a partition's offsets, role or ISR. Between two changes a read has the same result. */
export class PartitionChanges implements ChangeSource {
  count = 0
  /** Each is told once. So a session that its client has left costs nothing after one change. */
  readonly #watches: ChangeWatch[] = []
  readonly listeners: ChangeListener[] = []

  add(watch: ChangeWatch): void {
    this.#watches.push(watch)
  }

  remove(watch: ChangeWatch): void {
    removeFrom(this.#watches, watch)
  }

  listen(listener: ChangeListener): void {
    this.listeners.push(listener)
  }

  stopListening(listener: ChangeListener): void {
    removeFrom(this.listeners, listener)
  }

  tell(kind: ChangeKind = 'other'): void {
    this.count++
    for (const listener of this.listeners) listener.onChanged(kind)
    // Consumers see nothing of an append before its commit.
    if (kind === 'appended') return
    for (let watch = this.#watches.pop(); watch !== undefined; watch = this.#watches.pop()) {
      watch.source = undefined
      watch.onChanged()
    }
  }
}

function removeFrom<T>(items: T[], item: T): void {
  const index = items.indexOf(item)
  if (index < 0) return
  const last = items.pop()!
  if (index < items.length) items[index] = last
}

import type { FileHandle, Files, Timers } from '../../foundation/platform/index.ts'

/** Delays the syncs of one node. Reads and writes stay fast, as they do in the page cache. */
export class SlowDisk {
  readonly #timers: Timers
  readonly #releases = new Set<() => void>()
  #syncMs = 0

  constructor(timers: Timers) {
    this.#timers = timers
  }

  /** Applies to syncs that begin from now on. Infinity stalls them. */
  slowDown(syncMs: number): void {
    this.#syncMs = syncMs
  }

  /** Waiting syncs go on at once. */
  heal(): void {
    this.#syncMs = 0
    for (const release of [...this.#releases]) release()
  }

  readonly sync = (work: () => Promise<void>): Promise<void> => (this.#syncMs === 0 ? work() : this.#delay().then(work))

  wrap(files: Files): Files {
    const slowed = (handle: FileHandle): FileHandle =>
      overriding(handle, { sync: () => this.sync(() => handle.sync()) })
    return overriding(files, {
      open: (path, mode) => files.open(path, mode).then(slowed),
      openSync: (path, mode) => slowed(files.openSync(path, mode)),
      syncDirectory: (path) => this.sync(() => files.syncDirectory(path)),
    })
  }

  #delay(): Promise<void> {
    return new Promise((resolve) => {
      const release = (): void => {
        timer?.cancel()
        this.#releases.delete(release)
        resolve()
      }
      const timer = Number.isFinite(this.#syncMs) ? this.#timers.set(this.#syncMs, release) : undefined
      this.#releases.add(release)
    })
  }
}

/** The other methods are bound to `target`, which has private fields. */
function overriding<T extends object>(target: T, methods: Partial<T>): T {
  return new Proxy(target, {
    get: (_target, property) => {
      const member: unknown = Reflect.get(Object.hasOwn(methods, property) ? methods : target, property)
      return typeof member === 'function' ? member.bind(target) : member
    },
  })
}

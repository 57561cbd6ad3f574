import type { Cluster } from '../../client/engine/index.ts'
import { maxTimerMs } from '../../foundation/base/index.ts'
import { endSignals } from '../exit.ts'

interface Reader {
  run(): Promise<void>
  stop(): void
}

/** Runs the reader of a consumer tool until it ends, a signal comes, or no record has arrived for a time. */
export class IdleLimit {
  isReached = false
  readonly #timeoutMs: number
  #timer: NodeJS.Timeout | undefined
  #stop: () => void = () => undefined

  /** A negative timeout never ends. */
  constructor(timeoutMs: number) {
    this.#timeoutMs = timeoutMs
  }

  async run(cluster: Cluster, reader: Reader): Promise<void> {
    this.#stop = () => {
      cluster.stopWaiting()
      reader.stop()
    }
    for (const signal of endSignals) process.once(signal, this.#stop)
    this.restart()
    try {
      await reader.run()
    } finally {
      this.pause()
      for (const signal of endSignals) process.off(signal, this.#stop)
    }
  }

  restart(): void {
    this.pause()
    if (this.#timeoutMs < 0 || this.#timeoutMs > maxTimerMs) return
    this.#timer = setTimeout(() => {
      this.isReached = true
      this.#stop()
    }, this.#timeoutMs).unref()
  }

  pause(): void {
    clearTimeout(this.#timer)
  }
}

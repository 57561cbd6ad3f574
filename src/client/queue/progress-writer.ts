import { messageOf } from '../../foundation/base/index.ts'
import { type Time, type Timer, within } from '../../foundation/platform/index.ts'
import { invalid } from './options.ts'

const intervalMs = 1000
const maxBytes = 4096

/** Stores the progress of one attempt, at most once a second. A later value replaces one that still waits. */
export class ProgressWriter {
  /** The last value. */
  value: unknown
  readonly #timers: Time['timers']
  readonly #write: () => Promise<void>
  /** True from the start of a write until a second after its end. */
  #isBusy = false
  #timer: Timer | undefined
  #isWaiting = false
  #isClosed = false

  /** `write` stores `value`, and never rejects. */
  constructor(timers: Time['timers'], write: () => Promise<void>) {
    this.#timers = timers
    this.#write = write
  }

  async set(value: unknown): Promise<void> {
    const copy = copyOf(value)
    if (this.#isClosed) return
    this.value = copy
    if (this.#isBusy) this.#isWaiting = true
    // The handler must go on while the broker is down.
    else await within(this.#timers, intervalMs, this.#flush())
  }

  /** A write after the end of the attempt would make the job read as running again. */
  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
  }

  async #flush(): Promise<void> {
    this.#isWaiting = false
    this.#isBusy = true
    await this.#write()
    if (this.#isClosed) return
    this.#timer = this.#timers.set(intervalMs, () => {
      this.#isBusy = false
      if (this.#isWaiting) void this.#flush()
    })
  }
}

function copyOf(value: unknown): unknown {
  let text: string | undefined
  try {
    text = JSON.stringify(value)
  } catch (error) {
    throw invalid([`The value of job.progress() cannot be written as JSON: ${messageOf(error)}`])
  }
  if (text !== undefined && Buffer.byteLength(text) <= maxBytes) return JSON.parse(text)
  throw invalid([`The value of job.progress() must be JSON of at most ${maxBytes} bytes, such as { percent: 40 }`])
}

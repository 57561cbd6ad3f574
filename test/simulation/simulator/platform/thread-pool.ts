import { Deque } from '../../../../src/foundation/base/index.ts'
import type { Process } from './process.ts'
import type { Scheduler } from './scheduler.ts'

/** libuv's pool in one process. Its threads go on while the event loop is blocked. Calls wait for one in their order. */
export class ThreadPool {
  readonly #process: Process
  readonly #scheduler: Scheduler
  readonly #size: () => number
  readonly #waiting = new Deque<() => void>()
  #busyCount = 0

  constructor(process: Process, scheduler: Scheduler, size: () => number) {
    this.#process = process
    this.#scheduler = scheduler
    this.#size = size
  }

  /** Keeps a thread for `delayUs`, and then until `work` is done. Nothing more begins after the process has died. */
  run(delayUs: number, work: (onDone: () => void) => void, onDone: () => void): void {
    const calledUs = this.#process.nowUs
    const end = (): void => {
      this.#busyCount--
      this.#waiting.popFront()?.()
      onDone()
    }
    const begin = (): void => {
      this.#busyCount++
      this.#scheduler.schedule(Math.max(0, calledUs - this.#scheduler.nowUs) + delayUs, undefined, () => {
        if (!this.#process.isDead) work(end)
      })
    }
    if (this.#busyCount < this.#size()) begin()
    else this.#waiting.pushBack(begin)
  }
}

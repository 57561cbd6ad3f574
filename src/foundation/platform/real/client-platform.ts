import { maxTimerMs } from '../../base/index.ts'
import type { ClientPlatform, Clock, Timer, Timers } from '../ports.ts'
import { ByteRandom } from '../random.ts'
import { nativeTimers } from './native-timers.ts'
import { RealNetwork } from './network/network.ts'
import { fillWithRandomBytes } from './random-bytes.ts'

/** The real platform without files and workers, which would keep a client from being bundled. */
export function createClientPlatform(): ClientPlatform {
  return {
    clock: realClock,
    timers: realTimers,
    random: new ByteRandom(fillWithRandomBytes),
    network: new RealNetwork(),
  }
}

const realClock: Clock = {
  now: () => Date.now(),
  monotonic: () => nativeTimers.monotonicMs(),
}

const settled = Promise.resolve()

const realTimers: Timers = {
  set: (delayMs, callback, options) => new RealTimer(delayMs, callback, options?.keepsAlive === true),
  defer: (callback) => {
    nativeTimers.setImmediate(callback)
  },
  // A tick that a microtask asks for follows all microtasks. The second tick also follows the writes that they corked.
  afterPromises: (callback) => void settled.then(() => nativeTimers.nextTick(nativeTimers.nextTick, callback)),
}

class RealTimer implements Timer {
  readonly #keepsAlive: boolean
  #timeout: NodeJS.Timeout | undefined

  constructor(delayMs: number, callback: () => void, keepsAlive: boolean) {
    this.#keepsAlive = keepsAlive
    this.#arm(delayMs, callback)
  }

  cancel(): void {
    nativeTimers.clearTimeout(this.#timeout)
  }

  #arm(delayMs: number, callback: () => void): void {
    if (delayMs <= maxTimerMs) {
      // Rounded up: setTimeout cuts the fraction off and would then be early.
      this.#timeout = nativeTimers.setTimeout(callback, Math.ceil(delayMs))
    } else {
      this.#timeout = nativeTimers.setTimeout(() => this.#arm(delayMs - maxTimerMs, callback), maxTimerMs)
    }
    if (!this.#keepsAlive) this.#timeout.unref()
  }
}

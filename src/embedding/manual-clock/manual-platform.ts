import { isPromise } from 'node:util/types'
import {
  type Clock,
  type FileHandle,
  nextTurn,
  type Platform,
  type Time,
  type Timer,
  type Timers,
} from '../../foundation/platform/index.ts'

/** A platform with real I/O, and clocks that a test advances. */
export interface ManualPlatform {
  /** Real, its time included; calls to files and workers are counted, so that `advance` can wait for them. */
  readonly platform: Platform
  /**
   * Moves only with `advance`. Its `defer` runs in real turns of the loop. By `lockEndMs`, a lock that begins during an advance
   * outlasts it, because its holder has a real clock, and could not renew it in time.
   */
  readonly still: Time & { lockEndMs(durationMs: number): number }
  /** Runs in real time and also jumps with `advance`. For waits of clients, which have their own clocks. */
  readonly running: Time
  /**
   * Advances both clocks by `ms`, 0 or more. Due timers run in time order, ties in the order they were set. After each
   * instant it waits for pending file and worker calls and their continuations. Concurrent calls run in sequence.
   * A timer of `running` that is set meanwhile runs at the end, if it is due by then. Rejects if a timer throws.
   *
   * `beforeStep` gets the distance to the next instant, and whether that is the last. At the end it gets 0. If it returns a
   * promise, the clocks stand until that has resolved, and then it is asked again. If that rejects, they stay where they are.
   */
  advance(ms: number, beforeStep?: BeforeStep): Promise<void>
  /** Makes `advance` wait for `work` as for a file call, but at most `maxWorkMs` of real time. */
  waitFor(work: Promise<void>): void
}

type BeforeStep = (stepMs: number, isLast: boolean) => Promise<void> | undefined

/** Work that is stuck must not hang a test. */
const maxWorkMs = 10_000

/** `startMs`: wall time at which the still clock begins, milliseconds since 1970. */
export function createManualPlatform(real: Platform, startMs: number): ManualPlatform {
  const calls = new CallCount()
  const platform: Platform = { ...real, files: calls.counted(real.files), offload: calls.counted(real.offload) }
  const time = new ManualTime(real, startMs, calls)
  const waitFor = (work: Promise<void>): void => {
    const overdue = Promise.withResolvers<void>()
    const timer = real.timers.set(maxWorkMs, () => overdue.resolve())
    calls.begin()
    void Promise.race([work, overdue.promise]).finally(() => {
      timer.cancel()
      calls.end()
    })
  }
  return { platform, still: time.still, running: time.running, advance: time.advance.bind(time), waitFor }
}

/** Counts pending calls. */
class CallCount {
  #pending = 0
  #onNone: (() => void) | undefined

  /** The same object, with the promises of its methods counted, and those of handles that they give. */
  counted<T extends object>(target: T): T {
    return new Proxy(target, {
      get: (_target, property) => {
        const member: unknown = Reflect.get(target, property, target)
        if (typeof member !== 'function') return member
        return (...args: unknown[]): unknown => this.#count(Reflect.apply(member, target, args))
      },
    })
  }

  #count(result: unknown): unknown {
    if (isHandle(result)) return this.counted(result)
    if (!isPromise(result)) return result
    this.begin()
    return result.then((value: unknown) => (isHandle(value) ? this.counted(value) : value)).finally(() => this.end())
  }

  begin(): void {
    this.#pending++
  }

  end(): void {
    this.#pending--
    if (this.#pending === 0) this.#onNone?.()
  }

  /** Resolves after two turns of the loop without a pending call, which lets two levels of continuations run. */
  async settled(timers: Timers): Promise<void> {
    for (let quietTurns = 0; quietTurns < 2;) {
      await nextTurn(timers)
      if (this.#pending === 0) {
        quietTurns++
        continue
      }
      quietTurns = 0
      await new Promise<void>((resolve) => {
        this.#onNone = resolve
      })
      this.#onNone = undefined
    }
  }
}

function isHandle(value: unknown): value is FileHandle {
  return typeof value === 'object' && value !== null && 'sizeSync' in value
}

interface Waiting {
  /** In the time of its clock. */
  readonly dueMs: number
  readonly clock: Clock
  readonly callback: () => void
  /** The real timer that can also end the wait. Undefined for the still clock. */
  readonly real: Timer | undefined
}

class ManualTime {
  readonly still: ManualPlatform['still']
  readonly running: Time
  readonly #real: Platform
  readonly #calls: CallCount
  /** In the order in which they were set. */
  readonly #waiting = new Set<Waiting>()
  /**
   * Client waits that began during this advance. A consumer answers the end of a long poll with the next one, so a jump
   * that stopped for them would take 172,800 round trips for one day.
   */
  #postponed: Set<Waiting> | undefined
  /** How far both clocks were moved. */
  #movedMs = 0
  /** The value of `#movedMs` at which the latest advance ends. */
  #endMs = 0
  #lastAdvance: Promise<void> = Promise.resolve()

  constructor(real: Platform, startMs: number, calls: CallCount) {
    this.#real = real
    this.#calls = calls
    this.still = {
      ...this.#time({ now: () => Math.floor(startMs + this.#movedMs), monotonic: () => this.#movedMs }),
      lockEndMs: (durationMs) => (this.#movedMs + durationMs > this.#endMs ? this.#movedMs : this.#endMs) + durationMs,
    }
    this.running = this.#time(
      {
        now: () => Math.floor(real.clock.now() + this.#movedMs),
        monotonic: () => real.clock.monotonic() + this.#movedMs,
      },
      real.timers,
    )
  }

  advance(ms: number, beforeStep?: BeforeStep): Promise<void> {
    const advanced = this.#lastAdvance.then(() => this.#advance(ms, beforeStep))
    this.#lastAdvance = advanced.catch(() => undefined)
    return advanced
  }

  async #advance(ms: number, beforeStep: BeforeStep | undefined): Promise<void> {
    const endMs = this.#movedMs + ms
    this.#endMs = endMs
    await this.#calls.settled(this.#real.timers)
    this.#postponed = new Set()
    try {
      for (;;) {
        const nextMs = this.#nextMoment()
        const stepMs = Math.min(nextMs, endMs) - this.#movedMs
        const waiting = stepMs > 0 ? beforeStep?.(stepMs, nextMs >= endMs) : undefined
        if (waiting !== undefined) await waiting
        else if (nextMs > endMs) break
        else {
          this.#movedMs = Math.max(this.#movedMs, nextMs)
          this.#runDue()
        }
        await this.#calls.settled(this.#real.timers)
      }
      this.#movedMs = endMs
    } finally {
      this.#postponed = undefined
      this.#endMs = this.#movedMs
    }
    for (let waiting: Promise<void> | undefined = Promise.resolve(); waiting; waiting = beforeStep?.(0, true)) {
      await waiting
      this.#runDue()
      await this.#calls.settled(this.#real.timers)
    }
  }

  /** The value of `#movedMs` at which the next timer is due. Infinity if there is none. */
  #nextMoment(): number {
    let leftMs = Number.POSITIVE_INFINITY
    for (const { dueMs, clock } of this.#eligible()) leftMs = Math.min(leftMs, dueMs - clock.monotonic())
    return this.#movedMs + Math.max(0, leftMs)
  }

  #eligible(): Waiting[] {
    return [...this.#waiting].filter((each) => this.#postponed?.has(each) !== true)
  }

  /** Runs the due timers. Timers that they set run in a later pass, even if already due. */
  #runDue(): void {
    // Allow a microsecond for floating-point error.
    const due = this.#eligible().filter(({ dueMs, clock }) => dueMs <= clock.monotonic() + 0.001)
    for (const each of due) {
      // A timer of the same moment may have cancelled it.
      if (this.#waiting.has(each)) this.#run(each)
    }
  }

  #run(waiting: Waiting): void {
    this.#waiting.delete(waiting)
    waiting.real?.cancel()
    waiting.callback()
  }

  /** `real` is given for the running clock, whose timers also fire in real time. */
  #time(clock: Clock, real?: Timers): Time {
    return {
      clock,
      timers: {
        set: (delayMs, callback) => {
          const dueMs = clock.monotonic() + delayMs
          const waiting: Waiting = { dueMs, clock, callback, real: real?.set(delayMs, () => this.#run(waiting)) }
          this.#waiting.add(waiting)
          if (real !== undefined) this.#postponed?.add(waiting)
          return {
            cancel: () => {
              this.#waiting.delete(waiting)
              waiting.real?.cancel()
            },
          }
        },
        afterPromises: this.#real.timers.afterPromises?.bind(this.#real.timers),
        defer: (callback) => {
          this.#calls.begin()
          this.#real.timers.defer(() => {
            this.#calls.end()
            callback()
          })
        },
      },
    }
  }
}

import type { Clock } from '../../../foundation/platform/index.ts'

export interface RunningSync {
  readonly startedMs: number
  /** A sync that began later has finished, so the disk works and this one may just be large. */
  isOvertaken: boolean
}

/** An overtaken sync counts with this part of its time. It may still be on another disk that has stalled. */
const overtakenWeight = 0.2

/** Times the syncs of one thread, to tell a stalled or slow disk. */
export class SyncWatch {
  readonly #clock: Pick<Clock, 'monotonic'>
  /** Oldest first. No more than the thread pool has threads, and one for each journal. */
  readonly #running: RunningSync[] = []
  #longestFinishedMs = 0

  constructor(clock: Pick<Clock, 'monotonic'>) {
    this.#clock = clock
  }

  /** Pass the result to `end`, also if the sync fails. */
  begin(): RunningSync {
    const sync = { startedMs: this.#clock.monotonic(), isOvertaken: false }
    this.#running.push(sync)
    return sync
  }

  end(sync: RunningSync): void {
    this.#longestFinishedMs = Math.max(this.#longestFinishedMs, this.#durationMs(sync))
    const index = this.#running.indexOf(sync)
    for (let earlier = 0; earlier < index; earlier++) this.#running[earlier]!.isOvertaken = true
    if (index >= 0) this.#running.splice(index, 1)
  }

  /** Duration of the longest sync that is running, or has finished since the last call. */
  takeLongestMs(): number {
    let longestMs = this.#longestFinishedMs
    this.#longestFinishedMs = 0
    for (const sync of this.#running) longestMs = Math.max(longestMs, this.#durationMs(sync))
    return longestMs
  }

  #durationMs({ startedMs, isOvertaken }: RunningSync): number {
    return (this.#clock.monotonic() - startedMs) * (isOvertaken ? overtakenWeight : 1)
  }
}

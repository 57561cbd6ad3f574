import type { LoopClient } from './loop-client.ts'
import type { WorkKind } from './work-kind.ts'

const rememberedMs = 1000

/** Tells whether rivals were at work lately. Two connections are rivals if they differ in account or in kind of work. */
export class Rivalry {
  #client: LoopClient | undefined
  #kind: WorkKind | undefined
  #notedMs = Number.NEGATIVE_INFINITY
  #untilMs = Number.NEGATIVE_INFINITY

  note(client: LoopClient, work: WorkKind, nowMs: number): void {
    // The consumers of one application are no rivals, whether they have slept or not.
    const kind = work.woken ?? work
    const isRival = client !== this.#client && (client.account !== this.#client?.account || kind !== this.#kind)
    if (isRival) this.#untilMs = this.#notedMs + rememberedMs
    this.#client = client
    this.#kind = kind
    this.#notedMs = nowMs
  }

  existsAt(nowMs: number): boolean {
    return nowMs < this.#untilMs
  }
}

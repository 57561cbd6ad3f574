import type { Offset } from '../../../foundation/base/index.ts'

export type WaitOutcome = 'reached' | 'not-leader-or-follower' | 'storage-error'

/** Waits for offsets of any number of partitions, and tells them apart by a slot of its choice. */
export interface OffsetWaiter {
  /** Called once for each wait that was not removed. Must not call the partition. */
  onWaited(outcome: WaitOutcome, slot: number): void
}

interface Wait {
  /** Exclusive. */
  readonly endOffset: Offset
  readonly waiter: OffsetWaiter
  readonly slot: number
  next: Wait | undefined
}

/** Waits in the order of their offsets. Appends come in that order; a duplicate's earlier offset is the exception. */
export class OffsetWaiters {
  #first: Wait | undefined
  #last: Wait | undefined

  add(endOffset: Offset, waiter: OffsetWaiter, slot: number): void {
    const wait: Wait = { endOffset, waiter, slot, next: undefined }
    let before = this.#last
    if (before !== undefined && before.endOffset > endOffset) {
      before = undefined
      for (let each = this.#first!; each.endOffset <= endOffset; each = each.next!) before = each
    }
    if (before === undefined) {
      wait.next = this.#first
      this.#first = wait
    } else {
      wait.next = before.next
      before.next = wait
    }
    if (wait.next === undefined) this.#last = wait
  }

  remove(waiter: OffsetWaiter, slot: number): void {
    let before: Wait | undefined
    let wait = this.#first
    for (; wait !== undefined && (wait.waiter !== waiter || wait.slot !== slot); wait = wait.next) before = wait
    if (wait === undefined) return
    if (before === undefined) this.#first = wait.next
    else before.next = wait.next
    if (wait === this.#last) this.#last = before
  }

  /** Ends the waits up to `offset`. */
  reach(offset: Offset, outcome: WaitOutcome = 'reached'): void {
    for (let wait = this.#first; wait !== undefined && wait.endOffset <= offset; wait = this.#first) {
      this.#first = wait.next
      // A dead wait in the old generation would keep all later ones alive until the next full collection.
      wait.next = undefined
      if (this.#first === undefined) this.#last = undefined
      wait.waiter.onWaited(outcome, wait.slot)
    }
  }

  settleAll(outcome: WaitOutcome): void {
    this.reach(Number.POSITIVE_INFINITY, outcome)
  }
}

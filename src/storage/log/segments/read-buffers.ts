/** Sizes that are kept, a quarter apart. A larger buffer is made for its one use. */
const keptSizes = [
  ...Array.from({ length: 48 }, (_, step) => (64 * (4 + (step % 4))) << (step >> 2)),
  1024 * 1024 + 64 * 1024,
]
/** The network counts only the bytes of a response. So a response must not hold much more memory than that. */
const maxHeldShare = 1.5

/** Bytes on loan. */
interface Loan {
  readonly bytes: Buffer
  release(): void
}

/** `bytes` has the requested length and is not cleared. */
export interface BorrowedBuffer extends Loan {
  /** Replaces this loan with one of a part of its bytes. A small part is copied to a smaller buffer. */
  keep(start: number, end: number): Loan
}

interface Shelf {
  readonly sizeBytes: number
  readonly idle: Buffer[]
  /** The number of the last loan of this size. */
  lastLoan: number
}

/** Buffers for reads from files, used again: a fresh one of 64 KiB or more costs page faults each time. */
export class ReadBuffers {
  readonly #maxIdleBytes: number
  readonly #shelves: Shelf[] = keptSizes.map((sizeBytes) => ({ sizeBytes, idle: [], lastLoan: 0 }))
  #idleBytes = 0
  #loanCount = 0

  /** `maxIdleBytes` limits the unused buffers that are kept. */
  constructor(options: { readonly maxIdleBytes: number }) {
    this.#maxIdleBytes = options.maxIdleBytes
  }

  borrow(sizeBytes: number): BorrowedBuffer {
    const shelf = this.#shelves.find((each) => each.sizeBytes >= sizeBytes)
    const used = shelf?.idle.pop()
    const whole = used ?? Buffer.allocUnsafeSlow(shelf?.sizeBytes ?? sizeBytes)
    this.#idleBytes -= used?.length ?? 0
    if (shelf !== undefined) shelf.lastLoan = ++this.#loanCount
    let isReleased = false
    const release = (): void => {
      if (!isReleased && shelf !== undefined) this.#putBack(shelf, whole)
      isReleased = true
    }
    const keep = (start: number, end: number): Loan => {
      const part = whole.subarray(start, end)
      if (whole.length <= Math.max(keptSizes[0]!, maxHeldShare * part.length)) return { bytes: part, release }
      const smaller = this.borrow(part.length)
      smaller.bytes.set(part)
      release()
      return smaller
    }
    return { bytes: whole.subarray(0, sizeBytes), release, keep }
  }

  /** Sizes that were not asked for lately make room, or they would keep the sizes in use out for ever. */
  #putBack(shelf: Shelf, buffer: Buffer): void {
    shelf.idle.push(buffer)
    this.#idleBytes += buffer.length
    while (this.#idleBytes > this.#maxIdleBytes) {
      const stocked = this.#shelves.filter(({ idle }) => idle.length > 0)
      const oldest = stocked.reduce((a, b) => (b.lastLoan < a.lastLoan ? b : a))
      this.#idleBytes -= oldest.idle.pop()!.length
    }
  }
}

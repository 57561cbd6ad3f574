import { FileContent } from '../../../../src/foundation/platform/file-content.ts'
import { diskBlockBytes } from '../../../../src/foundation/platform/ports.ts'
import type { Prng } from './prng.ts'

/**
 * A change that no sync has covered. It can be undone: what the file was before it is what the file is now, with the changes
 * undone from the newest back. So a sync only forgets changes, and a crash costs work for the unsynced bytes alone.
 */
type Change =
  | {
      readonly kind: 'write'
      readonly position: number
      readonly length: number
      readonly oldSizeBytes: number
      /** What was at `position`; shorter than `length` where the file ended. */
      readonly overwritten: Buffer | undefined
      /** Synced on its own, past earlier changes that are not. */
      isDurable?: boolean
    }
  | {
      readonly kind: 'truncate'
      readonly sizeBytes: number
      readonly oldSizeBytes: number
      /** What was cut off. */
      readonly removed: Buffer | undefined
    }

/** A file on the simulated disk: its content as the page cache has it, and what of that a crash may take away. */
export class DiskFile {
  readonly kind = 'file'
  modifiedMs = 0
  readonly #content = new FileContent()
  readonly #unsynced: Change[] = []
  /** Changes that were synced, which left `#unsynced` at its front. */
  #syncedCount = 0
  /** What the disk holds where a failed sync left clean pages that were never written. Newest first. */
  #stale: { readonly position: number; readonly bytes: Buffer }[] = []
  /** Blocks whose first write failed. As on ext4 in Linux 6.18, the disk has zeros there until a truncation frees them. */
  #unwritten: { readonly from: number; readonly to: number }[] = []

  get sizeBytes(): number {
    return this.#content.sizeBytes
  }

  /** True while a crash could change the file. */
  get isDirty(): boolean {
    return this.#unsynced.length > 0 || this.#stale.length > 0 || this.#unwritten.length > 0
  }

  read(target: Uint8Array, position: number): number {
    return this.#content.read(target, position)
  }

  /** As `read`, without the bytes that a failed sync has left in the page cache. */
  readFromDisk(target: Uint8Array, position: number): number {
    const count = this.read(target, position)
    for (const { position: at, bytes } of [...this.#stale, ...this.#zeros()]) {
      if (at < position + count) bytes.subarray(Math.max(0, position - at)).copy(target, Math.max(0, at - position))
    }
    return count
  }

  #zeros(): { position: number; bytes: Buffer }[] {
    return this.#unwritten
      .filter(({ from }) => from < this.sizeBytes)
      .map(({ from, to }) => ({ position: from, bytes: Buffer.alloc(Math.min(to, this.sizeBytes) - from) }))
  }

  write(chunks: readonly Uint8Array[], length: number, position: number): void {
    if (length === 0) return
    const content = this.#content
    const oldSizeBytes = content.sizeBytes
    const overwritten = position < oldSizeBytes ? content.copy(position, length) : undefined
    this.#unsynced.push({ kind: 'write', position, length, oldSizeBytes, overwritten })
    for (const chunk of chunks) {
      content.write(chunk, position)
      position += chunk.length
    }
  }

  truncate(sizeBytes: number): void {
    const content = this.#content
    const oldSizeBytes = content.sizeBytes
    if (sizeBytes === oldSizeBytes) return
    const removed = sizeBytes < oldSizeBytes ? content.copy(sizeBytes, oldSizeBytes - sizeBytes) : undefined
    this.#unsynced.push({ kind: 'truncate', sizeBytes, oldSizeBytes, removed })
    content.truncate(sizeBytes)
    this.#unwritten = this.#unwritten
      .map(({ from, to }) => ({ from, to: Math.min(to, blockEnd(sizeBytes)) }))
      .filter(({ from, to }) => from < to)
  }

  /** Marks what a sync that starts now will cover. */
  syncMark(): number {
    return this.#syncedCount + this.#unsynced.length
  }

  /** All changes before `mark` are durable. */
  completeSync(mark: number): void {
    const count = mark - this.#syncedCount
    if (count <= 0) return
    for (const change of this.#unsynced.splice(0, count)) {
      if (this.#stale.length === 0) break
      if (change.kind === 'write') this.#dropStale(change.position, change.position + change.length)
      else this.#dropStale(change.sizeBytes, Number.POSITIVE_INFINITY)
    }
    this.#syncedCount = mark
  }

  #dropStale(from: number, to: number): void {
    this.#stale = this.#stale
      .flatMap(({ position, bytes }) => [
        { position, bytes: bytes.subarray(0, Math.max(0, from - position)) },
        { position: Math.max(position, to), bytes: bytes.subarray(Math.max(0, to - position)) },
      ])
      .filter(({ bytes }) => bytes.length > 0)
  }

  /** The writes that took the given marks are durable, and nothing else becomes so. */
  completeWrites(marks: readonly number[]): void {
    for (const mark of marks) {
      const change = this.#unsynced[mark - 1 - this.#syncedCount]
      if (change?.kind === 'write') change.isDurable = true
    }
    const first = this.#unsynced.findIndex((change) => !isDurable(change))
    this.completeSync(this.#syncedCount + (first < 0 ? this.#unsynced.length : first))
  }

  /** As Linux: the unwritten pages become clean. A new write brings them to the disk, unless their block is new. */
  failSync(): void {
    const changes = this.#unsynced.splice(0)
    this.#syncedCount += changes.length
    for (const change of changes) {
      if (change.kind === 'truncate') this.#dropStale(change.sizeBytes, Number.POSITIVE_INFINITY)
      else if (change.isDurable === true) this.#dropStale(change.position, change.position + change.length)
      else {
        const bytes = Buffer.alloc(change.length)
        change.overwritten?.copy(bytes)
        this.#stale.unshift({ position: change.position, bytes })
        const from = blockEnd(change.oldSizeBytes)
        const to = blockEnd(Math.min(this.sizeBytes, change.position + change.length))
        if (from < to) this.#unwritten.push({ from, to })
      }
    }
  }

  /** Flips a bit on the disk and in the page cache. */
  flipBit(position: number, bit: number): void {
    const byte = this.#content.copy(position, 1)
    byte[0]! ^= 1 << bit
    this.#content.write(byte, position)
  }

  /** A file with the same content, all of it durable. */
  copy(): DiskFile {
    const copy = new DiskFile()
    copy.#content.write(this.#content.copy(0, this.sizeBytes), 0)
    copy.modifiedMs = this.modifiedMs
    return copy
  }

  /**
   * Power is lost: each unsynced change is kept, lost or, for a write, torn at some byte. A lost write below a kept one leaves
   * what was there before, or zeros.
   */
  crash(random: Prng): void {
    const changes = this.#unsynced
    const content = this.#content
    const keptBytes = fates(changes, random).map((kept, i) => (isDurable(changes[i]!) ? whole(changes[i]!) : kept))
    const writes: (Buffer | undefined)[] = []
    for (let i = changes.length - 1; i >= 0; i--) {
      const change = changes[i]!
      if (change.kind === 'write') {
        if (keptBytes[i]! > 0) writes[i] = content.copy(change.position, keptBytes[i]!)
        content.truncate(change.oldSizeBytes)
        if (change.overwritten !== undefined) content.write(change.overwritten, change.position)
      } else {
        content.truncate(change.oldSizeBytes)
        if (change.removed !== undefined) content.write(change.removed, change.sizeBytes)
      }
    }
    for (const { position, bytes } of this.#stale.splice(0)) content.write(bytes, position)
    for (let i = 0; i < changes.length; i++) {
      const change = changes[i]!
      if (change.kind === 'truncate') {
        if (keptBytes[i]! > 0) content.truncate(change.sizeBytes)
      } else if (writes[i] !== undefined) {
        content.write(writes[i]!, change.position)
      }
    }
    for (const { position, bytes } of this.#zeros()) content.write(bytes, position)
    this.#unwritten = []
    this.#syncedCount += changes.length
    changes.length = 0
  }
}

/**
 * How many bytes of each change survive: all of a write, none, or some; 0 or 1 for a truncation. Clean cuts have a share of
 * their own, since with many changes independent draws would never make one.
 */
function fates(changes: readonly Change[], random: Prng): number[] {
  const torn = (change: Change): number => (change.kind === 'write' ? random.between(0, change.length) : 0)
  const style = random.between(0, 9)
  if (style < 2) return changes.map(() => 0)
  if (style < 4) return changes.map(whole)
  if (style < 7) {
    const cut = random.between(0, changes.length - 1)
    return changes.map((change, i) => (i < cut ? whole(change) : i === cut ? torn(change) : 0))
  }
  return changes.map((change) => {
    const fate = random.between(0, 99)
    return fate < 45 ? whole(change) : fate < 80 ? 0 : torn(change)
  })
}

function blockEnd(position: number): number {
  return Math.ceil(position / diskBlockBytes) * diskBlockBytes
}

function whole(change: Change): number {
  return change.kind === 'write' ? change.length : 1
}

function isDurable(change: Change): boolean {
  return change.kind === 'write' && change.isDurable === true
}

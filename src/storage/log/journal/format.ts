/**
 * The bytes of a journal file: commits, each from a block boundary on. Numbers are little-endian.
 *
 * | commit header | type   |                                                                     |
 * |---------------|--------|---------------------------------------------------------------------|
 * | salt          | uint32 | that of the file's name; a reused file gets a new one               |
 * | crc           | uint32 | CRC-32 of the rest of the commit                                    |
 * | size          | uint32 | bytes of the commit with its header, without padding                |
 * | position      | uint32 | of this commit in the file                                          |
 * | synced file   | uint32 | file number and position of the last synced commit before this one; |
 * | synced at     | uint32 | file 0 if there was none                                            |
 *
 * | entry         | type    |                                                                    |
 * |---------------|---------|--------------------------------------------------------------------|
 * | size          | uint32  | bytes of the batches; 0 for a fence                                |
 * | position      | uint32  | of the batches in their segment                                    |
 * | base offset   | float64 | of the segment                                                     |
 * | key size      | uint16  |                                                                    |
 * | key           | ASCII   | topic id, then `<topic>-<partition>`                               |
 * | batches       | bytes   | as they stand in the segment                                       |
 */
import { ownCopy, partitionName, type Uuid } from '../../../foundation/base/index.ts'
import { crc32 } from '../../../foundation/protocol/index.ts'

/** Commits are padded to this size, so that no write touches the block of an earlier commit. */
const blockBytes = 4096
const commitHeaderBytes = 24
const checkedFrom = 8
const entryHeaderBytes = 18
const topicIdBytes = 22

/** Where a commit begins. */
export interface CommitPosition {
  readonly fileNumber: number
  readonly position: number
}

export const noCommit: CommitPosition = { fileNumber: 0, position: 0 }

/** The bytes that identify a log in its entries. */
export function journalKey(topicId: Uuid, topic: string, partition: number): Buffer {
  return ownCopy(Buffer.from(`${topicId}${partitionName(topic, partition)}`, 'latin1'))
}

export function parseJournalKey(key: string): { readonly topicId: Uuid; readonly name: string } {
  return { topicId: key.slice(0, topicIdBytes) as Uuid, name: key.slice(topicIdBytes) }
}

/** Builds one commit at a time in a buffer of whole blocks. */
export class CommitBuilder {
  readonly buffer: Buffer
  readonly #view: DataView
  #end = commitHeaderBytes

  constructor(buffer: Buffer) {
    this.buffer = buffer
    this.#view = new DataView(buffer.buffer, buffer.byteOffset, buffer.length)
  }

  get isEmpty(): boolean {
    return this.#end === commitHeaderBytes
  }

  hasSpaceFor(key: Buffer, sizeBytes: number): boolean {
    return this.#end + entryHeaderBytes + key.length + sizeBytes <= this.buffer.length
  }

  /** Adds an entry. Returns the position in `buffer` to which the caller copies its batches. */
  add(key: Buffer, baseOffset: number, position: number, sizeBytes: number): number {
    const view = this.#view
    const at = this.#end
    view.setUint32(at, sizeBytes, true)
    view.setUint32(at + 4, position, true)
    view.setFloat64(at + 8, baseOffset, true)
    view.setUint16(at + 16, key.length, true)
    this.buffer.set(key, at + entryHeaderBytes)
    this.#end = at + entryHeaderBytes + key.length + sizeBytes
    return this.#end - sizeBytes
  }

  /** A fence cancels all earlier entries of its log. */
  addFence(key: Buffer): void {
    this.add(key, 0, 0, 0)
  }

  /** Returns the padded commit, which is valid until the next `add`. */
  finish(salt: number, position: number, lastSynced: CommitPosition): Buffer {
    const view = this.#view
    const end = this.#end
    this.#end = commitHeaderBytes
    view.setUint32(0, salt, true)
    view.setUint32(8, end, true)
    view.setUint32(12, position, true)
    view.setUint32(16, lastSynced.fileNumber, true)
    view.setUint32(20, lastSynced.position, true)
    view.setUint32(4, crc32(this.buffer.subarray(checkedFrom, end)), true)
    return this.buffer.fill(0, end, padded(end)).subarray(0, padded(end))
  }
}

export interface Commit {
  readonly position: number
  readonly lastSynced: CommitPosition
  readonly entries: Buffer
}

/**
 * The intact commits of a file, in order. Unsynced blocks reach the disk in any order, so the search passes over gaps.
 * `onTorn` is called for a commit of this file that is not intact, also if one bit of its salt is wrong. It is also
 * called for a file that ends within a block, because that file has lost its end.
 */
export function* commitsOf(content: Buffer, salt: number, onTorn?: (position: number) => void): Generator<Commit> {
  let position = 0
  while (position + commitHeaderBytes <= content.length) {
    const end = position + content.readUInt32LE(position + 8)
    const isIntact =
      content.readUInt32LE(position) === salt &&
      content.readUInt32LE(position + 12) === position &&
      end > position + commitHeaderBytes &&
      end <= content.length &&
      content.readUInt32LE(position + 4) === crc32(content.subarray(position + checkedFrom, end))
    if (!isIntact) {
      const wrongBits = content.readUInt32LE(position) ^ salt
      if ((wrongBits & (wrongBits - 1)) === 0) onTorn?.(position)
      position += blockBytes
      continue
    }
    const lastSynced = {
      fileNumber: content.readUInt32LE(position + 16),
      position: content.readUInt32LE(position + 20),
    }
    yield { position, lastSynced, entries: content.subarray(position + commitHeaderBytes, end) }
    position = padded(end)
  }
  if (content.length % blockBytes !== 0) onTorn?.(content.length)
}

export interface Entry {
  readonly key: string
  readonly baseOffset: number
  readonly position: number
  /** Empty for a fence. */
  readonly batches: Buffer
}

export function* entriesOf({ entries }: Commit): Generator<Entry> {
  for (let at = 0; at < entries.length;) {
    const start = at + entryHeaderBytes + entries.readUInt16LE(at + 16)
    const end = start + entries.readUInt32LE(at)
    yield {
      key: entries.toString('latin1', at + entryHeaderBytes, start),
      baseOffset: entries.readDoubleLE(at + 8),
      position: entries.readUInt32LE(at + 4),
      batches: entries.subarray(start, end),
    }
    at = end
  }
}

/** Rounds up to whole blocks. */
export function padded(bytes: number): number {
  return Math.ceil(bytes / blockBytes) * blockBytes
}

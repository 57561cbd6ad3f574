import type { Offset } from '../../../foundation/base/index.ts'
import { type Files, openIfExists } from '../../../foundation/platform/index.ts'
import { offsetEntryBytes, timeEntryBytes } from './indexes.ts'

/**
 * Reads the entries of two index files that lead to a segment's largest timestamp: the last of each file, and the offset
 * entry before that timestamp's batch. They form valid indexes of a few bytes, where the whole files may have 5 MB.
 * Undefined if a file is missing or ends within an entry. `stem` is their path without an extension.
 */
export async function readIndexEnds(
  files: Files,
  stem: string,
): Promise<{ readonly offsets: Buffer; readonly times: Buffer } | undefined> {
  const times = await withEntries(files, `${stem}.timeindex`, timeEntryBytes, async (count, read) =>
    count === 0 ? Buffer.alloc(0) : await read(count - 1),
  )
  if (times === undefined) return undefined
  const offsets = await withEntries(files, `${stem}.index`, offsetEntryBytes, async (count, read) => {
    if (count === 0) return Buffer.alloc(0)
    const last = await read(count - 1)
    if (times.length === 0 || last.readInt32BE(0) <= times.readInt32BE(8)) return last
    return Buffer.concat([await floorEntry(count - 1, read, times.readInt32BE(8)), last])
  })
  return offsets && { offsets, times }
}

type ReadEntry = (index: number) => Promise<Buffer>

/** The last of `count` offset entries that is at or below `relativeOffset`; empty if there is none. */
async function floorEntry(count: number, read: ReadEntry, relativeOffset: Offset): Promise<Buffer> {
  let found: Buffer = Buffer.alloc(0)
  for (let low = 0, high = count; low < high;) {
    const middle = (low + high) >>> 1
    const entry = await read(middle)
    if (entry.readInt32BE(0) > relativeOffset) high = middle
    else [found, low] = [entry, middle + 1]
  }
  return found
}

async function withEntries(
  files: Files,
  path: string,
  entryBytes: number,
  use: (count: number, read: ReadEntry) => Promise<Buffer>,
): Promise<Buffer | undefined> {
  const file = await openIfExists(files, path)
  if (file === undefined) return undefined
  try {
    const count = file.sizeSync() / entryBytes
    if (!Number.isInteger(count)) return undefined
    return await use(count, async (index) => {
      const entry = Buffer.alloc(entryBytes)
      await file.read(entry, index * entryBytes)
      return entry
    })
  } finally {
    file.closeSync()
  }
}

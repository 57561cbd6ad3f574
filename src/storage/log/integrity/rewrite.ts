/**
 * Makes bytes durable whose sync may have failed in an earlier process.
 *
 * Linux keeps the pages of a failed write as clean ones: a later process reads them, and its sync writes nothing. So
 * they are written again. On ext4 even that may not help: in Linux 6.18 their extent stays marked as unwritten, and
 * reads as zeros once the pages are gone. So the bytes are then read back from the disk. Unless they are there, a copy
 * replaces the file. Nothing is truncated on the way, because the bytes may be acknowledged ones.
 */
import { dirname } from 'node:path'
import { diskBlockBytes, type FileHandle, type Files, isDiskFull } from '../../../foundation/platform/index.ts'
import { type Remover, removeOwnFile, renameOwn } from '../own-files.ts'
import type { FilePiece } from '../segments/handle-pool.ts'

const chunkBytes = 1024 * 1024

/** Yields the bytes that the file must have, in the same order at each call. */
type Pieces = (file: FileHandle) => Iterable<FilePiece> | AsyncIterable<FilePiece>

/** Writes `pieces` into a file, durably. Returns true if a copy replaced it, so the caller must not keep it open. */
export async function rewrite(environment: Remover, path: string, pieces: Pieces): Promise<boolean> {
  const { files } = environment.platform
  const copyPath = `${path}.rookery-copy`
  const file = await files.open(path, 'write')
  try {
    for await (const { bytes, position } of pieces(file)) await file.write([bytes], position)
    await file.sync()
    const onDisk = await compareWithDisk(files, file, pieces)
    if (onDisk === 'same') return false
    if (onDisk === 'different')
      environment.logger.warn({ path }, 'copying a file whose synced bytes are not on the disk')
    try {
      await writeCopy(environment, file, copyPath, pieces)
    } catch (error) {
      await removeOwnFile(environment, copyPath)
      if (onDisk === 'different' || !isDiskFull(error)) throw error
      // Nothing shows a fault, and only a log that opens can free space.
      environment.logger.warn({ path }, 'no room to copy a file whose sync cannot be verified')
      return false
    }
  } finally {
    await file.close()
  }
  await renameOwn(files, copyPath, path)
  await files.syncDirectory(dirname(path))
  return true
}

/** The bytes that a file has now, from position `from` to its end. */
export async function* contentOf(file: FileHandle, from = 0): AsyncIterable<FilePiece> {
  const sizeBytes = file.sizeSync()
  const chunk = Buffer.allocUnsafe(Math.min(chunkBytes, sizeBytes - from))
  for (let position = from; position < sizeBytes; position += chunkBytes) {
    yield { position, bytes: chunk.subarray(0, await file.read(chunk, position)) }
  }
}

async function compareWithDisk(
  files: Files,
  file: FileHandle,
  pieces: Pieces,
): Promise<'same' | 'different' | 'unknown'> {
  for await (const { bytes, position } of pieces(file)) {
    const stored = Buffer.allocUnsafe(bytes.length)
    const count = await files.readFromDisk(file.path, stored, position)
    if (count === undefined) return 'unknown'
    if (count < bytes.length || !stored.equals(bytes)) return 'different'
  }
  // The next append continues the last block. If that has only zeros so far, it may be an unwritten one.
  const sizeBytes = file.sizeSync()
  const lastBlock = Buffer.alloc(sizeBytes % diskBlockBytes)
  file.readSync(lastBlock, sizeBytes - lastBlock.length)
  return lastBlock.length > 0 && lastBlock.every((byte) => byte === 0) ? 'unknown' : 'same'
}

async function writeCopy(environment: Remover, file: FileHandle, path: string, pieces: Pieces): Promise<void> {
  await removeOwnFile(environment, path)
  const copy = await environment.platform.files.open(path, 'create')
  try {
    // The page cache may have dropped the pieces since they were written.
    for (const source of [contentOf, pieces]) {
      for await (const { bytes, position } of source(file)) await copy.write([bytes], position)
    }
    await copy.sync()
  } finally {
    await copy.close()
  }
}

import type { Machine } from '../../simulator/cluster/machine.ts'
import { logDirectory } from '../../simulator/node/directory-watch.ts'
import type { Prng } from '../../simulator/platform/prng.ts'

/** Harms the log directory of a machine. Returns a description, or undefined if it found no file to harm. */
export function damage({ host: { disk, name } }: Machine, random: Prng, kind: 'flip' | 'lose'): string | undefined {
  const all = disk.filesUnder(logDirectory).filter((path) => contentOf(disk, path).some(Boolean))
  // Most files are small checkpoints, but most bytes are records.
  const files = random.chance(0.7) ? all.filter((path) => /\.(log|wal)$/.test(path)) : all
  const path = files[random.between(0, Math.max(0, files.length - 1))]
  if (path === undefined) return undefined
  if (kind === 'lose') {
    disk.loseFile(path)
    return `${name} loses ${path}`
  }
  // A journal file ends in zeros. A batch has no checksum for its first 16 bytes.
  const lastPosition = contentOf(disk, path).findLastIndex(Boolean)
  const position = random.between(0, random.chance(0.2) ? Math.min(60, lastPosition) : lastPosition)
  const bit = random.between(0, 7)
  disk.flipBit(path, position, bit)
  return `${name} flips bit ${bit} at ${position} of ${path}`
}

/** True if any file of the machine has the text. */
export function hasText({ host: { disk } }: Machine, text: string): boolean {
  return disk.filesUnder(logDirectory).some((path) => contentOf(disk, path).includes(text))
}

export function contentOf(disk: Machine['host']['disk'], path: string): Buffer {
  const file = disk.file('read', path, false)
  const content = Buffer.alloc(file.sizeBytes)
  file.read(content, 0)
  return content
}

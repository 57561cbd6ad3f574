import { join } from 'node:path'
import type { Files } from './ports.ts'

const probeFile = '.rookery-probe'

/**
 * True if `directory` has room for twice `bytes`, so that it will not fill again at once. Writes a probe file, since
 * nothing else reveals a quota. Other disk faults also return false; the caller retries later.
 */
export async function hasRoomFor(files: Files, directory: string, bytes: number): Promise<boolean> {
  const path = join(directory, probeFile)
  try {
    if ((await files.space(directory)).freeBytes < 2 * bytes) return false
    await files.remove(path)
    const handle = await files.open(path, 'create')
    try {
      await handle.write([Buffer.alloc(bytes)], 0)
      await handle.sync()
    } finally {
      await handle.close()
    }
    return true
  } catch {
    return false
  } finally {
    await files.remove(path).catch(() => {})
  }
}

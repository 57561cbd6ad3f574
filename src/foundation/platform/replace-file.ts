import { join } from 'node:path'
import type { Files } from './ports.ts'

/**
 * Replaces the file `name` in `directory`, which exists, as a whole: after a crash it holds the old content or the new
 * one, never a part. Durable when it resolves. Throws `FileError`. One call at a time for a file.
 *
 * With `isDurable: false` nothing is synced, so a power loss may leave the old content, or a part of the new one.
 */
export async function replaceFile(
  files: Files,
  directory: string,
  name: string,
  content: Uint8Array,
  { isDurable = true } = {},
): Promise<void> {
  const path = join(directory, name)
  const temporary = `${path}.tmp`
  // Truncating a leftover would reach through a link of that name.
  await files.remove(temporary)
  const handle = await files.open(temporary, 'create')
  try {
    await handle.write([content], 0)
    if (isDurable) await handle.sync()
  } finally {
    handle.closeSync()
  }
  await files.rename(temporary, path)
  if (isDurable) await files.syncDirectory(directory)
}

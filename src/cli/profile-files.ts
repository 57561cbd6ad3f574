/** Writes and removes the files of profiles. They may hold passwords, so only their owner can read them. */
import { isUtf8 } from 'node:buffer'
import { randomUUID } from 'node:crypto'
import { mkdir, readFile, realpath, rename, rm, writeFile } from 'node:fs/promises'
import { dirname } from 'node:path'

/** The text of a file that is neither UTF-8 nor UTF-16, with one character for each byte. Undefined for other files. */
export async function readIfLatin1(path: string): Promise<string | undefined> {
  const bytes = await readFile(path)
  return isUtf8(bytes) || bytes.includes(0) ? undefined : bytes.toString('latin1')
}

/** Replaces the file as a whole. A symbolic link stays, and its target is replaced. */
export async function writePrivateFile(path: string, content: string | Buffer): Promise<void> {
  await mkdir(dirname(path), { recursive: true, mode: 0o700 })
  const target = await realpath(path).catch(() => path)
  const temporary = `${target}.${randomUUID()}.tmp`
  try {
    await writeFile(temporary, content, { mode: 0o600, flag: 'wx', flush: true })
    await rename(temporary, target)
  } finally {
    await rm(temporary, { force: true })
  }
}

/** Of a symbolic link, removes only the link. */
export async function removePrivateFile(path: string): Promise<void> {
  await rm(path, { force: true })
}

/**
 * A segment's `.txnindex` file, and the `.txnsum` file that has its checksum. Kafka's format has no room for one, and a
 * wrong or lost entry would show aborted records. `.txnsum` is a checkpoint of version 1, with the CRC-32C as its only entry.
 */
import { basename, dirname } from 'node:path'
import { type Files, replaceFile } from '../../../foundation/platform/index.ts'
import { crc32c } from '../../../foundation/protocol/index.ts'
import { readLines, writeLines } from '../directory/checkpoint-files.ts'
import { isDamage } from '../errors.ts'
import { type Remover, removeOwnFile } from '../own-files.ts'

const version = 1
const maxIndexBytes = 1024 * 1024 * 1024

/** 'unchecked': an older release wrote the index, or a crash came before its first checksum. */
interface AbortedFile {
  readonly bytes: Buffer
  readonly state: 'sound' | 'unchecked' | 'damaged'
}

/** `stem` is the path of the segment's files without an extension. A missing index is empty. */
export async function readAborted(files: Files, stem: string): Promise<AbortedFile> {
  const bytes = (await files.readFile(`${stem}.txnindex`, maxIndexBytes)) ?? Buffer.alloc(0)
  try {
    const [checksum] = await readLines(files, `${stem}.txnsum`, version)
    if (checksum === undefined) return { bytes, state: 'unchecked' }
    return { bytes, state: checksum === String(crc32c(bytes)) ? 'sound' : 'damaged' }
  } catch (error) {
    if (isDamage(error, true)) return { bytes, state: 'damaged' }
    throw error
  }
}

/** Durable when it resolves. A crash between the two files makes the next start rebuild the index. */
export async function writeAborted(environment: Remover, stem: string, bytes: Buffer): Promise<void> {
  const { files } = environment.platform
  const [directory, name] = [dirname(stem), basename(stem)]
  if (bytes.length > 0) {
    await replaceFile(files, directory, `${name}.txnindex`, bytes)
    return await writeLines(files, directory, `${name}.txnsum`, [String(crc32c(bytes))], version)
  }
  for (const extension of ['txnindex', 'txnsum']) await removeOwnFile(environment, `${stem}.${extension}`)
  await files.syncDirectory(directory)
}

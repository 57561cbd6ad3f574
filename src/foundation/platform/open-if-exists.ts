import { FileError } from './errors.ts'
import type { FileHandle, Files } from './ports.ts'

/** Opens a file for reading; undefined if there is none. Throws `FileError`. */
export async function openIfExists(files: Files, path: string): Promise<FileHandle | undefined> {
  try {
    return await files.open(path, 'read')
  } catch (error) {
    if (error instanceof FileError && error.systemCode === 'ENOENT') return undefined
    throw error
  }
}

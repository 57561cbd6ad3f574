import { link } from 'node:fs/promises'
import { messageOf } from '../../../base/index.ts'
import { FileError, UnsupportedSystemError } from '../../errors.ts'

/** LevelDB reports a failed system call only as text. */
const systemCodes = {
  ENOSPC: /no space left|not enough space|ENOSPC/i,
  EDQUOT: /quota exceeded|EDQUOT/i,
  EFBIG: /file too large/i,
  EACCES: /permission denied/i,
  EROFS: /read-only file system/i,
  ENOLCK: /no locks available|not supported|not implemented/i,
}

/** Loads Level on first use, so that a broker in memory never needs its native binary. */
export async function loadLevel() {
  try {
    return (await import('./level-binding.ts')).Level
  } catch (cause) {
    throw new UnsupportedSystemError(
      `LevelDB cannot be loaded on ${process.platform}-${process.arch} (${messageOf(cause).split('\n')[0]}). ` +
        'It has no binary for Alpine on ARM or Windows on ARM: use a Debian-based image or WSL, ' +
        "or install a C++ compiler and run 'npm rebuild classic-level'. A broker in memory does not need it",
      { cause },
    )
  }
}

/** An error of Level as a `FileError`; undefined if its text names no known system error. */
export function fileErrorOfLevel(error: unknown, operation: string, path: string): FileError | undefined {
  const found = Object.entries(systemCodes).find(([, pattern]) => pattern.test(messageOf(error)))
  return found && new FileError(operation, path, found[0], { cause: error })
}

/** Gives a file of LevelDB a second name, which takes no room. Does nothing on a file system that refuses hard links. */
export async function tryHardLink(path: string, linkPath: string): Promise<void> {
  await link(path, linkPath).catch(() => {})
}

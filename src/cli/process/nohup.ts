import { fstatSync } from 'node:fs'
import { basename } from 'node:path'
import { isatty } from 'node:tty'

/**
 * Node resets an ignored SIGHUP before any script runs, so `nohup` can only be recognized by its traces. Bash and zsh
 * name it in `$_`. It also takes the standard streams off the terminal and sends the output to a file.
 */
export function isUnderNohup(): boolean {
  if (process.platform === 'win32' || isatty(1) || isatty(2)) return false
  const output = fstatSync(1)
  // A socket leads to a supervisor, from which `$_` may be inherited.
  if (output.isSocket()) return false
  return basename(process.env._ ?? '') === 'nohup' || (!isatty(0) && !output.isFIFO())
}

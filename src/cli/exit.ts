import { constants } from 'node:os'
import { isUnderNohup } from './process/nohup.ts'

export { UsageError } from '../foundation/base/index.ts'

/** The program's exit codes. */
export const exitCodes = {
  ok: 0,
  /** Something failed. */
  error: 1,
  /** Settings or arguments can't be used: nothing was tried. */
  usage: 2,
} as const

/** Signals that end a long-running command: Ctrl-C, a supervisor, and a closed terminal unless under `nohup`. */
export const endSignals: readonly NodeJS.Signals[] = isUnderNohup()
  ? ['SIGINT', 'SIGTERM']
  : ['SIGINT', 'SIGTERM', 'SIGHUP']

/** The exit code by which shells report a process that the signal ended. */
export function exitCodeOfSignal(signal: NodeJS.Signals): number {
  return 128 + constants.signals[signal]
}

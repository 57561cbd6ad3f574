import type { Writable } from 'node:stream'
import { createRealPlatform } from '../../foundation/platform/index.ts'
import {
  createLogger,
  type LogFields,
  type Logger,
  type LogLevel,
  LogLevels,
} from '../../foundation/telemetry/index.ts'
import { clearProgress, hasColors } from '../terminal/output.ts'
import type { StartOptions } from './settings.ts'

/** Time for a slow reader to take the last lines. */
const drainMs = 2_000
const quorumParts: ReadonlySet<unknown> = new Set(['raft', 'coordination', 'peers'])

const maxUnreadBytes = 4 * 1024 * 1024

export interface LogStyle {
  readonly level: LogLevel | 'silent'
  readonly format: 'human' | 'json'
}

export function logStyleOf({ logLevel, logFormat }: StartOptions): LogStyle {
  return { level: logLevel, format: logFormat ?? (process.stdout.isTTY ? 'human' : 'json') }
}

/** A logger that writes to the standard output. */
export function openLog(style: LogStyle): Logger {
  // A reader of the log that goes away (`npm start | head`) is no reason to stop.
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => undefined)
  const logger: Logger = new LogLevels(style.level).filter(() =>
    createLogger({
      format: style.format,
      level: 'debug',
      destination: boundedOutput(process.stdout, (count) =>
        logger.warn({ count }, 'log lines dropped: the output is not being read'),
      ),
      name: 'rookery',
      clock: createRealPlatform().clock,
      colors: hasColors(process.stdout),
    }),
  )
  return logger
}

/** Drops lines while the reader is far behind, because Node buffers without a limit. Reports their count once it has caught up. */
export function boundedOutput(stream: Writable, onDropped: (count: number) => void): { write(line: string): void } {
  let dropped = 0
  stream.on('drain', () => {
    const count = dropped
    dropped = 0
    if (count > 0) onDropped(count)
  })
  return {
    write(line) {
      clearProgress()
      if (stream.writableLength < maxUnreadBytes) stream.write(line)
      else dropped++
    },
  }
}

/** Unread output keeps a process alive. Call this after the node has stopped. */
export function exitDespiteUnreadOutput(): void {
  const exit = () => {
    if (process.stdout.writableLength + process.stderr.writableLength > 0) process.exit()
  }
  setTimeout(exit, drainMs).unref()
}

/** Logs the quorum's info lines at debug level while `isQuiet`, except those that explain a wait. */
export function withQuietQuorum(logger: Logger, isQuiet: () => boolean, bound: LogFields = {}): Logger {
  return {
    logLevels: logger.logLevels,
    child: (fields) => withQuietQuorum(logger.child(fields), isQuiet, { ...bound, ...fields }),
    debug: logger.debug.bind(logger),
    info: (fields, message) => {
      const isRoutine = isQuiet() && quorumParts.has(fields.part ?? bound.part) && !message.includes('wait')
      logger[isRoutine ? 'debug' : 'info'](fields, message)
    },
    warn: logger.warn.bind(logger),
    error: logger.error.bind(logger),
  }
}

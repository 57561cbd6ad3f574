import type { Platform } from '../foundation/platform/index.ts'
import { createLogger, type LogFields, type Logger, LogLevels, silentLogger } from '../foundation/telemetry/index.ts'
import type { BrokerLogger, BrokerOptions } from './broker-types.ts'

export function loggerOf(logger: BrokerOptions['logger'], { clock }: Platform): Logger {
  if (logger === undefined || logger === false) return silentLogger
  // The user's logger gets every line, and applies its own level.
  if (logger !== true) return new LogLevels('debug').filter(() => adapted(logger))
  return new LogLevels('info').filter(() =>
    createLogger({ level: 'debug', format: 'human', destination: process.stderr, name: 'rookery', clock }),
  )
}

/** Renames the field `error` to `err`, which pino and similar loggers serialize. */
function adapted(logger: BrokerLogger): Logger {
  const renamed = ({ error, ...fields }: LogFields) => (error === undefined ? fields : { ...fields, err: error })
  return {
    child: (fields) => adapted(logger.child({ ...fields })),
    debug: (fields, message) => logger.debug(renamed(fields), message),
    info: (fields, message) => logger.info(renamed(fields), message),
    warn: (fields, message) => logger.warn(renamed(fields), message),
    error: (fields, message) => logger.error(renamed(fields), message),
  }
}

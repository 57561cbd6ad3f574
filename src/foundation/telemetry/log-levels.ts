import {
  type AdjustableLevels,
  type LogFields,
  type Logger,
  type LogLevel,
  type Threshold,
  thresholds,
} from './logger.ts'

/** Indexes of `thresholds`. */
const ranks: Readonly<Record<LogLevel, number>> = { debug: 1, info: 2, warn: 3, error: 4 }

export const rootLogger = 'root'
/** These parts may run in another thread, and are then not seen before their first line. */
const quorumParts = ['coordination', 'peers', 'raft']

/**
 * The log levels of a node, which can change while it runs (KIP-412). A logger is the `part` field of its lines. It follows
 * `root` unless it has a level of its own.
 */
export class LogLevels implements AdjustableLevels {
  #root: number
  /** By part: an index of `thresholds`, or undefined to follow `root`. */
  readonly #own = new Map<string, number | undefined>(quorumParts.map((part) => [part, undefined]))

  constructor(initial: LogLevel | 'silent') {
    this.#root = initial === 'silent' ? thresholds.indexOf('OFF') : ranks[initial]
  }

  all(): ReadonlyMap<string, Threshold> {
    const names = [rootLogger, ...[...this.#own.keys()].sort()]
    return new Map(names.map((name) => [name, thresholds[this.#own.get(name) ?? this.#root]!]))
  }

  set(logger: string, threshold: Threshold | null): void {
    const index = threshold === null ? undefined : thresholds.indexOf(threshold)
    if (logger === rootLogger) this.#root = index ?? this.#root
    else this.#own.set(logger, index)
  }

  /** A logger that obeys these levels. `open` is called at the first line that passes, and its logger must drop none. */
  filter(open: () => Logger, part?: string): Logger {
    let opened: Logger | undefined
    const sink = () => {
      opened ??= open()
      return opened
    }
    const write = (level: LogLevel) => (fields: LogFields, message: string) => {
      const name = typeof fields.part === 'string' ? fields.part : part
      const own = name === undefined ? undefined : this.#own.get(name)
      if (ranks[level] >= (own ?? this.#root)) sink()[level](fields, message)
    }
    if (part !== undefined && !this.#own.has(part)) this.#own.set(part, undefined)
    return {
      logLevels: this,
      child: (fields) => this.filter(() => sink().child(fields), typeof fields.part === 'string' ? fields.part : part),
      debug: write('debug'),
      info: write('info'),
      warn: write('warn'),
      error: write('error'),
    }
  }
}

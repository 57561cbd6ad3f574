import { RookeryError, withoutKeyMaterial } from '../base/index.ts'

/** One thing that is wrong with the settings. */
export interface ConfigProblem {
  /** The key as it was given; undefined when the source as a whole cannot be read. */
  readonly key: string | undefined
  /** A sentence without a full stop: the key, the value, what is allowed. */
  readonly message: string
}

/** Shortens user input for a message, and hides a key in it. */
export function shortened(input: string): string {
  const text = withoutKeyMaterial(input.slice(0, 300))
  return text.length <= 200 ? text : `${text.slice(0, 200)}...`
}

/** The settings can't be used. Names every problem at once, so that one start is enough to correct a file. */
export class ConfigError extends RookeryError {
  readonly code = 'CONFIG_INVALID'
  /** At least one. */
  readonly problems: readonly ConfigProblem[]

  constructor(problems: readonly ConfigProblem[], options?: { cause?: unknown }) {
    const [first] = problems
    super(problems.length === 1 && first !== undefined ? first.message : listOf(problems), options)
    this.problems = problems
  }
}

/** Limit of listed problems. A file in another format may cause thousands. */
export const maxListedProblems = 50

function listOf(problems: readonly ConfigProblem[]): string {
  const lines = problems.slice(0, maxListedProblems).map((problem) => `  - ${problem.message}`)
  const more = problems.length > maxListedProblems ? [`  and ${problems.length - maxListedProblems} more`] : []
  return [`${problems.length} settings cannot be used:`, ...lines, ...more].join('\n')
}

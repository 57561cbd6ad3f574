import { limitExceeded } from './refusal.ts'

/** Bounds on one task. They count size and steps instead of time, so that every broker gives the same response. */
export const schemaLimits = {
  /** One schema text, in UTF-8. */
  maxSchemaBytes: 1024 * 1024,
  /** A schema and all its references. */
  maxTotalBytes: 4 * 1024 * 1024,
  /** Direct and indirect references of one schema. */
  maxReferences: 1000,
  /** Levels of nesting in a schema or in a record. */
  maxDepth: 200,
  /** A step is a visit to one type, field, keyword or value. */
  maxSteps: 1_000_000,
  /** A key or value, both in binary and as JSON. */
  maxDataBytes: 16 * 1024 * 1024,
  /** The one limit by time: checking a document against patterns that RE2 cannot run. No registration depends on it. */
  maxBacktrackingMs: 2000,
  /** Reasons in the result of one comparison. */
  maxReasons: 20,
} as const

/** Counts the steps of one task. */
export class Budget {
  /** The steps of all budgets in this thread. A task that handles many records stops by it. */
  static totalSteps = 0
  readonly #message: string
  #steps = 0

  /** `problem` begins the message of the refusal. */
  constructor(problem: string) {
    this.#message = `${problem}: the limit is ${schemaLimits.maxSteps} steps`
  }

  spend(steps = 1): void {
    this.#steps += steps
    Budget.totalSteps += steps
    if (this.#steps > schemaLimits.maxSteps) throw limitExceeded(this.#message)
  }
}

/** `subject` begins the message of the refusal, such as `The schema`. */
export function checkDepth(depth: number, subject: string): void {
  if (depth > schemaLimits.maxDepth)
    throw limitExceeded(`${subject} is nested more than ${schemaLimits.maxDepth} levels deep`)
}

export function checkDataSize(size: number): void {
  if (size > schemaLimits.maxDataBytes)
    throw limitExceeded(`The data is larger than ${schemaLimits.maxDataBytes} bytes`)
}

/** The distinct reasons of both lists, up to the limit. */
export function mergeReasons(known: readonly string[], more: readonly string[]): readonly string[] {
  if (more.length === 0 || known.length >= schemaLimits.maxReasons) return known
  return known.length === 0 ? more : [...new Set([...known, ...more])].slice(0, schemaLimits.maxReasons)
}

import { type Context, createContext, runInContext } from 'node:vm'
import { Budget, schemaLimits } from '../limits.ts'
import { limitExceeded } from '../refusal.ts'
import type { SchemaNode } from './node.ts'
import { Patterns } from './patterns.ts'
import { Validator } from './validate.ts'

/** The first violation in a document that is to be written. Unlike a comparison, this skips no pattern. */
export function documentProblem(root: SchemaNode, document: unknown): string | undefined {
  const validate = (mayBacktrack: boolean) => {
    const budget = new Budget('The data is too complex to validate')
    const patterns = new Patterns(budget, mayBacktrack)
    return { problem: new Validator(budget, patterns).problem(root, document, ''), patterns }
  }
  const { problem, patterns } = validate(false)
  return patterns.hasSkipped ? withTimeLimit(() => validate(true).problem) : problem
}

let context: Context | undefined

/** The steps of a RegExp cannot be counted, and only the timeout of `node:vm` interrupts one. */
function withTimeLimit<T>(work: () => T): T {
  const timeout = schemaLimits.maxBacktrackingMs
  context ??= createContext()
  try {
    return runInContext('work()', Object.assign(context, { work }), { timeout })
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ERR_SCRIPT_EXECUTION_TIMEOUT') throw error
    throw limitExceeded(
      `The schema's patterns take more than ${timeout} ms for this data: remove their look-arounds and back-references`,
    )
  } finally {
    context.work = undefined
  }
}

/**
 * Finds the branches of a source file, and adds code that notes which of them run. V8's coverage would count in every file
 * of the process, which slows the simulations, and vitest reports it only for a whole run. Mutants need it for each test.
 */
import type { ESTree } from 'rolldown/utils'
import { nodesOf, type Source } from './safety-core.ts'

/** A statement in a function, or an expression that is evaluated only sometimes. */
export interface Branch {
  /** The path and the first line of code. It has no line number, so it survives edits elsewhere in the file. */
  readonly key: string
  readonly start: number
  readonly end: number
  readonly kind: 'statement' | 'body' | 'expression'
}

/** Outer branches come before those inside them. */
export function branchesOf({ path, text, program }: Source): Branch[] {
  const seen = new Map<string, number>()
  return [...nodesOf(program)].flatMap((node) => {
    const [kind, parts] = partsOf(node)
    return parts.flatMap((part) => {
      if (part === null || part.type === 'BlockStatement') return []
      const { start, end } = part
      const line = text.slice(start, end).split('\n')[0]!
      seen.set(line, (seen.get(line) ?? 0) + 1)
      return { key: `${path} ${seen.get(line)} ${line}`, start, end, kind }
    })
  })
}

function partsOf(node: ESTree.Node): [Branch['kind'], readonly (ESTree.Node | null)[]] {
  switch (node.type) {
    case 'BlockStatement':
      return ['statement', node.body]
    case 'SwitchCase':
      return ['statement', node.consequent]
    case 'IfStatement':
      return ['body', [node.consequent, node.alternate]]
    case 'ForStatement':
    case 'ForOfStatement':
    case 'WhileStatement':
      return ['body', [node.body]]
    case 'ConditionalExpression':
      return ['expression', [node.consequent, node.alternate]]
    case 'LogicalExpression':
      return ['expression', [node.right]]
    case 'ArrowFunctionExpression':
      return ['expression', [node.body]]
    default:
      return ['statement', []]
  }
}

/** The source with a flag in `globalThis.branchesRun` for each branch, at its index in `keys`. Line numbers stay. */
export function instrumented(source: Source, keys: readonly string[]): string {
  const insertions = new Map<number, string>()
  for (const { key, start, end, kind } of branchesOf(source)) {
    const note = `branchesRun[${keys.indexOf(key)}] = 1`
    const [before, after] = { statement: [`;${note};`, ''], body: [`{${note};`, '}'], expression: [`(${note},`, ')'] }[
      kind
    ]
    insertions.set(start, `${insertions.get(start) ?? ''}${before}`)
    insertions.set(end, `${after}${insertions.get(end) ?? ''}`)
  }
  const code = source.text.replace(/.|$/gs, (character, position) => (insertions.get(position) ?? '') + character)
  return `const branchesRun = (globalThis.branchesRun ??= new Uint8Array(${keys.length}));${code}`
}

/** Lists the one-line faults that a source file could have, and draws a sample of them. */
import { hash } from 'node:crypto'
import type { ESTree } from 'rolldown/utils'
import { type Branch, branchesOf } from './branches.ts'
import { nodesOf, placeOf, type Source } from './safety-core.ts'

export interface Mutant {
  /** Stays the same when other lines change. */
  readonly id: string
  readonly source: Source
  /** The innermost branch around the fault. Only a test that runs it can notice the fault. */
  readonly branch: Branch
  readonly start: number
  readonly end: number
  readonly replacement: string
}

const wrongOperators: Readonly<Record<string, string>> = {
  '<': '<=',
  '<=': '<',
  '>': '>=',
  '>=': '>',
  '===': '!==',
  '!==': '===',
  '+': '-',
  '-': '+',
  '&&': '||',
  '||': '&&',
}
const wrongMethods: Readonly<Record<string, string>> = { min: 'max', max: 'min', some: 'every', every: 'some' }

/** Assertions hold in a correct program, and log lines decide nothing. */
const unmutatedCall = /^assert\w*$|\.(trace|debug|info|warn|error)$/

export function mutantsOf(source: Source): Mutant[] {
  const textOf = ({ start, end }: ESTree.Span) => source.text.slice(start, end)
  const isSkipped = (node: ESTree.Node): boolean => {
    if (node.type === 'ExpressionStatement') return isSkipped(node.expression)
    return node.type === 'TSLiteralType' || (node.type === 'CallExpression' && unmutatedCall.test(textOf(node.callee)))
  }
  const branches = branchesOf(source)
  return [...nodesOf(source.program, isSkipped)].flatMap((node) => {
    const fault = faultOf(node, textOf)
    if (fault === undefined) return []
    const [{ start, end }, replacement] = fault
    const branch = branches.findLast((each) => each.start <= start && end <= each.end)
    if (branch === undefined || textOf(fault[0]).includes('\n')) return []
    const id = hash('sha1', `${branch.key} ${start - branch.start} ${replacement}`).slice(0, 8)
    return { id, source, branch, start, end, replacement }
  })
}

function faultOf(node: ESTree.Node, textOf: (span: ESTree.Span) => string): [ESTree.Span, string] | undefined {
  switch (node.type) {
    case 'IfStatement':
    case 'ConditionalExpression':
      return [node.test, 'false']
    case 'BinaryExpression':
    case 'LogicalExpression': {
      const operator = wrongOperators[node.operator]
      return operator === undefined ? undefined : [node, `${textOf(node.left)} ${operator} ${textOf(node.right)}`]
    }
    case 'UnaryExpression':
      return node.operator === '!' ? [node, `!${textOf(node)}`] : undefined
    case 'Literal':
      return typeof node.value === 'boolean' ? [node, `${!node.value}`] : undefined
    case 'MemberExpression': {
      const name = textOf(node.property)
      return Object.hasOwn(wrongMethods, name) ? [node.property, wrongMethods[name]!] : undefined
    }
    case 'ExpressionStatement':
      return textOf(node).startsWith('super(') ? undefined : [node, 'void 0']
    default:
      return undefined
  }
}

/** Ordered by a hash, so a seed draws nearly the same mutants after the sources have changed. */
export function sampleOf(mutants: readonly Mutant[], seed: number, count: number): Mutant[] {
  const byRank = new Map(mutants.map((mutant) => [hash('sha1', `${seed} ${mutant.id}`), mutant]))
  return [...byRank.keys()]
    .sort()
    .slice(0, count)
    .map((rank) => byRank.get(rank)!)
}

export function mutatedText({ source, start, end, replacement }: Mutant): string {
  return source.text.slice(0, start) + replacement + source.text.slice(end)
}

export function describeMutant({ id, source, start, end, replacement }: Mutant): string {
  return `${id} ${placeOf(source, start)}  ${source.text.slice(start, end)}  →  ${replacement}`
}

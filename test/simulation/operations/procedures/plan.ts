import type { Random } from '../../../../src/foundation/platform/index.ts'
import { guarantees, type Procedure } from './guarantees.ts'

const procedures = Object.keys(guarantees) as Procedure[]

/** After a move, these leave the topics as copies of the source's. Any other procedure ends the way back. */
const keepTheWayBack: readonly Procedure[] = ['older-metadata', 'rescue', 'more-partitions']

/** Every ordered pair of procedures that can follow each other. */
export const pairs = procedures.flatMap((first) =>
  procedures
    .filter((second) => second !== 'way-back' || first === 'move' || keepTheWayBack.includes(first))
    .map((second) => [first, second] as const),
)

export const pairName = ([first, second]: readonly Procedure[]) => `${first} > ${second}`

function canGoBack(done: readonly Procedure[]): boolean {
  return done.findLast((each) => !keepTheWayBack.includes(each)) === 'move'
}

/** Any run of as many seeds as there are pairs takes each pair once. Half of them get one more procedure, before or after the pair. */
export function drawPlan(seed: number, random: Random): Procedure[] {
  const pair = pairs[(seed * 29) % pairs.length]!
  const needsMove = pair[0] === 'way-back' || (pair[1] === 'way-back' && pair[0] !== 'move')
  const plan: Procedure[] = needsMove ? ['move', ...pair] : [...pair]
  const other = procedures[random.int(procedures.length)]!
  if (needsMove || random.int(2) === 0) return plan
  if (other === 'way-back') return canGoBack(plan) ? [...plan, other] : plan
  return random.int(2) === 0 ? [other, ...plan] : [...plan, other]
}

/** A table of the passed seeds for each pair. `totals` are by `pairName`. */
export function pairCoverage(totals: Readonly<Record<string, number>>): string {
  const names = new Set(pairs.map(pairName))
  const cellOf = (name: string) => (names.has(name) ? `${totals[name] ?? 0}` : '-')
  const rows = procedures.map((first) => [first, ...procedures.map((second) => cellOf(pairName([first, second])))])
  const lines = [['first, then', ...procedures], ...rows].map((cells) =>
    cells.map((cell) => cell.padStart(16)).join(''),
  )
  return [
    ...lines,
    `${[...names].filter((name) => totals[name]).length} of ${names.size} ordered pairs are covered`,
  ].join('\n')
}

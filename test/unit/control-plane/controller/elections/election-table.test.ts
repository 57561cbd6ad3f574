import { expect, test } from 'vitest'
import {
  type ElectionFacts,
  matchCount,
  outcomeOf,
} from '../../../../../src/control-plane/controller/elections/election-table.ts'

const all: ElectionFacts[] = (['ahead', 'in-sync', 'eligible', 'away', 'none'] as const).flatMap((member) =>
  [false, true].flatMap((unclean) =>
    (['all', 'due', 'partial', 'unused'] as const).flatMap((reports) =>
      (['complete', 'doubtful', 'none'] as const).map((longest) => ({ member, unclean, reports, longest })),
    ),
  ),
)

test('exactly one row of the election table matches each combination of facts', () => {
  expect(all).toHaveLength(120)
  expect(all.filter((facts) => matchCount(facts) !== 1)).toEqual([])
})

test('without an unclean election, a log leads by its length only if no replica can have more', () => {
  const elected = all.filter((facts) => !facts.unclean && outcomeOf(facts)[1] === 'longest')
  expect(elected.map(({ member, reports, longest }) => `${member} ${reports} ${longest}`)).toEqual([
    'none all complete',
    'none unused complete',
  ])
})

test('the logs do not change the outcome while a trusted member can lead', () => {
  const withMember = all.filter(({ member }) => member !== 'away' && member !== 'none')
  expect(new Set(withMember.map((facts) => outcomeOf(facts).join(' ')))).toEqual(new Set(['elect member']))
})

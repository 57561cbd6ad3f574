import { expect, test } from 'vitest'
import { formatTable } from '../../../../src/cli/terminal/table.ts'

const columns = [
  { title: 'NAME', value: (row: { name: string; count: number | null }) => row.name },
  { title: 'COUNT', value: (row: { name: string; count: number | null }) => row.count },
]

test('text stands to the left and numbers to the right, without blanks at the end', () => {
  const rows = [
    { name: 'a', count: 1000 },
    { name: 'längst', count: null },
  ]
  expect(formatTable(columns, rows, { colors: false })).toBe('NAME    COUNT\na        1000\nlängst      -\n')
})

test('a table without rows is its titles', () => {
  expect(formatTable(columns, [], { colors: false })).toBe('NAME  COUNT\n')
})

test('nothing that others named steers the terminal', () => {
  const text = formatTable(columns, [{ name: '\u001b[2J\nx', count: 1 }], { colors: false })
  expect(text.split('\n')).toHaveLength(3)
  expect(text).not.toContain('\u001b')
})

const linesOf = (names: readonly string[]) =>
  formatTable(
    columns,
    names.map((name) => ({ name, count: 1 })),
    { colors: false },
  ).split('\n')

test('the longest topic name stays whole and does not widen other rows', () => {
  const long = 'x'.repeat(249)
  expect(linesOf(['a', long])).toEqual(['NAME  COUNT', 'a         1', `${long}      1`, ''])
})

test('a longer cell is cut in the middle', () => {
  expect(linesOf([`begin${'x'.repeat(32_767)}end`])[1]).toMatch(/^beginx{1,200}…x{1,200}end +1$/)
})

test('a table may have more rows than a call may have arguments', () => {
  expect(linesOf(Array(200_000).fill('a')).length).toBe(200_002)
})

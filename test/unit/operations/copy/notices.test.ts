import { expect, test } from 'vitest'
import { Notices } from '../../../../src/operations/copy/notices.ts'

test('a sentence is told once, until 10,000 others have followed it', () => {
  const told: string[] = []
  const notices = new Notices((text) => told.push(text))
  for (let number = 0; number <= 10_000; number++) notices.once(`${number}`)
  for (const text of ['1', '10000', '0']) notices.once(text)
  expect(told.slice(10_001)).toEqual(['0'])
})

import { expect, test } from 'vitest'
import { fixes } from '../../operations/procedures/fixes.ts'
import { failureWithoutFix, timeout } from '../series.ts'

test.for(Object.entries(fixes))('without the fix %s, one of 200 seeds fails', { timeout }, ([name, { property }]) => {
  expect(failureWithoutFix(name, ['--procedures', '--seeds', '200'])).toMatch(property)
})

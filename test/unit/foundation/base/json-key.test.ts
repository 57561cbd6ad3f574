import { expect, test } from 'vitest'
import { jsonKeyOf } from '../../../../src/foundation/base/index.ts'

test('a key is short enough for V8 to hash, and still tells long names apart', () => {
  const names = ['a', 'b', '\ud800', '\ud801'].map((end) => end.padStart(3000, '\u0001'))
  const keys = names.map((name) => jsonKeyOf(['user', name]))
  expect(new Set(keys).size).toBe(names.length)
  expect(Math.max(...keys.map(({ length }) => length))).toBeLessThan(16_384)
  expect(jsonKeyOf(['user', names[0]])).toBe(keys[0])
})

import { expect, test } from 'vitest'
import { textPatterns } from '../../../../../src/http/console/api/text-pattern.ts'

test.each([
  ['{ "a": [ 1, 2 ] }', '{"a":[1,2]}', true],
  ['"a":1', '{\n  "a" : 1\n}', true],
  [' paid\r\n', '"paid"', true],
  ['two words', 'two\n  words', true],
  ['two words', 'twowords', false],
  ['MÜLLER', 'M\\u00fcller', true],
  ['M\\u00fcller', 'Müller', true],
  ['😀 <a/>', '\\ud83d\\ude00 \\u003ca\\/>', true],
  ['C:\\users', 'c:\\users', true],
  ['a.c', 'abc', false],
  [' ', 'a b', true],
  [`${'x'.repeat(200)}y`, 'x'.repeat(300), false],
])('the search for %j in %j gives %s', (text, stored, expected) => {
  expect(textPatterns(text).every((pattern) => pattern.test(stored))).toBe(expected)
})

test('a long text that was copied with blanks is found, wherever it is divided into patterns', () => {
  for (let length = 180; length < 210; length++) {
    const value = { a: 'x'.repeat(length), b: [1, 2], c: 'two words' }
    const patterns = textPatterns(JSON.stringify(value, null, 2))
    expect(patterns.filter((pattern) => !pattern.test(JSON.stringify(value)))).toEqual([])
  }
})

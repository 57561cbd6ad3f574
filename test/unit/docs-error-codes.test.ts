import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { ErrorCode } from '../../src/foundation/protocol/index.ts'

const root = join(import.meta.dirname, '../..')
const read = (path: string) => readFileSync(join(root, path), 'utf8')
const matchesOf = (text: string, pattern: RegExp) => [...text.matchAll(pattern)].map(([, code]) => code!)

test("each code that the client gives is in the manual's list, or is the name of a broker's error", () => {
  const source = globSync('src/client/**/*.ts', { cwd: root }).map(read).join('\n')
  const given = new Set(matchesOf(source, /(?:new (?:Client|Queue)Error\(\s*|readonly code = )'(\w+)'/g))
  const listed = new Set(matchesOf(read('docs/reference/errors.md'), /^\| `(\w+)` \|/gm))
  expect(given.size).toBeGreaterThan(40)
  // A refusal reaches programs under the name of the broker's error.
  expect([...given.difference(listed)].filter((code) => !(code in ErrorCode))).toEqual(['REQUEST_REFUSED'])
})

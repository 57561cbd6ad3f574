/** `unit/docs.test.ts` checks the other files of the report, which take no time. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { surfaceTypes } from '../../scripts/surface/types.ts'
import { root } from '../support/manual/readme.ts'

test('surface/ has the types of every entry point; `npm run docs` writes it anew', { timeout: 300_000 }, async () => {
  const reports = await surfaceTypes()
  for (const [path, text] of Object.entries(reports))
    expect.soft(readFileSync(join(root, path), 'utf8'), path).toBe(text)
  const { exports } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
  const entryPoints = Object.keys(exports).filter((name) => name !== './package.json')
  expect(Object.keys(reports)).toEqual(entryPoints.map((name) => `surface/${name.slice(2) || 'index'}.api.md`))
})

import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { fixes } from './procedures/fixes.ts'
import { timeout } from './series.ts'

test.for(Object.entries(fixes))('without the fix %s, one of 200 seeds fails', { timeout }, ([name, { property }]) => {
  const [hook, main] = ['procedures/without-fix.ts', 'main.ts'].map((path) => join(import.meta.dirname, path))
  const { stderr } = spawnSync(process.execPath, ['--import', hook!, main!, '--procedures', '--seeds', '200'], {
    env: { ...process.env, ROOKERY_WITHOUT_FIX: name },
    encoding: 'utf8',
  })
  expect(/^Seed \d+ failed.*/m.exec(stderr)?.[0] ?? stderr).toMatch(property)
})

/** The costly inputs end or stall a node once a fix is taken out. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { costlyInputsNamed, faultsOf } from './costly-inputs.ts'
import { costlyFixes } from './fixes.ts'

const timeout = 900_000

test.each(Object.keys(costlyFixes))('the costly inputs find the fault of %s', { timeout }, async (withoutFix) => {
  const { edits, inputs, failure } = costlyFixes[withoutFix]!
  for (const { file, text } of edits)
    expect(readFileSync(join(import.meta.dirname, '../../..', file), 'utf8')).toContain(text)
  const faults = await faultsOf(costlyInputsNamed(inputs), { withoutFix })
  expect(faults).toEqual(inputs.map(() => expect.stringMatching(failure)))
})

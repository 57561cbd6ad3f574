/** A node with a heap of 256 MB withstands all costly inputs, and does not once a fix is taken out. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { allCostlyInputs, costlyInputsNamed, faultsOf } from './costly-inputs.ts'
import { costlyFixes } from './fixes.ts'

const timeout = 900_000
/** By API, by shape of batch, or by server. */
const groups = Map.groupBy(
  allCostlyInputs(),
  ({ title }) => /^(.*) in (none|gzip|snappy|lz4|zstd):/.exec(title)?.[1] ?? title.split(/[ :]/)[0]!,
)

test.each([...groups.keys()])('a node withstands the costly inputs of %s', { timeout }, async (name) => {
  expect(await faultsOf(groups.get(name)!)).toEqual([])
})

test.each(Object.keys(costlyFixes))('the costly inputs find the fault of %s', { timeout }, async (withoutFix) => {
  const { edits, inputs, failure } = costlyFixes[withoutFix]!
  for (const { file, text } of edits)
    expect(readFileSync(join(import.meta.dirname, '../../..', file), 'utf8')).toContain(text)
  const faults = await faultsOf(costlyInputsNamed(inputs), { withoutFix })
  expect(faults).toEqual(inputs.map(() => expect.stringMatching(failure)))
})

/** The costly inputs end or stall a node once a fix is taken out. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { readHeap } from '../../../support/processes/heap-probe.ts'
import { costlyInputsNamed, faultsOf } from './costly-inputs.ts'
import { type CostlyInput, type CostlyNodeOptions, failuresOf } from './costly-node.ts'
import { costlyFixes } from './fixes.ts'

const timeout = 900_000

test.each(Object.keys(costlyFixes))('the costly inputs find the fault of %s', { timeout }, async (withoutFix) => {
  const { edits, inputs, failure } = costlyFixes[withoutFix]!
  for (const { file, text } of edits)
    expect(readFileSync(join(import.meta.dirname, '../../../..', file), 'utf8')).toContain(text)
  if (failure === 'slower') {
    for (const input of costlyInputsNamed(inputs))
      expect(await longestTurnMs(input, { withoutFix })).toBeGreaterThan(3 * (await longestTurnMs(input, {})))
    return
  }
  const faults = await faultsOf(costlyInputsNamed(inputs), { withoutFix })
  expect(faults).toEqual(inputs.map(() => expect.stringMatching(failure)))
})

/** The processor time of the longest turn of a new node's event loop. */
async function longestTurnMs(input: CostlyInput, options: CostlyNodeOptions): Promise<number> {
  let turnMs = Number.NaN
  const failures = await failuresOf([input], options, async (node) => {
    await node.withstand(input)
    turnMs = (await readHeap(node.process)).turnMs
  })
  expect(failures).toEqual([])
  return turnMs
}

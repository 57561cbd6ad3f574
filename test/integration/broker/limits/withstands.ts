import { expect, test } from 'vitest'
import { faultsOf } from './costly-inputs.ts'
import type { CostlyInput } from './costly-node.ts'

/**
 * Declares a test for each API, shape of batch or server among the inputs. All inputs together take about an hour, so they are
 * spread over several files, which the long run starts and resumes one by one.
 */
export function testCostlyInputs(inputs: readonly CostlyInput[]): void {
  const groups = Map.groupBy(
    inputs,
    ({ title }) => /^(.*) in (none|gzip|snappy|lz4|zstd):/.exec(title)?.[1] ?? title.split(/[ :]/)[0]!,
  )
  test.each([...groups.keys()])('a node withstands the costly inputs of %s', { timeout: 900_000 }, async (name) => {
    expect(await faultsOf(groups.get(name)!)).toEqual([])
  })
}

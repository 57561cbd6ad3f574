import { readHeap } from '../../../support/processes/heap-probe.ts'
import { costlyBatches } from './costly-batches.ts'
import { costlyHttp } from './costly-http.ts'
import { type CostlyInput, type CostlyNodeOptions, failuresOf } from './costly-node.ts'
import { costlyRequests, otherCostlyRequests } from './costly-requests.ts'
import { costlyStoredNames } from './costly-stored-names.ts'

/**
 * A turn of this much processor time counts as a stall. It is far above what any input takes, so that no machine is too slow
 * for the tests. `npm run bench -- turns` measures the real times.
 */
const stallMs = 5000

export function allCostlyInputs(): CostlyInput[] {
  return [...costlyRequests(), ...otherCostlyRequests(), ...costlyStoredNames(), ...costlyBatches(), ...costlyHttp()]
}

/** Throws if a title names no input. */
export function costlyInputsNamed(titles: readonly string[]): CostlyInput[] {
  const all = new Map(allCostlyInputs().map((input) => [input.title, input]))
  return titles.map((title) => {
    if (!all.has(title)) throw new Error(`No costly input has the title ${title}`)
    return all.get(title)!
  })
}

/** A message for each input that ends or stalls a node, or that fails without naming a limit. */
export function faultsOf(inputs: readonly CostlyInput[], options?: CostlyNodeOptions): Promise<string[]> {
  return failuresOf(inputs, options, async (node, input) => {
    await node.withstand(input)
    const { turnMs } = await readHeap(node.process)
    if (turnMs > stallMs) throw new Error(`${input.title}: A turn took ${Math.round(turnMs)} ms`)
  })
}

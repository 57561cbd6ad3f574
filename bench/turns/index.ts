import { apis } from '../../src/foundation/protocol/index.ts'
import { allCostlyInputs } from '../../test/integration/broker/limits/costly-inputs.ts'
import { type CostlyInput, type CostlyNode, failuresOf } from '../../test/integration/broker/limits/costly-node.ts'
import { startSteadyClient } from '../../test/support/clients/steady-client.ts'
import { readHeap } from '../../test/support/processes/heap-probe.ts'
import type { Context } from '../benchmark.ts'

/**
 * turns: the ten valid inputs that hold a node's event loop longest.
 *
 * Workload: the costly inputs of `test/integration/broker/limits/`, one at a time, on a node with one thread and a heap of 256 MB.
 * `--rows` selects inputs by their titles. Without `--full`, batches come only in gzip, and commands are left out, because they
 * decode in a process of their own. A first pass finds the ten. Each of them then runs on a new node, beside a client that
 * produces, fetches and commits in a loop.
 *
 * Numbers: the longest turn is the processor time of the node's thread, garbage collection included. The longest wait is the
 * slowest response that the other client got.
 */
export async function run({ rows = '', full: isFull, results }: Context): Promise<void> {
  const isExtra = ({ title }: CostlyInput) => / in (none|snappy|lz4|zstd):|: command /.test(title)
  const inputs = allCostlyInputs().filter((input) => new RegExp(rows).test(input.title) && (isFull || !isExtra(input)))
  const turns = new Map<CostlyInput, number>()
  const failures = await failuresOf(
    inputs,
    {},
    async (node, input) => void turns.set(input, await longestTurnMs(node, input)),
  )
  const longest = [...turns].sort(([, left], [, right]) => right - left).slice(0, 10)
  const alone = longest.map(([input]) => ({ ...input, spoilsNode: true }))
  const laterFailures = await failuresOf(alone, {}, async (node, input) => {
    // A reading collects garbage, so the other client runs only between the two.
    await readHeap(node.process)
    const client = startSteadyClient(node.process.bootstrapServers)
    await untilSteady(node)
      .then(() => node.withstand(input))
      .finally(() => client.stop())
    const { turnMs } = await readHeap(node.process)
    const { worstMs } = await client.stop()
    results.add(input.title, 'Rookery', {
      'ms in the longest turn': turnMs,
      'ms that the other client waited': worstMs,
    })
  })
  const slowCount = [...turns.values()].filter((ms) => ms > 100).length
  console.log(`${slowCount} of ${turns.size} inputs took a turn of over 100 ms.`)
  if (failures.length + laterFailures.length > 0) throw new Error([...failures, ...laterFailures].join('\n'))
}

async function longestTurnMs(node: CostlyNode, input: CostlyInput): Promise<number> {
  await node.withstand(input)
  return (await readHeap(node.process)).turnMs
}

/** Waits until the other client has written its first records. */
async function untilSteady({ client }: CostlyNode): Promise<void> {
  const topics = [{ topic: 'steady', partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1e6 }] }]
  await client.request(apis.Fetch, 12, { maxWaitMs: 30_000, minBytes: 1000, topics })
}

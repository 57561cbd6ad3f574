import { summarizeOpenTransactions, type TransactionDescription } from '../../../client/engine/index.ts'
import type { CallContext } from './call.ts'
import type { Input } from './input.ts'

interface OpenTransaction extends Omit<TransactionDescription, 'partitions'> {
  /** By this node's clock, because the browser's may be wrong. */
  readonly ageMs: number | null
  readonly topics: readonly string[]
  readonly partitionCount: number
}

export function transactions(
  input: Input,
  { withClient, summaries, platform }: CallContext,
): Promise<{ readonly rows: readonly OpenTransaction[]; readonly problems: readonly string[] }> {
  const summarize = async () => {
    const { transactions: open, problems } = await withClient(summarizeOpenTransactions)
    const nowMs = platform.clock.now()
    const rows = open.map(({ partitions, ...each }) => ({
      ...each,
      ageMs: each.startTimestamp === null ? null : Math.max(0, nowMs - each.startTimestamp),
      topics: [...new Set(partitions.map(({ topic }) => topic))].sort(),
      partitionCount: partitions.length,
    }))
    return { rows, problems }
  }
  return summaries.take('transactions', input, summarize, ({ rows, problems }) =>
    problems.length > 0 ? 0 : rows.length,
  )
}

import type { Transaction, TransactionHistory, VisibleRecord } from '../transactions/history.ts'
import { type Violation, Violations } from './history.ts'

/**
 * Judges transactions, for the chaos run and the simulation.
 *
 * - **aborted read**: a record or an offset of an aborted transaction was visible.
 * - **torn transaction**: only some of a transaction's records are visible, or its records without its offset.
 * - **lost transaction**: a commit was acknowledged, and none of its records are visible.
 * - **doubled transaction**: a record is visible twice.
 * - **reordered transaction**: a partition has the records of one transactional id in another order than they were sent.
 * - **record from nowhere**: nobody wrote a visible record to its partition.
 * - **zombie commit**: the commit of a replaced producer was acknowledged.
 * - **inconsistent read**: a fetch differs from the same range of the final log.
 * - **unstable read**: a record was visible before its marker was below the high watermark.
 * - **hanging transaction**, **unexpected error**: as the clients noted them.
 */
export function judgeTransactions(history: TransactionHistory): readonly Violation[] {
  const violations = new Violations()
  for (const error of history.unexpectedErrors) violations.add('unexpected error', error)
  for (const name of history.hanging) violations.add('hanging transaction', `${name} did not become stable`)
  // The final state is incomplete then.
  if (history.hanging.length > 0) return violations.found
  const visible = judgeRecords(history, violations)
  for (const each of history.transactions) judgeOutcome(each, visible.get(each) ?? 0, violations)
  judgeStableOffsets(history, visible, violations)
  judgeCommittedReads(history, violations)
  return violations.found
}

/** Returns the number of visible records for each transaction that has any. */
function judgeRecords(history: TransactionHistory, violations: Violations): ReadonlyMap<Transaction, number> {
  const writes = history.transactions.flatMap((transaction) =>
    transaction.writes.map((each) => ({ ...each, transaction })),
  )
  const byValue = new Map(writes.map((write, order) => [write.value, { ...write, order }]))
  const seen = new Set<string>()
  const lastOrders = new Map<string, number>()
  const visible = new Map<Transaction, number>()
  for (const { partition, offset, value } of history.finalRecords) {
    const place = `${value} at offset ${offset} of partition ${partition}`
    const write = byValue.get(value)
    if (write?.partition !== partition) violations.add('record from nowhere', place)
    else if (seen.has(value)) violations.add('doubled transaction', place)
    else {
      const { transaction, order } = write
      const lane = `${transaction.transactionalId}/${partition}`
      if (order < (lastOrders.get(lane) ?? -1)) violations.add('reordered transaction', place)
      lastOrders.set(lane, order)
      seen.add(value)
      visible.set(transaction, (visible.get(transaction) ?? 0) + 1)
    }
  }
  return visible
}

function judgeOutcome(transaction: Transaction, visibleCount: number, violations: Violations): void {
  const { outcome, isZombie, writes } = transaction
  const add = (property: string) =>
    violations.add(property, `${visibleCount} records are visible of ${JSON.stringify(transaction)}`)
  if (isZombie && outcome === 'committed') add('zombie commit')
  else if (visibleCount === 0) {
    if (outcome === 'committed') add('lost transaction')
  } else if (isZombie || outcome === 'aborted') add('aborted read')
  else if (visibleCount < writes.length) add('torn transaction')
}

function judgeStableOffsets(
  { transactions, stableOffsets, finalOffsets }: TransactionHistory,
  visible: ReadonlyMap<Transaction, number>,
  violations: Violations,
): void {
  const byGroup = Map.groupBy(
    transactions.filter((each) => visible.has(each)),
    ({ group }) => group,
  )
  for (const { group, offset } of [...stableOffsets, ...finalOffsets]) {
    if (offset === -1 || byGroup.get(group)?.some(({ number }) => number === offset)) continue
    violations.add(
      'aborted read',
      `Group ${group} had the offset of transaction ${offset}, whose records are not visible`,
    )
  }
  for (const { group, offset } of finalOffsets) {
    const expected = byGroup.get(group)?.at(-1)?.number ?? -1
    if (offset < expected)
      violations.add('torn transaction', `Group ${group} ends at offset ${offset}, not ${expected}`)
  }
}

function judgeCommittedReads({ committedReads, finalRecords }: TransactionHistory, violations: Violations): void {
  const byOffset = new Map(finalRecords.map((record) => [`${record.partition}/${record.offset}`, record]))
  // After a crash of all replicas, a leader begins with an older high watermark. Committed markers stay so.
  const highest = new Map<number, number>()
  for (const { partition, fetchOffset, endOffset, records, ...response } of committedReads) {
    const highWatermark = Math.max(response.highWatermark, highest.get(partition) ?? 0)
    highest.set(partition, highWatermark)
    const offsets = Array.from({ length: endOffset - fetchOffset }, (_, i) => fetchOffset + i)
    const expected = offsets.flatMap((offset) => byOffset.get(`${partition}/${offset}`) ?? [])
    const read = `Partition ${partition} from offset ${fetchOffset} gave [${listed(records)}]`
    if (listed(records) !== listed(expected)) {
      violations.add('inconsistent read', `${read}, and finally [${listed(expected)}]`)
    } else if (expected.some(({ markerOffset }) => markerOffset >= highWatermark)) {
      violations.add('unstable read', `${read} at high watermark ${highWatermark}`)
    }
  }
}

function listed(records: readonly VisibleRecord[]): string {
  return records.map(({ offset, value }) => `${value}@${offset}`).join(' ')
}

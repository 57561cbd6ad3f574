import { apis, ErrorCode } from '../../../src/foundation/protocol/index.ts'
import type { FinalRecord, TransactionHistory } from './history.ts'
import { fetchCommitted, fetchStableOffset } from './reader.ts'
import { ledger, type Transport } from './transport.ts'

const pollMs = 200

/** Waits up to `patienceMs` for all transactions to end, and adds the final records and offsets to the history. */
export async function readFinalState(
  transport: Transport,
  history: TransactionHistory,
  patienceMs: number,
): Promise<void> {
  const deadlineMs = transport.nowMs() + patienceMs
  const poll = async <T>(name: string, read: () => Promise<T | undefined>): Promise<T | undefined> => {
    for (;;) {
      const result = await read()
      if (result !== undefined) return result
      if (transport.nowMs() > deadlineMs) break
      await transport.sleep(pollMs)
    }
    history.hanging.push(name)
    return undefined
  }
  for (const id of new Set(history.transactions.map((each) => each.transactionalId))) {
    await poll(`transactional id ${id}`, () => endState(transport, id))
  }
  for (const partition of ledger.partitions) {
    const records = await poll(`partition ${partition}`, () => readStableLog(transport, partition))
    for (const record of records ?? []) history.finalRecords.push(record)
  }
  for (const group of new Set(history.transactions.flatMap((each) => each.group ?? []))) {
    const stable = await poll(`group ${group}`, () => fetchStableOffset(transport, group))
    if (stable !== undefined) history.finalOffsets.push(stable)
  }
}

/** Resolves with undefined while a transaction is in progress. */
async function endState(transport: Transport, transactionalId: string): Promise<string | undefined> {
  const body = { transactionalIds: [transactionalId] }
  const found = (await transport.request(apis.DescribeTransactions, 0, body, { transactionalId }))?.transactionStates[0]
  if (found?.errorCode !== ErrorCode.NONE) transport.onRefused({ transactionalId })
  return ['Empty', 'CompleteCommit', 'CompleteAbort'].find((state) => state === found?.transactionState)
}

/** Resolves with undefined unless the partition can be read up to its high watermark. */
async function readStableLog(transport: Transport, partition: number): Promise<FinalRecord[] | undefined> {
  const reads = []
  for (let position = 0, endOffset = 1; position < endOffset;) {
    const read = await fetchCommitted(transport, partition, position)
    if (read === undefined || read.lastStableOffset < read.highWatermark) return undefined
    if (read.endOffset === position && position < read.highWatermark) return undefined
    reads.push(read)
    position = read.endOffset
    endOffset = read.highWatermark
  }
  const markers = Map.groupBy(
    reads.flatMap((read) => read.markers),
    (marker) => marker.producerId,
  )
  return reads
    .flatMap((read) => read.records)
    .map(({ offset, value, producerId }) => {
      const marker = markers.get(producerId)?.find((each) => each.offset > offset)
      return { partition, offset, value, markerOffset: marker?.offset ?? Number.POSITIVE_INFINITY }
    })
}

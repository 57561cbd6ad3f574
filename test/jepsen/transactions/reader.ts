import { apis, BatchView, ErrorCode, readMarker, readRecords } from '../../../src/foundation/protocol/index.ts'
import type { StableOffset, TransactionHistory, VisibleRecord } from './history.ts'
import { ledger, retryMs, type Transport } from './transport.ts'

/** Follows a partition with read_committed, and sometimes seeks back. */
export class CommittedReader {
  readonly name: string
  /** Counts answers. Records would not do, because an abandoned transaction holds them back. */
  progress = 0
  readonly #transport: Transport
  readonly #history: TransactionHistory
  readonly #partition: number

  constructor(transport: Transport, history: TransactionHistory, name: string, partition: number) {
    this.name = name
    this.#transport = transport
    this.#history = history
    this.#partition = partition
  }

  async run(): Promise<void> {
    const transport = this.#transport
    let position = 0
    while (!transport.isDraining()) {
      const committedOffset = this.#history.committedOffsetOf(this.#partition)
      const read = await fetchCommitted(transport, this.#partition, position, 200)
      if (read !== undefined) {
        this.#history.committedReads.push({ ...read, highWatermark: Math.max(read.highWatermark, committedOffset) })
        this.progress++
        position = read.endOffset
      }
      if (transport.random() < 0.05) position = Math.max(0, position - Math.floor(transport.random() * 100))
      await transport.sleep(retryMs)
    }
  }
}

/** Fetches once, and drops aborted batches as Kafka's consumer does. Resolves with undefined after an error. */
export async function fetchCommitted(
  transport: Transport,
  partition: number,
  fetchOffset: number,
  maxWaitMs = 0,
  topic: string = ledger.topic,
) {
  // The small limit makes answers begin and end inside transactions.
  const topics = [{ topic, partitions: [{ partition, fetchOffset, partitionMaxBytes: 2000 }] }]
  const body = { isolationLevel: 1, maxWaitMs, minBytes: 1, topics, forgottenTopicsData: [], rackId: '' }
  const answer = (await transport.request(apis.Fetch, 12, body, { topic, partition }))?.responses[0]?.partitions[0]
  if (answer?.errorCode !== ErrorCode.NONE) {
    transport.onRefused({ topic, partition })
    return undefined
  }
  const aborted = (answer.abortedTransactions ?? []).toSorted((a, b) => a.firstOffset - b.firstOffset)
  const aborting = new Set<number>()
  const records: (VisibleRecord & { producerId: number; key: string })[] = []
  const markers: { producerId: number; offset: number }[] = []
  let endOffset = fetchOffset
  const bytes = answer.records ?? Buffer.alloc(0)
  const view = new BatchView(bytes)
  for (let position = 0; position < bytes.length; position += view.sizeBytes) {
    view.moveTo(bytes, position)
    const { producerId, lastOffset } = view
    endOffset = lastOffset + 1
    while (aborted.length > 0 && aborted[0]!.firstOffset <= lastOffset) aborting.add(aborted.shift()!.producerId)
    if (view.isControl) {
      markers.push({ producerId, offset: lastOffset })
      if (readMarker(view)?.result === 'abort') aborting.delete(producerId)
    } else if (!aborting.has(producerId)) {
      const wanted = [...readRecords(view, view.recordBytes)].filter(({ offset }) => offset >= fetchOffset)
      records.push(
        ...wanted.map(({ offset, key, value }) => ({ offset, key: `${key}`, value: `${value}`, producerId })),
      )
    }
  }
  const { highWatermark, lastStableOffset } = answer
  return { partition, fetchOffset, endOffset, highWatermark, lastStableOffset, records, markers }
}

/** Resolves with undefined after an error, or while an offset is pending. */
export async function fetchStableOffset(transport: Transport, group: string): Promise<StableOffset | undefined> {
  const body = { groupId: group, requireStable: true, topics: [{ name: ledger.topic, partitionIndexes: [0] }] }
  const answer = await transport.request(apis.OffsetFetch, 7, body, { group })
  if (answer?.errorCode !== ErrorCode.NONE) {
    transport.onRefused({ group })
    return undefined
  }
  const found = answer.topics[0]?.partitions[0]
  return found?.errorCode === ErrorCode.NONE ? { group, offset: found.committedOffset } : undefined
}

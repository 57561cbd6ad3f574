import { BatchView, buildBatch, type Codec } from '../../../src/foundation/protocol/index.ts'

/** The `maxTimestamp` that a faulty producer sends, given the timestamps of its records. */
export const wrongHeaders = {
  /** As sarama before 2025. */
  unset: () => -1,
  /** As `Conn` of kafka-go. */
  last: (timestamps: readonly number[]) => timestamps.at(-1)!,
}

export function batchWithWrongHeader(
  fault: keyof typeof wrongHeaders,
  timestamps: readonly number[],
  codec: Codec = 'gzip',
  value: Buffer = Buffer.from('value'),
): Buffer {
  const batch = buildBatch({
    codec,
    records: timestamps.map((timestamp) => ({ timestamp, key: Buffer.from('key'), value })),
  })
  new BatchView(batch).stampMaxTimestamp(wrongHeaders[fault](timestamps))
  return batch
}

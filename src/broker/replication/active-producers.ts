import { nextTurn, type Timers } from '../../foundation/platform/index.ts'
import { activeProducerFields, type EncodedArray, encodeArray } from '../../foundation/protocol/index.ts'
import type { ActiveProducer } from '../../storage/log/index.ts'

/** Encodes a log's producers for DescribeProducers. As objects, a million would take 200 MB, and long to cross threads. */
export function encodeProducers(
  producers: Iterable<ActiveProducer>,
  timers: Pick<Timers, 'defer'>,
): Promise<EncodedArray> {
  return encodeArray(
    activeProducerFields,
    producers,
    (producer) => ({
      producerId: producer.producerId,
      producerEpoch: producer.producerEpoch,
      lastSequence: producer.lastSequence,
      lastTimestamp: producer.lastTimestampMs,
      coordinatorEpoch: producer.coordinatorEpoch,
      currentTxnStartOffset: producer.transactionStartOffset,
    }),
    () => nextTurn(timers),
  )
}

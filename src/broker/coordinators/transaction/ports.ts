import type { MetadataImage } from '../../../control-plane/metadata/index.ts'
import type { BrokerId, TopicPartition } from '../../../foundation/base/index.ts'
import type {
  Api,
  ApiMessage,
  ErrorCode,
  MessageInput,
  MessageType,
  TransactionMarker,
} from '../../../foundation/protocol/index.ts'

/** The cluster as this broker sees and reaches it. */
export interface Brokers {
  readonly localId: BrokerId
  image(): Pick<MetadataImage, 'topics'>
  /** Rejects if the broker does not answer in time. */
  ask<Request extends ApiMessage, Response extends ApiMessage>(
    brokerId: BrokerId,
    api: Api<Request, Response>,
    version: number,
    body: MessageInput<Request>,
  ): Promise<MessageType<Response>>
}

/** Writes a marker to a partition that this broker leads. Resolves with the code of WriteTxnMarkers, and never rejects. */
export type WriteMarker = (partition: TopicPartition, marker: TransactionMarker) => Promise<ErrorCode>

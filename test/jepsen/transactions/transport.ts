import {
  type Api,
  type ApiMessage,
  ErrorCode,
  type MessageInput,
  type MessageType,
} from '../../../src/foundation/protocol/index.ts'

export const ledger = { topic: 'ledger', partitions: [0, 1] } as const

/** Selects a partition's leader or a coordinator. */
export type Target =
  | { readonly topic: string; readonly partition: number }
  | { readonly group: string }
  | { readonly transactionalId: string }

/** One client's access to a real or simulated cluster. */
export interface Transport {
  /** Resolves with undefined if no answer came. The request may still take effect. */
  request<Request extends ApiMessage, Response extends ApiMessage>(
    api: Api<Request, Response>,
    version: number,
    body: MessageInput<Request>,
    target: Target,
  ): Promise<MessageType<Response> | undefined>
  /** The next request looks the target up again. */
  onRefused(target: Target): void
  sleep(delayMs: number): Promise<void>
  nowMs(): number
  /** Uniform in [0, 1). */
  random(): number
  /** Clients begin nothing new. */
  isDraining(): boolean
  /** Clients stop retrying. */
  isOver(): boolean
}

export const retryMs = 50

export const retriableCodes: ReadonlySet<number> = new Set([
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.REQUEST_TIMED_OUT,
  ErrorCode.NOT_ENOUGH_REPLICAS,
  ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
  ErrorCode.KAFKA_STORAGE_ERROR,
  ErrorCode.NOT_COORDINATOR,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  ErrorCode.CONCURRENT_TRANSACTIONS,
  ErrorCode.OPERATION_NOT_ATTEMPTED,
])

import type { NodeView } from '../../../broker/node/index.ts'
import type { Cluster, ClusterOptions } from '../../../client/engine/index.ts'
import type { Platform } from '../../../foundation/platform/index.ts'
import type { Change, Logger } from '../../../foundation/telemetry/index.ts'
import type { FailedLists } from './failed-lists.ts'
import type { History } from './history.ts'
import type { Input } from './input.ts'
import type { Stalls } from './stalls.ts'
import type { SummaryCache } from './summary-cache.ts'

/** Answers one call of the page. A `Buffer` is sent as it is, anything else as JSON. The page shows the message of a thrown `RookeryError`. */
export type Call = (input: Input, context: CallContext) => Promise<object>

export interface CallContext {
  readonly node: NodeView
  readonly platform: Platform
  readonly logger: Logger
  readonly history: History
  readonly stalls: Stalls
  readonly summaries: SummaryCache
  readonly failedLists: FailedLists
  /** The visitor's IP address. */
  readonly address: string
  /** Logs a change. `by` is the Kafka user, where the call needs one: the console's own password names nobody. */
  audit(message: string, change: Change, by?: string): void
  /** Lends a Kafka client, which is closed if the work takes too long, or if the visitor of a question leaves. The audit log names `user` for its requests. */
  withClient<T>(
    work: (cluster: Cluster) => Promise<T>,
    isolation?: ClusterOptions['isolation'],
    user?: string,
  ): Promise<T>
}

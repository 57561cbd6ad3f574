import type { BrokerId, Uuid } from '../../../foundation/base/index.ts'
import type { MetricValues } from '../../../foundation/telemetry/index.ts'
import type { ControlConfig, NodeDirectories } from '../control-plane.ts'
import type { ControllerRequestKind } from '../controller-channel.ts'
import type { VoterReach } from '../coordination.ts'
import type { QuorumState } from '../metadata-quorum.ts'
import type { StartingIdentity } from '../peers/node-peers.ts'
import type { SentEntries } from './sent-entries.ts'
import type { SentError } from './sent-error.ts'
import type { SentLogLine } from './sent-logs.ts'

/** Start parameters of the control thread. */
export interface ControlInput {
  readonly config: ControlConfig
  readonly incarnationId: Uuid
}

/** Calls from a node to its control plane; each call is answered once, in any order. */
export interface ControlCalls {
  identify(): Promise<StartingIdentity | undefined>
  open(directories: NodeDirectories): Promise<void>
  start(): Promise<void>
  ask(request: SentRequest): Promise<unknown>
  waitForRoom(): Promise<void>
  transferLeadership(): Promise<void>
  stopQuorum(): Promise<void>
  unreached(): Promise<readonly string[]>
  voterReach(): Promise<VoterReach>
  measure(): Promise<MetricValues>
  giveUp(): Promise<void>
  stop(): Promise<void>
}

/** A controller request. `request` and its response are plain data, as in `ControllerRequests`. */
interface SentRequest {
  readonly controller: BrokerId
  readonly kind: ControllerRequestKind
  readonly request: unknown
  readonly timeoutMs: number
}

/**
 * Calls from the control thread to its node, without a response. They are sent in causal order: entries, the resulting
 * state, then the results of `ControlCalls`. State changes may be coalesced, but the latest always arrives.
 */
export interface NodeCalls {
  committed(entries: SentEntries): void
  snapshot(snapshot: { readonly index: number; readonly term: number; readonly data: Uint8Array }): void
  state(state: QuorumState): void
  onError(error: SentError): void
  log(line: SentLogLine): void
}

import { RookeryError } from '../../foundation/base/index.ts'

export type CoordinationFailure =
  /** No active controller, or no quorum, within the time given. The request may still take effect. */
  | 'timed-out'
  /** The controller lost its leadership after it decided: the request may or may not be committed. */
  | 'outcome-unknown'
  /** The controller's queue is full. Nothing was decided. */
  | 'overloaded'
  /** Another run of the same broker id is alive. */
  | 'duplicate-registration'
  /** The broker belongs to another cluster, or lacks a feature that is in use. */
  | 'registration-refused'
  /** The controller doesn't know this run of the broker, which registers again. */
  | 'not-registered'
  /** The metadata on disk is another cluster's. */
  | 'wrong-cluster'
  /** This node stops, or its storage failed. */
  | 'stopped'

/** The cluster could not be asked, or didn't answer. Refusals by the controller are returned as values. */
export class CoordinationError extends RookeryError {
  override readonly code = 'COORDINATION_FAILED'
  readonly reason: CoordinationFailure

  constructor(reason: CoordinationFailure, message: string, options?: { cause?: unknown }) {
    super(message, options)
    this.reason = reason
  }
}

/** Repeats a request whose controller changed before it was stored. The caller must accept that it ran twice. */
export async function untilOutcomeKnown<Result>(request: () => Promise<Result>): Promise<Result> {
  for (;;) {
    try {
      return await request()
    } catch (error) {
      if (!(error instanceof CoordinationError && error.reason === 'outcome-unknown')) throw error
    }
  }
}

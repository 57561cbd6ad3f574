import { RookeryError } from '../../foundation/base/index.ts'

/** A step of a delivery has failed. The records stay pending, and the scheduler tries again. */
export class DeliveryError extends RookeryError {
  override readonly code = 'DELIVERY_FAILED'
  /** The reason of the refusal that caused it, if any. */
  readonly reason: string | undefined

  constructor(step: string, refusal?: { readonly reason: string; readonly message?: string | undefined }) {
    super(refusal === undefined ? step : `${step}: ${refusal.message ?? refusal.reason}`)
    this.reason = refusal?.reason
  }
}

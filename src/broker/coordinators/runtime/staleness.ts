/**
 * Says whether a response may come from a coordinator that has been replaced. Without such a rule, a response that wrote
 * nothing waits for a proof of leadership. `isCutOff`: the broker knows that it is cut off from the cluster.
 */
export type MayBeStale<T> = (value: T, isCutOff: boolean) => boolean

/** For descriptions, listings and the coordinator's own upkeep. No application builds on those. */
export const alwaysMayBeStale: MayBeStale<unknown> = () => true

/** For heartbeats, which are too many to prove. An error that could stop a member needs the proof. */
export const heartbeatMayBeStale: MayBeStale<{ readonly ok: boolean; readonly reason?: string }> = (
  { ok, reason },
  isCutOff,
) => !isCutOff && (ok || reason === 'rebalance-in-progress')

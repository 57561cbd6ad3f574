/**
 * The limits of failure detection, in milliseconds. They follow `broker.session.timeout.ms` (`sessionMs`), since it says
 * how long the operator is willing to wait. docs/internals/failover.md explains them.
 */
export const failureLimits = {
  /** The least silence after which a peer is missed. TCP resends a lost packet after 200 ms, and again after 600 ms. */
  missed: (sessionMs: number, electionMs: number) => Math.max(600, sessionMs / 5, 0.6 * electionMs),
  /** A broker or peer that is silent for this long is suspected, but not dead. */
  suspected: (sessionMs: number) => sessionMs / 2,
  /** The silence of a peer's own link after which it counts as unable to connect. */
  oneWay: (sessionMs: number, missedMs: number) => Math.max(sessionMs / 2, 2.5 * missedMs),
  /** The silence after which a peer is forgotten. */
  forgotten: (sessionMs: number) => 20 * sessionMs,
  /** The interval of the controller's checks. A hung broker is fenced at most this long after its session ends. */
  sessionCheck: (sessionMs: number) => sessionMs / 16,
  /** The session of a broker whose node responds, while another broker recovers. */
  sessionDuringRecovery: (sessionMs: number) => 3 * sessionMs,
  /** A sync that takes this long shows a stalled disk. */
  sync: (sessionMs: number) => Math.max(2000, (sessionMs * 2) / 3),
  /** A leader is unreachable when the fetches of all its followers are this late. */
  fetch: (sessionMs: number) => Math.max(1500, sessionMs / 2),
  /** A follower that holds up a write for this long is slow. */
  slowFollower: (sessionMs: number) => Math.max(1000, sessionMs / 3),
  /** The least and the most time without a confirmed heartbeat before a broker is cut off. */
  minUnconfirmed: (sessionMs: number, heartbeatMs: number) => Math.max(1500, 3 * heartbeatMs, sessionMs / 2),
  maxUnconfirmed: (sessionMs: number) => 2 * sessionMs,
}

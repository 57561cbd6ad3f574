/**
 * A new leader waits this long for the claim of a worker, which may have died together with the last leader. It is real time,
 * also in a test.
 */
export const rosterWaitMs = 10_000

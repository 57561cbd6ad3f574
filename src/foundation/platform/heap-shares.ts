/**
 * The shares of a data thread's heap that state, requests and responses may take. Each has an account of its own.
 *
 * They add up to more than twice the heap. That usually works, because the estimates of requests are those of the worst API, and a
 * request holds its objects only briefly. Shares that add up to one would refuse state and requests that a node serves well.
 * `test/integration/broker/limits/heap-shares.long.test.ts` fills them on a heap of 256 MB:
 *
 *     full together                                               the node
 *     all accounts of requests and responses, with little state   goes on
 *     the state, and the large requests of clients                goes on
 *     the state, and the responses                                goes on
 *     the state, and a huge request                               can run out of heap
 *
 * A huge request is one of over half an account. It runs even if it exceeds the account: 249,000 partitions count as half of that
 * heap, and the state leaves 30 %. docs/reference/limits.md promises no more than this table.
 */
export const heapShares = {
  /** Accumulated state: see `heap-budget.ts`. Floods are refused from here on. */
  state: 0.7,
  /** Beyond `state`, for small additions by other clients. */
  stateReserve: 0.08,
  /** Stored state can't be refused. A load fails beyond this share. */
  storedState: 0.82,
  /** Each of the four accounts of large requests: large and huge ones, of clients and of brokers. See `request-limits.ts`. */
  largeRequests: 1 / 4,
  /** The strings of one request. They also count in its account. */
  requestText: 1 / 8,
  /** All responses that are built in several turns, such as those of OffsetFetch. See `response-heap.ts`. */
  responses: 1 / 2,
} as const

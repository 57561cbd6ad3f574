/**
 * http: a node's HTTP listener and its web console. It reads the node only through `NodeView`.
 *
 *   http-listener.ts    `openConsole`: the socket and the table of routes
 *   guard.ts            the password, requests from other sites, and when the console is off
 *   sessions.ts         the browsers that have signed in; session-routes.ts has the calls that sign in and out
 *   route.ts            `Route`: a request in, a reply out
 *   health.ts           /livez, /readyz, /readyz?rolling; `broker/node/monitoring/health.ts` decides the responses
 *   metrics/            /metrics; loaded with the first scrape
 *   console/            the page's files and /api/; loaded with the first visitor
 *   console/api/        one function for each call of the page; `calls.ts` lists them
 *   console/page/       the Preact application, which runs in the browser; `screens.ts` lists its screens
 *
 * The console asks brokers through `client/engine/`, as the command line does, so every broker shows the whole cluster. The status
 * and the list of topics come from this node's metadata, so they also work during an outage.
 *
 * Invariants:
 * - The listener opens before the node reads its logs and closes last, so a supervisor can always ask.
 * - It runs on the broker's event loop. A broker that hangs therefore fails /livez.
 * - Health routes never need a password. Every other route passes the guard, which lets only the page's files and the
 *   sign-in through without it.
 * - Schemas and ACLs are changed with the rights of a Kafka user (`console/api/visitor.ts`), all else with the node's.
 * - Every call is limited in time, and only a few run at once. Nothing runs while no page asks.
 */
export { type HttpListener, openConsole } from './http-listener.ts'

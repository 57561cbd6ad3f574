/**
 * registry: the schema registry, with the REST API of Confluent's. Every broker serves it from its own copy of the
 * topic `_schemas`. There is no leader and no forwarding: a change is decided on the copy up to offset N, and appended
 * on the condition that the log ends at N. If another broker was faster, the change is decided again.
 *
 *   open.ts           the ports; everything below loads with the first client, or once the topic exists
 *   service.ts        puts the parts together, and validates produced records
 *   server.ts         HTTP over the platform's sockets, and the limits of requests
 *   logins.ts         who a client is; `access.ts` says what it may do
 *   routes.ts         the table of paths; `call.ts` is what a handler gets
 *   reads.ts, registration.ts, deletes.ts, settings.ts    the handlers
 *   audited-change.ts  the log line of each change
 *   schema-work.ts    parsing and comparing, by the engine of `schemas/`
 *   store.ts          reading and writing the topic; `store-topic.ts` creates it and checks its leader
 *
 * Invariants:
 * - An id names one schema for ever, because clients cache ids.
 * - A change is acknowledged once it is committed and applied here.
 * - "Not found" and "latest" are answered only after catching up with the topic's leader. Known ids need no leader.
 */
export { openSchemaRegistry } from './open.ts'

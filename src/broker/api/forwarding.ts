import type { ConnectionFacts, RequestResult } from '../../foundation/network/index.ts'
import { apis, ownApis } from '../../foundation/protocol/index.ts'
import type { Session } from './session.ts'

/** The APIs whose handlers need only `DataServices`. A data thread forwards all others to the first thread. */
export const dataApiKeys: ReadonlySet<number> = new Set([
  apis.Produce.key,
  apis.Fetch.key,
  apis.ApiVersions.key,
  ownApis.Replicate.key,
])

/** The state of a connection that a forwarded request depends on. */
export type ForwardedClient = Pick<Session, 'principal' | 'isLibrdkafka' | 'handshake'> & {
  /** At the time of the request. Threads have no common clock. Undefined if the connection has no login. */
  readonly loginLeftMs?: number | undefined
}

/** Has one connection's requests answered on the thread of the coordinators. */
export type Forward = (frame: Buffer, client: ForwardedClient) => RequestResult | Promise<RequestResult>

export type Forwarding = (connection: ConnectionFacts) => Forward

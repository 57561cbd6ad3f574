import { anonymous, type Principal } from '../../control-plane/security/index.ts'
import type { TopicPartition } from '../../foundation/base/index.ts'
import type { ConnectionFacts } from '../../foundation/network/index.ts'
import { FrameCheck } from '../../foundation/protocol/index.ts'
import type { Handshake } from './access/audience.ts'
import { RequestMeter } from './quotas/request-meter.ts'

/** The state of one client connection that outlasts a request. */
export class Session {
  readonly connection: ConnectionFacts
  readonly frames = new FrameCheck()
  readonly requestMeter = new RequestMeter()
  /** Set from the client certificate or the login, before any request reaches a handler. */
  principal: Principal = anonymous
  /**
   * Returns the time until the login ends, which is 0 once it has ended. A request that has waited must hand out no record
   * after that. Undefined if the connection has no login.
   */
  loginLeftMs: (() => number) | undefined
  /** Monotonic time. Until then, responses report a throttle time and mute the connection. */
  throttledUntilMs = Number.NEGATIVE_INFINITY
  /** Monotonic time of the last response to a fetch. */
  fetchRespondedMs: number | undefined
  /** See `FetchRequest.turnaroundMs` in `replication`. */
  fetchTurnaroundMs: number | undefined
  /** The first partition that the last full fetch postponed. The next one begins to read there. */
  postponedPartition: TopicPartition | undefined
  /** Set while a large request waits to begin. Requests that may overlap it wait for this, so that they keep their order. */
  largeRequestBegun: Promise<void> | undefined
  handshake: Handshake = 'unknown'
  /** True if ApiVersions named librdkafka, or a client built on it. */
  isLibrdkafka = false
  /** True if ApiVersions named Kafka's Java client. */
  isJava = false
  /** True if ApiVersions named franz-go. */
  isFranzGo = false
  /** True if ApiVersions named a broker as the client. */
  isCurrentBroker = false
  /** Its signal replaces the connection's in a long poll. Undefined for a client that is not steered. */
  steering: { readonly waitSignal: AbortSignal; readonly isCutOff: boolean } | undefined

  constructor(connection: ConnectionFacts) {
    this.connection = connection
  }
}

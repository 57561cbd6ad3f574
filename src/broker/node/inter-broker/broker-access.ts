import type { ClientSecurity, LoopScheduler } from '../../../foundation/network/index.ts'
import type { Socket } from '../../../foundation/platform/index.ts'

/** How a Kafka client in a broker's process reaches the cluster. */
export interface BrokerAccess {
  /** This broker's address in the metadata of the inter-broker listener. */
  readonly address: { readonly host: string; readonly port: number }
  /**
   * Connects to this broker in memory, without a login and with every permission. The network would not do: a lone broker
   * has no credentials of its own, and a container's advertised address often works only from outside.
   */
  connect(): Socket
  /** For the other brokers. */
  readonly security: ClientSecurity
  /** Work for the HTTP ports takes turns with the broker's clients. */
  readonly scheduler: LoopScheduler
}

import type { ParsedConfig } from '../../../foundation/config/index.ts'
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

/** Whether any Kafka client needs TLS, a login or a permission. The clients of a controller-only node are other nodes. */
export function restrictsClients({ roles, listeners, controllerListeners, values }: ParsedConfig): boolean {
  const served = roles.broker ? listeners : controllerListeners
  return served.some(({ securityProtocol }) => securityProtocol !== 'PLAINTEXT') || values.authorizerClassName !== ''
}

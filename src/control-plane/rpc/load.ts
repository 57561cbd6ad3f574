import { ConfigError } from '../../foundation/config/index.ts'
import { loadTlsIdentity, type TlsConfig, TlsError, type TlsIdentity } from '../../foundation/platform/index.ts'
import type { NodeMessages } from './messages.ts'
import type { PeerGuard } from './peer-guard.ts'
import type { RpcNetwork } from './ports.ts'

/** gRPC, without TLS unless it is given. */
export async function loadGrpcNetwork(tls?: () => TlsIdentity, guard?: PeerGuard): Promise<RpcNetwork> {
  const { createGrpcNetwork } = await import('./grpc-network.ts')
  return createGrpcNetwork(tls, guard)
}

/** Reads and checks keys and certificates. Throws `ConfigError`. */
export async function loadTls(
  config: TlsConfig,
  surroundings: Parameters<typeof loadTlsIdentity>[1],
): Promise<TlsIdentity> {
  try {
    return await loadTlsIdentity(config, surroundings)
  } catch (error) {
    if (!(error instanceof TlsError)) throw error
    const { key, message, cause } = error
    throw new ConfigError([{ key, message }], cause === undefined ? undefined : { cause })
  }
}

/** The codecs of `proto/node.proto`. */
export async function loadNodeMessages(): Promise<NodeMessages> {
  return (await import('./message-codecs.ts')).nodeMessages
}

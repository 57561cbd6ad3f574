import { isEveryAddress } from '../../foundation/base/index.ts'
import { ConfigError, type ParsedConfig, parseConfig } from '../../foundation/config/index.ts'
import type { Network } from '../../foundation/platform/index.ts'
import { configInputOf } from '../local-files/settings-files.ts'

interface ContainerTarget {
  readonly bootstrapServers: string
  readonly network: Network
}

/**
 * The default target of a command in a node's container, from the container's variables. A listener for the host
 * advertises published ports, which lead nowhere from inside. Undefined if the variables describe no broker.
 */
export function containerTarget(network: Network, config = configOfVariables()): ContainerTarget | undefined {
  if (config === undefined) return undefined
  const usual = config.listeners.find(({ port }) => port === 9092)
  const internal = config.listeners.find(({ name }) => name === config.interBrokerListenerName)
  // The user's client settings are made for the usual listener.
  const prefersInternal = !config.isAlone && internal?.securityProtocol === usual?.securityProtocol
  const listener = prefersInternal ? internal : (usual ?? internal)
  if (listener === undefined) return undefined
  const { advertisedHost, advertisedPort, port } = listener
  const host = isEveryAddress(listener.host) ? 'localhost' : listener.host
  const isPublished = advertisedHost === 'localhost' || advertisedHost === '127.0.0.1'
  const connect: Network['connect'] = (options) => {
    const isThisNode = isPublished && options.host === advertisedHost && options.port === advertisedPort
    return network.connect(isThisNode ? { ...options, port } : options)
  }
  return {
    bootstrapServers: `${host.includes(':') ? `[${host}]` : host}:${port}`,
    network: { connect, listen: (...input) => network.listen(...input) },
  }
}

/** The variables alone may be incomplete: a start script or a mounted file can add to them. */
function configOfVariables(): ParsedConfig | undefined {
  try {
    return parseConfig(configInputOf(undefined))
  } catch (error) {
    if (error instanceof ConfigError) return undefined
    throw error
  }
}

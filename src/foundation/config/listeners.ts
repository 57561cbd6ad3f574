import { isEveryAddress } from '../base/index.ts'
import { type ConfigProblem, shortened } from './config-error.ts'

/** A socket that this node listens on, and what it tells others to connect to. */
export interface ListenerConfig {
  /** In capitals: `PLAINTEXT`, `CONTROLLER`, `INTERNAL`. */
  readonly name: string
  /** '::' when the setting names none: every address. */
  readonly host: string
  /** 0 picks a free one. */
  readonly port: number
  readonly securityProtocol: 'PLAINTEXT' | 'SSL' | 'SASL_PLAINTEXT' | 'SASL_SSL'
  /** Null: whatever address the client dialled (a listener on every address that advertises nothing else). */
  readonly advertisedHost: string | null
  /** Null: the port that is listened on, once it is known. */
  readonly advertisedPort: number | null
}

/** A node's roles; at least one is true. */
export interface Roles {
  /** Keeps partitions and serves clients. */
  readonly broker: boolean
  /** May have a vote on the metadata, and lead it. */
  readonly controller: boolean
}

export interface ListenerSettings {
  readonly listeners: readonly string[]
  readonly advertisedListeners: readonly string[] | null
  readonly listenerSecurityProtocolMap: string
  readonly controllerListenerNames: readonly string[]
  readonly interBrokerListenerName: string | null
  readonly securityInterBrokerProtocol: string
  /** Advertised where `advertisedListeners` names no host; without it, the address that the client dialled. */
  readonly hostName?: string | undefined
}

export interface Listeners {
  /** Those that clients connect to, in the order of the setting; at least one, and none on a node that is no broker. */
  readonly client: readonly ListenerConfig[]
  /** Those of the metadata quorum; empty when controller.listener.names is, and on a node that is no controller. */
  readonly controller: readonly ListenerConfig[]
  /** One of `client`; '' without any. */
  readonly interBrokerName: string
  /** How this node and controllers talk: its own listener for them, else the first of controller.listener.names. */
  readonly controllerSecurity: { readonly name: string; readonly protocol: string } | undefined
}

const securityProtocols: ReadonlySet<string> = new Set(['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL'])

/** The listeners that the settings mean; every contradiction in them goes to `problems`. */
export function resolveListeners(settings: ListenerSettings, roles: Roles, problems: ConfigProblem[]): Listeners {
  const report = (key: string, message: string) => problems.push({ key, message })
  const controllerNames = new Set(settings.controllerListenerNames.map(normalized))
  const protocols = parseSecurityMap(settings.listenerSecurityProtocolMap, controllerNames, report)
  const endpoints = parseEndpoints('listeners', settings.listeners, report)
  const advertised = parseEndpoints('advertised.listeners', settings.advertisedListeners ?? [], report)
  refuseSharedPorts(endpoints, report)

  const listeners: ListenerConfig[] = []
  for (const endpoint of endpoints.values()) {
    const protocol = protocols.get(endpoint.name)
    if (protocol === undefined) {
      const known = [...protocols.keys()].join(', ')
      report(
        'listeners',
        `listeners=${endpoint.text}: listener.security.protocol.map has no protocol for ${endpoint.name}, only for ${known}`,
      )
    }
    const securityProtocol = (protocol ?? 'PLAINTEXT') as ListenerConfig['securityProtocol']
    listeners.push(withAdvertised(endpoint, advertised.get(endpoint.name), securityProtocol, settings.hostName))
  }

  for (const endpoint of advertised.values()) {
    if (!endpoints.has(endpoint.name)) {
      report(
        'advertised.listeners',
        `advertised.listeners=${endpoint.text}: there is no listener named ${endpoint.name} in listeners`,
      )
    }
    if (endpoint.hasHost && isEveryAddress(endpoint.host)) {
      report(
        'advertised.listeners',
        `advertised.listeners=${endpoint.text}: clients cannot connect to a wildcard address; use a host name or IP address`,
      )
    }
  }
  for (const name of controllerNames) {
    if (!endpoints.has(name) && roles.controller) {
      report(
        'controller.listener.names',
        `controller.listener.names=${shortened(name)}: there is no listener with this name in listeners`,
      )
    }
  }

  const client = listeners.filter((listener) => !controllerNames.has(listener.name))
  const controller = listeners.filter((listener) => controllerNames.has(listener.name))
  if (problems.length === 0) refuseOthersListeners({ client, controller }, settings, roles, report)
  const controllerName = controller[0]?.name ?? [...controllerNames][0]
  const controllerProtocol = protocols.get(controllerName ?? '')
  return {
    client,
    controller,
    interBrokerName: roles.broker ? interBrokerNameOf(client, settings, report) : '',
    controllerSecurity:
      controllerName === undefined ? undefined : { name: controllerName, protocol: controllerProtocol ?? 'PLAINTEXT' },
  }
}

/** The protocol of every listener name that the settings know, also of those that only other nodes have. */
export function securityProtocolsByName(
  settings: Pick<ListenerSettings, 'listenerSecurityProtocolMap' | 'controllerListenerNames'>,
): ReadonlyMap<string, string> {
  const controllerNames = new Set(settings.controllerListenerNames.map(normalized))
  return parseSecurityMap(settings.listenerSecurityProtocolMap, controllerNames, () => undefined)
}

/** Picks the listener that brokers use among themselves. Undefined if the settings ask for one that is missing. */
export function interBrokerListenerOf<Listener extends Pick<ListenerConfig, 'name' | 'securityProtocol'>>(
  listeners: readonly Listener[],
  settings: Pick<ListenerSettings, 'interBrokerListenerName' | 'securityInterBrokerProtocol'>,
): Listener | undefined {
  const { interBrokerListenerName: wanted, securityInterBrokerProtocol: protocol } = settings
  if (wanted !== null) return listeners.find(({ name }) => name === normalized(wanted))
  const fitting = listeners.filter(({ securityProtocol }) => securityProtocol === protocol)
  // PLAINTEXT is the default, so a node with only secured listeners needs neither setting.
  if (protocol === 'PLAINTEXT') return fitting[0] ?? listeners[0]
  return fitting.find(({ name }) => name === protocol) ?? fitting[0]
}

function interBrokerNameOf(client: readonly ListenerConfig[], settings: ListenerSettings, report: Report): string {
  const { interBrokerListenerName: wanted, securityInterBrokerProtocol: protocol } = settings
  const listener = interBrokerListenerOf(client, settings)
  if (listener === undefined && wanted !== null) {
    const key = 'inter.broker.listener.name'
    const names = client.map(({ name }) => name).join(', ')
    report(key, `${key}=${shortened(normalized(wanted))}: the client listeners are ${names}`)
  } else if (protocol !== 'PLAINTEXT' && listener?.securityProtocol !== protocol) {
    const key = 'security.inter.broker.protocol'
    const why =
      listener === undefined
        ? 'no client listener has this protocol'
        : `inter.broker.listener.name=${listener.name} has ${listener.securityProtocol}; set only one of the two`
    report(key, `${key}=${protocol}: ${why}`)
  }
  return listener?.name ?? ''
}

/** As in Kafka, a node may have listeners only for its own roles. */
function refuseOthersListeners(
  { client, controller }: Pick<Listeners, 'client' | 'controller'>,
  settings: ListenerSettings,
  roles: Roles,
  report: Report,
): void {
  const text = shortened(settings.listeners.join(','))
  const [foreign] = roles.broker ? (roles.controller ? [] : controller) : client
  if (foreign !== undefined && roles.broker) {
    const message = `listeners=${text}: ${foreign.name} is in controller.listener.names, but a node with process.roles=broker may have only client listeners`
    report('listeners', message)
  } else if (foreign !== undefined) {
    const message = `listeners=${text}: ${foreign.name} is not in controller.listener.names, but a node with process.roles=controller may have only controller listeners`
    report('listeners', message)
  } else if (roles.broker && client.length === 0) {
    report(
      'listeners',
      `listeners=${text}: expected at least one client listener, which is not in controller.listener.names`,
    )
  }
}

interface Endpoint {
  readonly text: string
  readonly name: string
  readonly host: string
  readonly hasHost: boolean
  readonly port: number
}

type Report = (key: string, message: string) => void

function parseEndpoints(key: string, texts: readonly string[], report: Report): Map<string, Endpoint> {
  const endpoints = new Map<string, Endpoint>()
  for (const text of texts) {
    const endpoint = parseEndpoint(text)
    if (endpoint === undefined) {
      report(
        key,
        `${key}=${shortened(text)}: expected NAME://host:port with a port from 0 to 65535, such as PLAINTEXT://localhost:9092`,
      )
    } else if (endpoints.has(endpoint.name)) {
      report(key, `${key}=${text}: the name ${endpoint.name} is used twice`)
    } else {
      endpoints.set(endpoint.name, endpoint)
    }
  }
  return endpoints
}

function parseEndpoint(text: string): Endpoint | undefined {
  const match = /^([A-Za-z0-9_.-]{1,255}):\/\/(?:\[([0-9A-Fa-f:.%]{2,60})\]|([0-9A-Za-z._-]{0,255})):(\d{1,5})$/.exec(
    text,
  )
  if (match === null) return undefined
  const port = Number(match[4])
  const host = match[2] ?? match[3]
  if (port > 65_535) return undefined
  return { text: shortened(text), name: normalized(match[1]!), host: host || '::', hasHost: host !== '', port }
}

/** Kafka compares listener names without regard to case and shows them in capitals. */
function normalized(name: string): string {
  return name.trim().toUpperCase()
}

function parseSecurityMap(text: string, controllerNames: ReadonlySet<string>, report: Report): Map<string, string> {
  const key = 'listener.security.protocol.map'
  const protocols = new Map<string, string>()
  for (const pair of text.split(',')) {
    if (pair.trim() === '') continue
    const match = /^\s*([A-Za-z0-9_.-]{1,255})\s*:\s*([A-Za-z_]{1,30})\s*$/.exec(pair)
    const name = match === null ? '' : normalized(match[1]!)
    const protocol = match?.[2]?.toUpperCase() ?? ''
    if (!securityProtocols.has(protocol)) {
      const allowed = [...securityProtocols].join(', ')
      report(key, `${key}=${shortened(pair.trim())}: expected NAME:PROTOCOL with a protocol of ${allowed}`)
    } else if (protocols.has(name)) {
      report(key, `${key}=${pair.trim()}: the name ${name} is used twice`)
    } else {
      protocols.set(name, protocol)
    }
  }
  for (const name of controllerNames) if (!protocols.has(name)) protocols.set(name, 'PLAINTEXT')
  return protocols
}

/** Two listeners may share a port only when each is on an address of its own. */
function refuseSharedPorts(endpoints: ReadonlyMap<string, Endpoint>, report: Report): void {
  const list = [...endpoints.values()]
  for (const [index, endpoint] of list.entries()) {
    const other = list.slice(0, index).find((before) => before.port !== 0 && sharePort(before, endpoint))
    if (other === undefined) continue
    report('listeners', `listeners=${endpoint.text}: ${other.text} already uses that port`)
  }
}

function sharePort(left: Endpoint, right: Endpoint): boolean {
  if (left.port !== right.port) return false
  return left.host === right.host || isEveryAddress(left.host) || isEveryAddress(right.host)
}

function withAdvertised(
  endpoint: Endpoint,
  advertised: Endpoint | undefined,
  securityProtocol: ListenerConfig['securityProtocol'],
  hostName: string | undefined,
): ListenerConfig {
  const machine = advertised === undefined ? null : (hostName ?? null)
  const ownHost = isEveryAddress(endpoint.host) ? machine : endpoint.host
  const ownPort = endpoint.port === 0 ? null : endpoint.port
  return Object.freeze({
    name: endpoint.name,
    host: endpoint.host,
    port: endpoint.port,
    securityProtocol,
    advertisedHost: advertised?.hasHost ? advertised.host : ownHost,
    // An advertised port of 0 means the bound port.
    advertisedPort: advertised === undefined || advertised.port === 0 ? ownPort : advertised.port,
  })
}

import { type BrokerImage, noLeader } from '../../../control-plane/metadata/index.ts'
import { type BrokerId, isEveryAddress } from '../../../foundation/base/index.ts'
import type { DataContext, RequestContext } from '../api.ts'

export interface NodeEndpoint {
  readonly nodeId: BrokerId
  readonly host: string
  readonly port: number
  readonly rack: string | null
}

/**
 * A broker's endpoint on the listener that received the request; undefined if it has none. If the broker listens on every
 * address and advertises none, this is the address that the client dialled.
 */
export function endpointOf(broker: BrokerImage, context: DataContext): NodeEndpoint | undefined {
  const endpoint = broker.endpoints.find(({ name }) => name === context.connection.listenerName)
  if (endpoint === undefined) return undefined
  const isHere = broker.brokerId === context.services.brokerId
  const host = isHere && isEveryAddress(endpoint.host) ? context.connection.localAddress : endpoint.host
  return { nodeId: broker.brokerId, host, port: endpoint.port, rack: broker.rack }
}

/** Brokers that clients may talk to, by id: registered, not fenced, and on the client's listener. */
export function liveEndpoints(context: DataContext): NodeEndpoint[] {
  const endpoints: NodeEndpoint[] = []
  for (const broker of context.services.coordination.image.cluster.brokers()) {
    const endpoint = broker.fenced ? undefined : endpointOf(broker, context)
    if (endpoint !== undefined) endpoints.push(endpoint)
  }
  return endpoints
}

/** The broker for admin requests. Any live broker works, but a reachable active controller saves a hop. */
export function controllerIdOf(endpoints: readonly NodeEndpoint[], context: RequestContext): BrokerId {
  const { controllerId } = context.services.coordination.state
  const controller = endpoints.find(({ nodeId }) => nodeId === controllerId) ?? endpoints[0]
  return controller?.nodeId ?? noLeader
}

/** Collects the current leaders for a response that redirects a client (KIP-951). */
export class LeaderHints {
  readonly #context: DataContext
  /** Undefined in the usual response, which redirects nobody. */
  #endpoints: Map<BrokerId, NodeEndpoint> | undefined

  constructor(context: DataContext) {
    this.#context = context
  }

  /** The partition's leader as this broker knows it; undefined when it knows none. */
  leaderOf(topic: string, partition: number): { leaderId: BrokerId; leaderEpoch: number } | undefined {
    const { topics, cluster } = this.#context.services.coordination.image
    const found = topics.byName(topic)?.partitions[partition]
    if (found === undefined) return undefined
    const broker = cluster.broker(found.leader)
    const endpoint = broker === undefined ? undefined : endpointOf(broker, this.#context)
    if (endpoint !== undefined) this.#endpoints = (this.#endpoints ?? new Map()).set(found.leader, endpoint)
    return { leaderId: found.leader, leaderEpoch: found.leaderEpoch }
  }

  /** The distinct endpoints of the leaders that were looked up. */
  get nodeEndpoints(): readonly NodeEndpoint[] {
    return this.#endpoints === undefined ? [] : [...this.#endpoints.values()]
  }
}

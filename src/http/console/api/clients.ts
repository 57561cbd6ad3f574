import { type ClusterLoad, describeLoad } from '../../../client/engine/index.ts'
import { totalShareOf } from '../../../foundation/base/index.ts'
import { consoleClientId } from '../../../foundation/telemetry/index.ts'
import type { CallContext } from './call.ts'
import type { Input } from './input.ts'

type NodeClient = ClusterLoad['clients'][number]

interface ClientRow extends Omit<NodeClient, 'nodeId'> {
  readonly nodeIds: readonly number[]
  /** It stands for the brokers' own connections. Any client may choose such an id, so they are added up and never hidden. */
  readonly isOwn: boolean
}

const summed = [
  'connections',
  'requestsPerSecond',
  'bytesInPerSecond',
  'bytesOutPerSecond',
  'loopShare',
  'workerShare',
] as const

/** Each client with its sum over all nodes, the costliest first. `byNode` gives a row for each node that it uses. */
export async function clients(
  input: Input,
  { withClient }: CallContext,
): Promise<Omit<ClusterLoad, 'clients'> & { readonly clients: readonly ClientRow[] }> {
  const load = await withClient(describeLoad)
  const isByNode = input.flag('byNode')
  const keyOf = (client: NodeClient) =>
    isByNode ? client : isOwn(client) || JSON.stringify([client.user, client.clientId])
  const rows = Array.from(Map.groupBy(load.clients, keyOf), ([key, parts]): ClientRow => {
    const { nodeId: _nodeId, ...costliest } = parts[0]!
    const sums = summed.map((name) => [name, parts.reduce((sum, part) => sum + part[name], 0)] as const)
    const nodeIds = [...new Set(parts.map(({ nodeId }) => nodeId))].sort((left, right) => left - right)
    return { ...costliest, ...Object.fromEntries(sums), nodeIds, isOwn: key === true }
  })
  rows.sort((left, right) => Number(left.isOwn) - Number(right.isOwn) || totalShareOf(right) - totalShareOf(left))
  return { ...load, clients: rows }
}

/** An id alone is no proof, because an application may be called `broker-7`. A link between brokers also names its software. */
function isOwn({ user, clientId, software }: NodeClient): boolean {
  if (/^rookery-(?:broker|follower) /.test(software)) return clientId.startsWith('broker-')
  const isOfNode = clientId.split(':')[0] === consoleClientId || /^broker-\d+-registry$/.test(clientId)
  return user === '(http)' || (isOfNode && software.startsWith('rookery-client '))
}

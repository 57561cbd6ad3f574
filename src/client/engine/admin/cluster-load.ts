import {
  type BrokerLoad,
  type ClientLoad,
  counted,
  type LoopLoad,
  loopStateOf,
} from '../../../foundation/base/index.ts'
import { apis } from '../../../foundation/protocol/index.ts'
import type { Cluster } from '../cluster.ts'
import { connectionErrorText, expectNoError } from '../errors.ts'
import { isConnectionError } from '../retry-state.ts'

export interface ClusterLoad {
  readonly loops: readonly (LoopLoad & { readonly nodeId: number; readonly state: ReturnType<typeof loopStateOf> })[]
  /** The costliest first. A client has one entry for each broker that it uses. */
  readonly clients: readonly (ClientLoad & { readonly nodeId: number })[]
  readonly omittedClientCount: number
  /** A sentence for each broker whose figures are missing. */
  readonly problems: readonly string[]
}

/** An overloaded broker is slow to respond, but a dead one must not hold up the report for long. */
const maxWaitMs = 5000

/** Asks every live broker who uses its event loops. Throws `RequestRefusedError` without Describe on the cluster. */
export async function describeLoad(cluster: Cluster): Promise<ClusterLoad> {
  const { brokers } = await (await cluster.any()).call(apis.Metadata, { topics: [], allowAutoTopicCreation: false })
  const problems: string[] = []
  const ask = async (brief: Cluster, { nodeId, host, port }: (typeof brokers)[number]) => {
    try {
      const load = await loadAt(brief, { host, port })
      if (load === undefined) problems.push(`Node ${nodeId} does not report its clients: only Rookery does`)
      else if (load.lateThreadCount > 0)
        problems.push(`Node ${nodeId}: ${counted(load.lateThreadCount, 'data thread')} did not respond`)
      return load === undefined ? [] : [{ nodeId, ...load }]
    } catch (error) {
      if (!isConnectionError(error)) throw error
      problems.push(`Node ${nodeId} did not respond: ${connectionErrorText(error)}`)
      return []
    }
  }
  const responses = await cluster.withTimeout(Math.min(cluster.timeoutMs, maxWaitMs), (brief) =>
    Promise.all(brokers.map((broker) => ask(brief, broker))),
  )
  const nodes = responses.flat().sort((left, right) => left.nodeId - right.nodeId)
  return {
    loops: nodes.flatMap(({ nodeId, loops }) => loops.map((loop) => ({ nodeId, ...loop, state: loopStateOf(loop) }))),
    clients: nodes
      .flatMap(({ nodeId, clients }) => clients.map((client) => ({ nodeId, ...client })))
      .sort((left, right) => right.loopShare - left.loopShare),
    omittedClientCount: nodes.reduce((sum, { omittedClientCount }) => sum + omittedClientCount, 0),
    problems: problems.sort(),
  }
}

async function loadAt(cluster: Cluster, address: { host: string; port: number }): Promise<BrokerLoad | undefined> {
  const connection = await cluster.at(address)
  if (!connection.serves(apis.DescribeCluster)) return undefined
  const request = { includeClusterAuthorizedOperations: false, describesLoad: true }
  const { errorCode, load } = await connection.call(apis.DescribeCluster, request)
  expectNoError('Clients', errorCode)
  return load.loops.length === 0 ? undefined : load
}

/** Asks the other nodes of a stopped node's cluster what state they are in. */

import {
  describeNode,
  openPeerServices,
  parseEndpoint,
  startingText,
} from '../../../control-plane/coordination/index.ts'
import type { NodeDescription, RpcTarget } from '../../../control-plane/rpc/index.ts'
import { addressText, isEveryAddress, messageOf, metadataTopic } from '../../../foundation/base/index.ts'
import { interBrokerListenerOf, isOwnListener } from '../../../foundation/config/index.ts'
import { KafkaClient } from '../../../foundation/network/index.ts'
import { pause } from '../../../foundation/platform/index.ts'
import { apis, ErrorCode } from '../../../foundation/protocol/index.ts'
import { Metrics } from '../../../foundation/telemetry/index.ts'
import { interBrokerSecurity, ListenerCertificates } from '../listeners/listener-certificates.ts'
import type { RescueEnvironment, StoppedNode } from './stopped-node.ts'

export interface NodeSummary {
  /** The controllers of this cluster that run and have had metadata. Empty replacements are left out. */
  readonly controllers: readonly NodeDescription[]
  /** The quorum leaders that have responded, by themselves or through a broker. */
  readonly leaders: readonly { readonly nodeId: number; readonly term: number }[]
  /** The address of a controller that runs, but cannot tell yet whether it has data. */
  readonly startingAt: string | undefined
  /** Addresses of controllers and voters that accept connections, but gave no description. Their nodes may have their data. */
  readonly undescribed: readonly { readonly address: string; readonly reason: string }[]
  /** The controller addresses that gave no description. */
  readonly unreached: readonly { readonly address: string; readonly reason: string }[]
}

const timeoutMs = 5000
const connectTimeoutMs = 2000
const retryMs = 250

export async function summarizeNodes(environment: RescueEnvironment, node: StoppedNode): Promise<NodeSummary> {
  const [responses, leaders] = await Promise.all([askControllers(environment, node), askBrokers(environment, node)])
  const described = responses
    .flatMap(({ description }) => description ?? [])
    .filter(({ clusterId, term }) => clusterId === node.clusterId && term > 0)
  // A node may have several addresses.
  const controllers = [...new Map(described.map((each) => [each.nodeId, each])).values()]
  const failed = responses.flatMap(({ target, problem }) => (problem === undefined ? [] : { target, reason: problem }))
  const voterIds: number[] = node.newest.voters.map(({ id }) => id)
  const isSilentVoter = (id: number) =>
    voterIds.includes(id) && !responses.some(({ description }) => description?.nodeId === id)
  const ofBrokers = brokerEndpoints(environment, node, isSilentVoter).map((target) => ({
    target,
    reason: 'its controller listener does not respond',
  }))
  return {
    undescribed: await thoseListening(environment, [...failed, ...ofBrokers]),
    controllers,
    leaders: [...controllers.filter(({ nodeId, leaderId }) => leaderId === nodeId), ...leaders],
    startingAt: responses.find(({ isStarting }) => isStarting)?.address,
    unreached: responses.flatMap(({ address, problem }) => (problem === undefined ? [] : { address, reason: problem })),
  }
}

/** A failed handshake or login has many forms, down to a closed connection. Plain TCP tells them all from a dead node. */
async function thoseListening(
  { platform }: RescueEnvironment,
  failed: readonly { readonly target: RpcTarget; readonly reason: string }[],
): Promise<NodeSummary['undescribed']> {
  const attempts = failed.map(async ({ target: { host, port }, reason }) => {
    const socket = await platform.network.connect({ host, port, timeoutMs: connectTimeoutMs }).catch(() => undefined)
    socket?.destroy()
    return socket === undefined ? [] : [{ address: addressText({ host, port }), reason }]
  })
  return (await Promise.all(attempts)).flat()
}

async function askControllers(environment: RescueEnvironment, { newest }: StoppedNode) {
  const { config, platform } = environment
  const isOther = (id: number) => id !== config.nodeId
  const targets: RpcTarget[] = [
    ...newest.voters.flatMap(({ id, endpoint = '' }) => (isOther(id) ? (parseEndpoint(endpoint) ?? []) : [])),
    ...[...newest.image.cluster.controllers()].flatMap(({ controllerId, endpoints }) =>
      isOther(controllerId) ? endpoints.slice(0, 1) : [],
    ),
    ...config.quorumVoters.filter(({ nodeId }) => isOther(nodeId)),
    ...config.quorumBootstrapServers,
  ].filter((target) => !isEveryAddress(target.host) && !isOwnListener(config, target))
  const { services, stop } = await openPeerServices({
    ...environment,
    metrics: new Metrics(),
    image: () => undefined,
  })
  const deadlineMs = platform.clock.monotonic() + timeoutMs
  const ask = async ([address, target]: [string, RpcTarget]) => {
    for (;;) {
      const response = await describeNode(services, target, config.nodeId, { ms: timeoutMs, grow() {} })
      const isStarting = response.problem?.includes(startingText) === true
      if (!isStarting || platform.clock.monotonic() >= deadlineMs) return { address, target, isStarting, ...response }
      await pause(platform.timers, retryMs)
    }
  }
  return await Promise.all([...new Map(targets.map((each) => [addressText(each), each]))].map(ask)).finally(stop)
}

/** Brokers know of a quorum whose voters have all changed or moved since this node last ran. */
async function askBrokers(environment: RescueEnvironment, node: StoppedNode): Promise<NodeSummary['leaders']> {
  const { config, platform, logger } = environment
  const certificates = new ListenerCertificates(config, platform, logger)
  const ask = async ({ host, port }: RpcTarget): Promise<NodeSummary['leaders']> => {
    const security = interBrokerSecurity(config, certificates)
    let client: KafkaClient | undefined
    try {
      client = await KafkaClient.connect({ platform, host, port, clientId: 'rookery-rescue', timeoutMs, security })
      const cluster = await client.request(apis.DescribeCluster, 0, {
        includeClusterAuthorizedOperations: false,
        includeFencedBrokers: false,
      })
      if (cluster.clusterId !== node.clusterId) return []
      const topics = [{ topicName: metadataTopic, partitions: [{ partitionIndex: 0 }] }]
      const quorum = (await client.request(apis.DescribeQuorum, 0, { topics })).topics[0]?.partitions[0]
      return quorum?.errorCode === ErrorCode.NONE ? [{ nodeId: quorum.leaderId, term: quorum.leaderEpoch }] : []
    } catch (error) {
      logger.debug({ host, port, reason: messageOf(error) }, 'broker did not describe the quorum')
      return []
    } finally {
      client?.close()
    }
  }
  try {
    await certificates.start()
    return (await Promise.all(brokerEndpoints(environment, node, () => true).map(ask))).flat()
  } finally {
    certificates.stop()
  }
}

function brokerEndpoints(
  { config }: RescueEnvironment,
  { newest }: StoppedNode,
  isWanted: (id: number) => boolean,
): RpcTarget[] {
  return [...newest.image.cluster.brokers()]
    .filter(({ brokerId }) => brokerId !== config.nodeId && isWanted(brokerId))
    .flatMap(({ endpoints }) => interBrokerListenerOf(endpoints, config.values) ?? endpoints.slice(0, 1))
    .filter(({ host }) => !isEveryAddress(host))
}

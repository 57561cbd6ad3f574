/** The settings and the start of one node in a simulated cluster. */
import { type NodeOptions, type RunningNode, startNode } from '../../../../src/broker/node/index.ts'
import { loadDataThreads } from '../../../../src/broker/node/threads/threads-loading.ts'
import type { Platform } from '../../../../src/foundation/platform/index.ts'
import { serverPort, simulatedNode } from '../node/server.ts'
import type { SimulatedHost } from '../platform/index.ts'
import { controllerPort } from './world.ts'
import type { SimulatedZooKeeper } from './zookeeper.ts'

// A simulation cannot wait for an import.
await loadDataThreads()

export interface ClusterLayout {
  readonly brokerIds: readonly number[]
  /** The brokers by default. */
  readonly voterIds?: readonly number[]
  /** Names the voters with `controller.quorum.bootstrap.servers`, instead of `controller.quorum.voters`. */
  readonly isDynamic?: boolean
  /** Takes the place of the voters. */
  readonly zookeeper?: SimulatedZooKeeper | undefined
  readonly logDirectory?: string
  /** By default, node 1 runs on `n1`. */
  readonly hostOf?: (id: number) => string
}

export function memberSettings(id: number, layout: ClusterLayout): string[] {
  const { brokerIds, voterIds = brokerIds, zookeeper, hostOf = (each: number) => `n${each}` } = layout
  const common = [`node.id=${id}`, `log.dirs=${layout.logDirectory ?? '/data'}`]
  const brokerListener = `PLAINTEXT://${hostOf(id)}:${serverPort}`
  if (zookeeper !== undefined) return [...common, `listeners=${brokerListener}`, ...zookeeper.settings]
  const addressOf = (voterId: number) => `${hostOf(voterId)}:${controllerPort}`
  const listenerByRole = {
    ...(brokerIds.includes(id) && { broker: brokerListener }),
    ...(voterIds.includes(id) && { controller: `CONTROLLER://${addressOf(id)}` }),
  }
  return [
    ...common,
    `process.roles=${Object.keys(listenerByRole)}`,
    `listeners=${Object.values(listenerByRole)}`,
    'controller.listener.names=CONTROLLER',
    layout.isDynamic
      ? `controller.quorum.bootstrap.servers=${voterIds.map(addressOf)}`
      : `controller.quorum.voters=${voterIds.map((each) => `${each}@${addressOf(each)}`)}`,
  ]
}

/** Starts a node, and first its host if that is down. `optionsOf` may replace the platform. */
export function startMember(
  host: SimulatedHost,
  settings: readonly string[],
  optionsOf: (platform: Platform) => Partial<NodeOptions>,
): Promise<RunningNode> {
  const platform = host.isUp ? host.platform : host.restart()
  const options = optionsOf(platform)
  return startNode({ ...simulatedNode(options.platform ?? platform, settings), ...options })
}

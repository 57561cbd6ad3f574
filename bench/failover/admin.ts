import { eligibleLeaderReplicas } from '../../src/control-plane/metadata/index.ts'
import { apis, ErrorCode, errorName } from '../../src/foundation/protocol/index.ts'
import type { ClusterProcesses } from '../../test/support/processes/cluster-processes.ts'
import { ClusterClient, nodeIds } from '../rig/cluster-client.ts'
import { until } from '../rig/waiting.ts'
import type { System } from './plan.ts'

const timeoutMs = 30_000
const settleTimeoutMs = 120_000
const safeDowngrade = 2

/** A client of the three nodes. */
export class NodesClient extends ClusterClient {
  constructor({ ports }: ClusterProcesses, requestTimeoutMs = timeoutMs) {
    super(ports, requestTimeoutMs)
  }

  metadata(id: number, topics: readonly string[]) {
    return this.request(id, apis.Metadata, 8, {
      topics: topics.map((name) => ({ name })),
      allowAutoTopicCreation: false,
    })
  }
}

/** Replica lists in which `leaders` take turns in first place, and the other nodes in second place. */
export function layout(partitions: number, leaders: readonly number[]): number[][] {
  return Array.from({ length: partitions }, (_, partition) => {
    const leader = leaders[partition % leaders.length]!
    const others = nodeIds.filter((id) => id !== leader)
    return [leader, ...(Math.floor(partition / leaders.length) % 2 === 0 ? others : others.reverse())]
  })
}

/** Puts a cluster into the state in which a run begins. */
export class Admin extends NodesClient {
  readonly #system: System

  constructor(system: System, cluster: ClusterProcesses) {
    super(cluster)
    this.#system = system
  }

  /** Under KRaft, Metadata names a random broker as the controller. */
  override async controller(id: number): Promise<number> {
    if (this.#system.coordination === 'raft') return await super.controller(id)
    return (await this.metadata(id, [])).controllerId
  }

  /** Waits until all nodes know each other, agree on the controller and have the topics in sync. */
  async untilWhole(topics: readonly string[]): Promise<void> {
    const isWhole = async () => {
      const controllers = new Set<number>()
      for (const id of nodeIds) if ((await this.metadata(id, [])).brokers.length < nodeIds.length) return false
      for (const id of nodeIds) {
        controllers.add(await this.controller(id))
        for (const topic of topics) {
          const seen = await this.partitions(id, topic)
          if (seen.length === 0 || seen.some(({ isr }) => isr.length < nodeIds.length)) return false
        }
      }
      return controllers.size === 1 && !controllers.has(-1)
    }
    await until(isWhole, 'three brokers with all replicas in sync', settleTimeoutMs, 200)
  }

  /** Changes the order of the replicas where needed, and makes the first one the leader. No data moves. */
  async arrange(topic: string, replicas: readonly (readonly number[])[]): Promise<void> {
    const isArranged = async () => {
      const answers = await Promise.all(nodeIds.map((id) => this.metadata(id, [topic])))
      const seen = answers.flatMap(({ topics }) => topics[0]!.partitions)
      if (seen.some((each) => each.replicaNodes.join() !== replicas[each.partitionIndex]!.join())) {
        const partitions = replicas.map((ids, partitionIndex) => ({ partitionIndex, replicas: ids }))
        const body = { timeoutMs, topics: [{ name: topic, partitions }] }
        await this.request(await this.whichController(), apis.AlterPartitionReassignments, 0, body)
        return false
      }
      if (seen.every((each) => each.leaderId === each.replicaNodes[0])) return seen.length > 0
      await this.electPreferred(topic, replicas.length)
      return false
    }
    await until(isArranged, `the leaders of ${topic} to be in place`, settleTimeoutMs, 150)
  }

  /** Has the offsets topic created. */
  async untilCoordinated(): Promise<void> {
    const isFound = async () =>
      (await this.request(1, apis.FindCoordinator, 1, { key: 'any' })).errorCode === ErrorCode.NONE
    await until(isFound, 'a group coordinator', settleTimeoutMs, 200)
  }

  async newProducerId(): Promise<number> {
    let producerId = -1
    const isGiven = async () => {
      const answer = await this.request(1, apis.InitProducerId, 2, {
        transactionalId: null,
        transactionTimeoutMs: timeoutMs,
      })
      producerId = answer.producerId
      return answer.errorCode === ErrorCode.NONE
    }
    await until(isGiven, 'a producer id')
    return producerId
  }

  async disableEligibleLeaders(): Promise<void> {
    const featureUpdates = [{ feature: eligibleLeaderReplicas.feature, maxVersionLevel: 0, upgradeType: safeDowngrade }]
    const answer = await this.request(1, apis.UpdateFeatures, 1, { timeoutMs, featureUpdates })
    const refusal = [answer, ...answer.results].find(({ errorCode }) => errorCode !== ErrorCode.NONE)
    if (refusal !== undefined) throw new Error(`UpdateFeatures was answered with ${errorName(refusal.errorCode)}`)
  }
}

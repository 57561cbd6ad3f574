import { apis, type DescribeQuorumResponse, ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import { Client } from '../node/client.ts'
import type { Server } from '../node/server.ts'
import type { ClusterWorld } from './world.ts'
import { controllerPort, nodeIdOf } from './world.ts'

type Quorum = DescribeQuorumResponse['topics'][number]['partitions'][number]

const lookMs = 400
const uncleanElection = 1

/**
 * Whoever looks after the quorum. It is told which controllers are to vote, and makes it so: takes votes, also those of disks that
 * are gone, and gives them to the disk that a controller has now. Whatever fails is tried again, as people do.
 * It also ends the one wait for an operator that the faults can cause: see `ClusterWatch.leaderlessWithGaps`.
 */
export class Operator {
  readonly #world: ClusterWorld
  readonly #client: Client
  readonly #controllers: readonly Server[]
  readonly #voteless = new Set<Server>()
  readonly #quorumWatch: ClusterWorld['quorumWatch']
  /** The value of `#news` at the last look that found the voters as they should be. */
  #settledAt = -1
  /** Counts what it is told: a look that was under way meanwhile settles nothing. */
  #orders = 0
  /** Votes that were taken or given. */
  changes = 0

  constructor(world: ClusterWorld, controllers: readonly Server[]) {
    this.#world = world
    this.#client = new Client(world, 'operator')
    this.#controllers = controllers
    this.#quorumWatch = world.quorumWatch
  }

  /** A node that sets a damaged metadata log aside gets a new directory id by itself. */
  get #news(): number {
    return this.#orders + this.#quorumWatch.directoryCount
  }

  get #isSettled(): boolean {
    return this.#settledAt === this.#news
  }

  /** Everybody votes who should, `server` perhaps not. */
  isSettledBut(server: Server): boolean {
    return this.#isSettled && [...this.#voteless].every((each) => each === server)
  }

  looksAfter(server: Server): boolean {
    return this.#controllers.includes(server)
  }

  takeVote(controller: Server): void {
    this.#voteless.add(controller)
    this.onWiped()
  }

  giveVote(controller: Server): void {
    this.#voteless.delete(controller)
    this.onWiped()
  }

  /** Some controller has another disk. */
  onWiped(): void {
    this.#orders++
  }

  async run(): Promise<void> {
    const world = this.#world
    const hasLeaderless = () => world.watch.leaderlessWithGaps().length > 0
    while (!world.isDraining || !this.#isSettled || this.#voteless.size > 0 || hasLeaderless()) {
      if (hasLeaderless()) await this.#endWaits()
      if (this.#isSettled) await this.#client.sleep(lookMs)
      else {
        await this.#client.think(lookMs)
        await this.#look()
      }
    }
  }

  /**
   * Runs the runbook's unclean election, but only where the controller asks for it and names just the damaged node. The other
   * replicas have all acknowledged records, so the checkers excuse no loss.
   */
  async #endWaits(): Promise<void> {
    const { watch, story, simulation } = this.#world
    const response = await this.#client.request(apis.DescribeCluster, 2, {
      includeClusterAuthorizedOperations: false,
      includeFencedBrokers: false,
      listsWaitingPartitions: true,
    })
    for (const { topic, partition, reason, brokerIds } of response?.waitingPartitions ?? []) {
      if (reason !== 'records-at-risk' || !brokerIds.every((id) => watch.isDamaged(id))) continue
      if (!watch.leaderlessWithGaps().some((each) => each.topic === topic && each.partition === partition)) continue
      story.push(`${Math.round(simulation.nowMs)} ms: the operator runs an unclean election for ${topic}-${partition}`)
      await this.#client.request(apis.ElectLeaders, 2, {
        electionType: uncleanElection,
        topicPartitions: [{ topic, partitions: [partition] }],
        timeoutMs: 2000,
      })
    }
  }

  async #look(): Promise<void> {
    const news = this.#news
    const quorum = await this.#describe()
    if (quorum === undefined) return
    let isSettled = true
    for (const controller of this.#controllers) {
      const id = nodeIdOf(controller.host.name)
      const voter = quorum.currentVoters.find(({ replicaId }) => replicaId === id)
      const directoryId = this.#quorumWatch.directoryOf(controller.host.name)
      const isWanted = !this.#voteless.has(controller)
      if (voter !== undefined && voter.replicaDirectoryId === directoryId && isWanted) continue
      if (voter === undefined && !isWanted) continue
      isSettled = false
      if (voter !== undefined && (directoryId !== undefined || !isWanted)) {
        await this.#remove(id, voter.replicaDirectoryId)
      } else if (directoryId !== undefined) {
        await this.#add(controller, directoryId)
      }
      break // the next look sees what came of it
    }
    if (isSettled) this.#settledAt = news
  }

  async #describe(): Promise<Quorum | undefined> {
    const answer = await this.#client.request(apis.DescribeQuorum, 2, {
      topics: [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }],
    })
    const found = answer?.topics[0]?.partitions[0]
    if (found?.errorCode === ErrorCode.NONE) return found
    this.#client.onRefused('anything')
    return undefined
  }

  async #remove(voterId: number, directoryId: string): Promise<void> {
    const answer = await this.#client.request(apis.RemoveRaftVoter, 0, {
      clusterId: null,
      voterId,
      voterDirectoryId: directoryId as never,
    })
    this.#count(answer?.errorCode)
  }

  async #add({ host }: Server, directoryId: string): Promise<void> {
    const answer = await this.#client.request(apis.AddRaftVoter, 1, {
      clusterId: null,
      timeoutMs: 4000,
      voterId: nodeIdOf(host.name),
      voterDirectoryId: directoryId as never,
      listeners: [{ name: 'CONTROLLER', host: host.name, port: controllerPort }],
      ackWhenCommitted: true,
    })
    this.#count(answer?.errorCode)
  }

  #count(errorCode: number | undefined): void {
    if (errorCode === ErrorCode.NONE) this.changes++
    else this.#client.onRefused('anything')
  }
}

import type { NodeOptions } from '../../../../src/broker/node/index.ts'
import { Cluster } from '../../../../src/client/engine/index.ts'
import type { ObjectStore, Platform } from '../../../../src/foundation/platform/index.ts'
import { type Logger, silentLogger } from '../../../../src/foundation/telemetry/index.ts'
import { logDirectory } from '../node/directory-watch.ts'
import type { History } from '../node/history.ts'
import { Server, serverPort } from '../node/server.ts'
import { ThreadDraws } from '../node/threads.ts'
import { Pace } from '../node/world.ts'
import type { Simulation } from '../platform/index.ts'
import { Prng, shuffled } from '../platform/prng.ts'
import { SlowCalls } from '../platform/slow-calls.ts'
import { LongFaults } from './long-faults.ts'
import { memberSettings } from './member.ts'
import { ClusterNemesis } from './nemesis.ts'
import type { Operator } from './operator.ts'
import { allFaults, drawClusterScenario } from './scenario.ts'
import { type ClusterWorld, nodeIdOf } from './world.ts'
import type { SimulatedZooKeeper } from './zookeeper.ts'

interface SiteOptions {
  /** False leaves `default.replication.factor` unset. */
  readonly setsReplication?: boolean
  readonly zookeeper?: SimulatedZooKeeper | undefined
  readonly loggerOf?: ((name: string) => Logger | undefined) | undefined
  /** The store of tiered topics. */
  readonly storeOf?: ((platform: Platform) => ObjectStore) | undefined
  /** Each start of a node has 1 to 4 data threads. Await `loadDataThreads` before the simulation runs. */
  readonly threads?: boolean
  readonly moreOptions?: Partial<NodeOptions>
}

/** One of several clusters in a simulation. Its hosts are named by a letter and the node id. */
export class Site {
  readonly servers: readonly Server[]
  readonly #world: ClusterWorld
  #cutOff: Server | undefined

  constructor(
    simulation: Simulation,
    history: History,
    letter: string,
    nodeCount: 1 | 3,
    moreSettings: readonly string[] = [],
    { zookeeper, loggerOf, storeOf, threads, moreOptions = {}, setsReplication = true }: SiteOptions = {},
  ) {
    const { random, timers } = simulation.host(`nemesis-${letter}`).platform
    const scenario = drawClusterScenario(random, allFaults)
    const names = Array.from({ length: nodeCount }, (_, index) => `${letter}${index + 1}`)
    const brokerIds = names.map(nodeIdOf)
    const settingsOf = (name: string) => [
      ...memberSettings(nodeIdOf(name), { brokerIds, zookeeper, logDirectory, hostOf: (id) => `${letter}${id}` }),
      'broker.session.timeout.ms=3000',
      'broker.heartbeat.interval.ms=500',
      ...(nodeCount === 1 ? [] : ['replica.lag.time.max.ms=2000']),
      'offsets.topic.num.partitions=1',
      'transaction.state.log.num.partitions=1',
      'share.coordinator.state.topic.num.partitions=1',
      'auto.create.topics.enable=false',
      ...(moreSettings.some((each) => each.startsWith('replica.selector.class')) ? [`broker.rack=${name}`] : []),
      'log.flush.interval.messages=1',
      ...moreSettings,
      ...(setsReplication ? [`default.replication.factor=${nodeCount}`] : []),
    ]
    const servers = names.map(
      (name) =>
        new Server(simulation.host(name), () => this.#world, {
          settings: settingsOf(name),
          logger: loggerOf?.(name) ?? silentLogger,
          mayFailToStart: true,
          storeOf,
          moreOptions,
          threads: threads ? new ThreadDraws(simulation.seed, name) : undefined,
        }),
    )
    const watch = {
      get isWhole() {
        return servers.every(({ isUp }) => isUp)
      },
    }
    this.servers = servers
    // The nemesis needs no more than this, and no operator, as long as it changes no voter.
    const world = { simulation, history, scenario, servers, watch, random, timers, story: [], pace: new Pace() }
    this.#world = world as unknown as ClusterWorld
  }

  get address(): string {
    return this.servers.map(({ host }) => `${host.name}:${serverPort}`).join()
  }

  /** Starts the nodes, and makes the faults of the seed. Returns their number. */
  async disturb(clientHosts: readonly string[]): Promise<number> {
    const nemesis = new ClusterNemesis(this.#world, {} as Operator, {
      hosts: clientHosts,
      topics: [],
      setup: Promise.resolve(),
    })
    const { seed } = this.#world.simulation
    const random = new Prng(seed, `long-faults/${this.address}`)
    const slowCalls = random.chance(0.5) ? new SlowCalls(seed) : undefined
    for (const { host } of this.servers) host.disk.slowCalls = slowCalls
    await nemesis.run()
    const longFaults = Object.values(new LongFaults().faults).filter(() => random.chance(0.3))
    for (const fault of longFaults) await fault(nemesis, random.pick(this.servers))
    return nemesis.faults + longFaults.length
  }

  /** Cuts the leader of the topic's first partition off from the others, until the network is healed. Clients still reach it. */
  cutOffLeader(topic: string): void {
    const cutOff = this.servers[this.servers[0]!.image!.topics.byName(topic)!.partitions[0]!.leader - 1]!
    const others = this.servers.filter((each) => each !== cutOff).map(({ host }) => host.name)
    this.#world.simulation.network.partition([cutOff.host.name], others)
    this.#cutOff = cutOff
  }

  /** Connects with the bootstrap servers in any order. A cut-off leader is often the first. */
  connectAnywhere(platform: Platform): Promise<Cluster> {
    const first = this.#cutOff !== undefined && platform.random.int(2) === 0 ? [this.#cutOff] : []
    return this.connect(platform, [...new Set([...first, ...shuffled(platform.random, this.servers)])])
  }

  connect(platform: Platform, servers = this.servers): Promise<Cluster> {
    const bootstrapServers = servers.map(({ host }) => `${host.name}:${serverPort}`).join()
    return Cluster.connect({ platform, bootstrapServers, timeoutMs: 4000 })
  }
}

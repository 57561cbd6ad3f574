import { isDeepStrictEqual } from 'node:util'
import {
  ZooKeeperError,
  type ZooKeeperSession,
} from '../../../../src/control-plane/coordination/zookeeper/client/session.ts'
import { openZooKeeperSession } from '../../../../src/control-plane/coordination/zookeeper/client/zookeeper-client.ts'
import { loadZooKeeperMode } from '../../../../src/control-plane/coordination/zookeeper-loading.ts'
import { silentLogger } from '../../../../src/foundation/telemetry/index.ts'
import { type MemoryEnsemble, startMemoryEnsemble } from '../../../support/zookeeper/memory-ensemble.ts'
import { plainMetadata, znodeMetadata } from '../../../support/zookeeper/znode-metadata.ts'
import { PropertyViolation } from '../checkers/checker.ts'
import { sleep } from '../node/world.ts'
import type { Simulation } from '../platform/index.ts'
import { type ClusterWorld, nodeName, nodeNames } from './world.ts'

export const ensembleHost = 'zookeeper'
const sessionTimeoutMs = 3000

/** The ensemble of a simulated cluster, with its faults and its checks. */
export class SimulatedZooKeeper {
  readonly ensemble: MemoryEnsemble
  readonly #simulation: Simulation

  static async start(simulation: Simulation): Promise<SimulatedZooKeeper> {
    await loadZooKeeperMode()
    const { platform } = simulation.host(ensembleHost)
    return new SimulatedZooKeeper(
      simulation,
      await simulation.run(startMemoryEnsemble({ platform, host: ensembleHost })),
    )
  }

  private constructor(simulation: Simulation, ensemble: MemoryEnsemble) {
    this.#simulation = simulation
    this.ensemble = ensemble
    let elected: bigint | undefined
    let violation: PropertyViolation | undefined
    ensemble.onWrite((operations, sessionId) => {
      const written = operations.filter(({ type }) => type !== 'check').map(({ path }) => path)
      if (written.includes('/controller') && written.includes('/controller_epoch')) elected = sessionId
      const path = written.find((each) => /^\/(brokers\/topics|config\/\w+|rookery\/brokers)\//.test(each))
      if (path === undefined || sessionId === elected || !written.includes('/rookery/writes')) return
      violation ??= new PropertyViolation('only the newest controller writes', `A replaced controller wrote ${path}`)
    })
    simulation.checkAfterEachEvent(() => {
      if (violation !== undefined) throw violation
    })
  }

  get settings(): string[] {
    return [
      'coordination=zookeeper',
      `zookeeper.connect=${this.ensemble.connectString}`,
      `zookeeper.session.timeout.ms=${sessionTimeoutMs}`,
    ]
  }

  /** The content of a znode; undefined if it is missing. */
  json(path: string) {
    const data = this.ensemble.znodes().get(path)?.data
    return data && JSON.parse(Buffer.from(data).toString())
  }

  /** Runs `use` with an operator's session. */
  async withSession<T>(use: (session: ZooKeeperSession) => Promise<T>): Promise<T> {
    const { platform } = this.#simulation.host(ensembleHost)
    const { servers } = this.ensemble
    const session = await openZooKeeperSession({
      platform,
      servers,
      sessionTimeoutMs,
      logger: silentLogger,
      onState() {},
    })
    return await use(session).finally(() => session.close())
  }

  /** Ends all sessions, and removes every znode. No broker is running. */
  async empty(): Promise<void> {
    for (const id of this.ensemble.sessionIds()) this.ensemble.expireSession(id)
    const paths = [...this.ensemble.znodes().keys()].filter((path) => !/^\/(zookeeper|$)/.test(path))
    await this.withSession(async (session) => {
      for (const path of paths.sort().reverse()) await session.delete(path)
    })
  }

  /** Makes faults beside those of the nodes, three for each round of the scenario. */
  async disturb({ random, timers, scenario }: ClusterWorld): Promise<void> {
    const { ensemble } = this
    const { network } = this.#simulation
    const pass = (mostMs: number) => sleep(timers, random.int(mostMs))
    const pick = <T>(values: readonly T[]): T => values[random.int(values.length)]!
    const expire = (node: string) =>
      ensemble.expireSession(ensemble.znodes().get(`/brokers/ids/${node.slice(1)}`)?.ephemeralOwner ?? -1n)
    const faults: ((node: string) => unknown)[] = [
      expire,
      () => ensemble.dropConnections(),
      () => ensemble.loseNextAnswer(),
      async () => {
        ensemble.loseQuorum()
        await pass(2 * sessionTimeoutMs)
        ensemble.regainQuorum()
      },
      async () => {
        const index = random.int(ensemble.servers.length)
        ensemble.lag(index)
        await pass(sessionTimeoutMs)
        ensemble.catchUp(index)
      },
      async (node) => {
        network.partition([node], [ensembleHost])
        await pass(2 * sessionTimeoutMs)
        network.heal(node, ensembleHost)
        network.heal(ensembleHost, node)
      },
      // An operator forces an election while the controller's writes are slow. Its session lives, so only the fence stops them.
      async (node) => {
        const controller = nodeName(this.json('/controller')?.brokerid ?? 1)
        for (const each of nodeNames) network.delay(each, ensembleHost, each === controller ? 400 : 50)
        if (node !== controller) expire(node)
        await pass(1200)
        await this.withSession((session) => session.delete('/controller')).catch((error: unknown) => {
          if (!(error instanceof ZooKeeperError)) throw error
        })
        await sleep(timers, 1000)
        for (const each of nodeNames) network.delay(each, ensembleHost, 0)
      },
    ]
    for (let round = 0; round < 3 * scenario.rounds; round++) {
      await pass(2000)
      await pick(faults)(pick(nodeNames))
    }
  }

  /** Compares the znodes with the brokers' metadata, for a cluster that is whole. A change in flight gets time to arrive. */
  async verify({ watch, timers }: ClusterWorld): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      const stored = await this.withSession(znodeMetadata).catch((error: Error) => error.message)
      const published = plainMetadata(watch.newest!)
      if (isDeepStrictEqual(stored, published)) return
      if (attempt === 10)
        throw new PropertyViolation('the znodes say what the brokers have', JSON.stringify({ stored, published }))
      await sleep(timers, 100)
    }
  }
}

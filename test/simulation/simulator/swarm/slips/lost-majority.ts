/**
 * Two of three voters are given up. The operator rescues the third, rejoins, elects, refills and discards, often in a wrong order,
 * and a disk that was given up may turn up again. Any command may refuse. None may cost a record that a surviving disk had.
 */

import { rejoinQuorum, rescueQuorum } from '../../../../../src/broker/node/rescue/index.ts'
import { Cluster, electLeaders, isConnectionError } from '../../../../../src/client/engine/index.ts'
import { RookeryError, UsageError } from '../../../../../src/foundation/base/index.ts'
import { metadataLogDirectory } from '../../../../../src/foundation/config/index.ts'
import { logsAtBrokers, planDiscard, planRefill, refill } from '../../../../../src/operations/refill/index.ts'
import { PropertyViolation } from '../../checkers/checker.ts'
import { untilWhole } from '../../cluster/assembly.ts'
import type { ClusterNemesis } from '../../cluster/nemesis.ts'
import type { LastAct } from '../../cluster/run.ts'
import { nodeIdOf, nodeNames } from '../../cluster/world.ts'
import { createTopic } from '../../node/admin.ts'
import { Client } from '../../node/client.ts'
import { logDirectory } from '../../node/directory-watch.ts'
import { type Server, serverPort, type simulatedNode } from '../../node/server.ts'
import { bringDown } from './settings.ts'
import { bytesOf, Stock, servedOrListed } from './stock.ts'
import { formAnewAt } from './way-back.ts'

const topic = 'rescued'
/** The time that the cluster gets to serve or list all records. */
const settleMs = 30_000

export const loseMajority: LastAct = async ({ nemesis, stopWatching }) => {
  const { world } = nemesis
  const { servers } = world
  for (const server of servers) if (!server.host.isUp) server.start()
  await untilWhole(world)
  stopWatching()
  const operator = new Rescuer(nemesis)
  await operator.writeUnevenly()

  await bringDown(nemesis, servers)
  const voters = servers.filter(({ settings }) => settings.some((each) => /^process.roles=.*controller/.test(each)))
  const [chosen, ...givenUp] = nemesis.shuffled(voters) as [Server, ...Server[]]
  const wiped = givenUp.filter(() => nemesis.chance(0.6))
  for (const { host } of wiped) host.disk.wipe()
  nemesis.tell(`${chosen.host.name} is left. The disks of [${wiped.map(({ host }) => host.name)}] are lost`)
  operator.stock.keepThoseOn(servers)
  for (const server of servers) {
    server.slip = { settings: [], onRefusal: ({ message }) => nemesis.tell(`${server.host.name} ends: ${message}`) }
  }

  const others = servers.filter((server) => server !== chosen && !wiped.includes(server))
  const runbook = [
    () => operator.rescue(chosen),
    ...wiped.map((server) => () => operator.start(server)),
    () => operator.write(),
    ...others.map((server) => () => operator.rejoin(server)),
  ]
  const onRecords = [() => operator.elect(), () => operator.write(), () => operator.refill(), () => operator.discard()]
  const slips = [
    ...onRecords,
    () => operator.rejoin(nemesis.pick(servers)),
    () => operator.rescue(nemesis.pick(voters)),
    () => operator.start(nemesis.pick(servers)),
  ]
  const someOf = (steps: typeof slips) => nemesis.shuffled(steps).slice(0, nemesis.pick([1, 2, 3]))
  const regrets = nemesis.chance(0.35)
  const planned = regrets ? runbook.slice(0, runbook.length - others.length) : runbook
  for (const step of nemesis.chance(0.5) ? nemesis.shuffled([...planned, ...someOf(slips)]) : planned) await step()
  if (!regrets && operator.wasToldToStopNode && operator.counts.rescues === 0) {
    await bringDown(nemesis, wiped)
    await operator.rescue(chosen)
  }
  await (regrets || operator.counts.rescues > 1 ? operator.formAnew() : operator.finishRescue())
  await operator.check('after the rescue')

  for (const step of [...someOf(onRecords), () => operator.refill(), () => operator.discard()]) await step()
  await operator.check('after the discard')
  return { ...operator.counts, recordsAfterSlips: operator.stock.size }
}

/** The operator's commands. */
class Rescuer {
  readonly stock = new Stock(topic)
  readonly counts = { rescues: 0, refusals: 0, refilled: 0, discarded: 0, keptLogs: 0 }
  /** A rescue was refused, because a node that had started too early did not describe itself. */
  wasToldToStopNode = false
  readonly #nemesis: ClusterNemesis
  readonly #servers: readonly Server[]
  /** The epoch that the last rescue has printed. Before that, the operator takes the one that a first rescue has. */
  #epoch = 2 ** 24
  #rescued: Server | undefined
  #refillCount = 0

  constructor(nemesis: ClusterNemesis) {
    this.#nemesis = nemesis
    this.#servers = nemesis.world.servers
  }

  /** Most often one broker misses the last records. */
  async writeUnevenly(): Promise<void> {
    const nemesis = this.#nemesis
    const isCompacted = nemesis.chance(0.4)
    const compaction = isCompacted && { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0.01' }
    const configs = { 'internal.segment.bytes': '1200', 'min.insync.replicas': '1', ...compaction }
    const plan = { name: topic, partitionCount: 1, isDurable: true, hasRetention: false, isCompacted, configs }
    await createTopic(new Client(nemesis.world, 'rescue-admin'), plan)
    while (this.stock.size === 0) await this.write()
    if (nemesis.chance(0.2)) return
    await bringDown(nemesis, [nemesis.pick(this.#servers.filter(({ host }) => nodeNames.includes(host.name)))])
    for (const { size } = this.stock; this.stock.size === size;) await this.write()
  }

  async start(server: Server): Promise<void> {
    if (!server.host.isUp) server.start()
    await this.#nemesis.pass(200, 1500)
  }

  rescue(server: Server): Promise<void> {
    return this.#onStopped('rescue', server, async (node) => {
      const { epoch } = await rescueQuorum(node, { survivors: [], execute: true }).catch((error: Error) => {
        this.wasToldToStopNode ||= error.message.includes('or stop that node')
        throw error
      })
      this.#epoch = epoch!
      this.#rescued = server
      this.counts.rescues++
    })
  }

  rejoin(server: Server): Promise<void> {
    return this.#onStopped('rejoin', server, (node) => rejoinQuorum(node, { epoch: this.#epoch, execute: true }))
  }

  /** Rejoins the nodes that still have the metadata from before the rescue. */
  async finishRescue(): Promise<void> {
    for (const server of this.#servers) await this.start(server)
    if (this.#rescued === undefined) return
    for (const server of this.#servers) {
      if (server !== this.#rescued && (server.image?.term ?? 0) < this.#epoch) await this.rejoin(server)
    }
  }

  async formAnew(): Promise<void> {
    await bringDown(this.#nemesis, this.#servers)
    this.#nemesis.tell('a cluster is formed anew')
    for (const server of this.#servers) {
      server.host.disk.loseFile(`${logDirectory}/${metadataLogDirectory}`)
      await formAnewAt(server)
    }
    for (const server of this.#servers) server.start()
  }

  write(): Promise<void> {
    return this.#onCluster('write', async (target) => {
      const sharedKey = this.#nemesis.chance(0.3) ? 'busy' : undefined
      for (let left = this.#nemesis.pick([1, 3, 8]); left > 0; left--) {
        await this.stock.write(target, this.#platform.clock.now(), sharedKey)
      }
    })
  }

  elect(): Promise<void> {
    return this.#onCluster('unclean election', (target) => electLeaders(target, 'unclean', null))
  }

  /** At times from one broker, or into a new topic. */
  refill(): Promise<void> {
    const brokerIds = this.#nemesis.chance(0.3) ? [this.#nemesis.pick(nodeNames.map(nodeIdOf))] : undefined
    const into = this.#nemesis.chance(0.4) ? `${topic}-copy${++this.#refillCount}` : undefined
    return this.#onCluster(`refill from ${brokerIds ?? 'all'} into ${into ?? topic}`, async (target) => {
      const { logs } = await logsAtBrokers(target, brokerIds)
      const { topics } = await refill(await planRefill({ target, logs, topics: [topic], into }), { target })
      this.counts.refilled += topics.length
    })
  }

  discard(): Promise<void> {
    const acceptsLoss = this.#nemesis.chance(0.1)
    return this.#onCluster(acceptsLoss ? 'discard --accept-loss' : 'discard', async (target) => {
      const { logs, seesAll } = await logsAtBrokers(target)
      // The operator reads the refill's plan first.
      await planRefill({ target, logs, topics: [topic] })
      for (const { log, state, isChosen } of await planDiscard({
        target,
        logs,
        seesAll,
        topics: [topic],
        acceptsLoss,
      })) {
        if (acceptsLoss && state !== 'present') this.stock.giveUp(await bytesOf(log))
        if (isChosen) await log.discard!()
        this.counts[isChosen ? 'discarded' : 'keptLogs']++
      }
    })
  }

  /** A replica sets its records aside only when it follows a leader, so that is waited for. */
  async check(when: string): Promise<void> {
    const { simulation } = this.#nemesis.world
    let problem: string | undefined = 'The cluster does not serve'
    for (const endMs = simulation.nowMs + settleMs; simulation.nowMs < endMs; await this.elect()) {
      await this.#nemesis.pass(500, 1000)
      await this.#onCluster('check', async (target) => {
        const lost = await this.stock.findLost(target)
        problem = lost.length === 0 ? undefined : `${lost.join(', ')} cannot be found`
      })
      if (problem === undefined) return
    }
    throw new PropertyViolation(servedOrListed, `${problem} ${when}`)
  }

  get #platform() {
    return this.#nemesis.world.simulation.host('rescuer').platform
  }

  /** Stops the node, runs the command, and starts the node. */
  async #onStopped(
    name: string,
    server: Server,
    command: (node: ReturnType<typeof simulatedNode>) => Promise<unknown>,
  ): Promise<void> {
    if (server.host.isUp) await bringDown(this.#nemesis, [server])
    this.#nemesis.tell(`${name} of ${server.host.name}`)
    await server.runCommand(async (node) => {
      await command(node).catch((error: unknown) => {
        if (!(error instanceof UsageError)) throw error
        this.counts.refusals++
        this.#nemesis.tell(`it is refused: ${error.message}`)
      })
    })
    await this.start(server)
  }

  async #onCluster(name: string, command: (target: Cluster) => Promise<unknown>): Promise<void> {
    const up = this.#servers.filter(({ isUp, host }) => isUp && nodeNames.includes(host.name))
    const bootstrapServers = up.map(({ host }) => `${host.name}:${serverPort}`).join()
    try {
      const target = await Cluster.connect({ platform: this.#platform, bootstrapServers, timeoutMs: 3000 })
      await command(target).finally(() => target.close())
      this.#nemesis.tell(name)
    } catch (error) {
      if (!(error instanceof RookeryError) && !isConnectionError(error)) throw error
      this.#nemesis.tell(`${name} fails: ${(error as Error).message}`)
    }
    await this.#nemesis.pass(10, 300)
  }
}

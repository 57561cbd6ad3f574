import type { SimulatedTopic } from '../node/history.ts'
import type { Server } from '../node/server.ts'
import { sleep } from '../node/world.ts'
import { shuffled } from '../platform/prng.ts'
import type { Operator } from './operator.ts'
import type { ClusterFault } from './scenario.ts'
import { type ClusterWorld, nodeNames } from './world.ts'

/** A fault that the scenario brings along. It comes alone, and only when all topics exist. */
export type OwnFault = (nemesis: ClusterNemesis, server: Server) => Promise<void>

interface Clients {
  /** The machines whose links may be cut. */
  readonly hosts: readonly string[]
  /** The scenario's topics, as they are created. */
  readonly topics: readonly SimulatedTopic[]
  /** Resolves when all workloads have their topics. */
  readonly setup: Promise<unknown>
}

/** How long it waits for a cluster that gets no peace. */
const longestRecoveryMs = 15_000
const lookMs = 50
const burstMs = 700
/** They choose what comes with them. */
const alone: ReadonlySet<ClusterFault | undefined> = new Set(['wipe', 'revote-wipe'])
const disturbances: readonly ClusterFault[] = ['isolate', 'isolate', 'cut-both-ways', 'cut-one-way', 'pause', 'delay']
/**
 * What else happens when a disk is wiped. 'relay': another node is cut off before, and when it comes back the third is, so that what only
 * the wiped one and the third had is known to nobody who is there.
 */
const wipePlans = ['alone', 'disturbed', 'relay', 'relay'] as const
/** Within this time logs that went offline on a full disk have tried again. */
const roomCheckMs = 6000

/**
 * Makes the faults: one after the other, or two at once on different nodes. After most of them the cluster may become whole
 * again; after the others the next comes while it is at it.
 */
export class ClusterNemesis {
  readonly world: ClusterWorld
  readonly clients: Clients
  /** The only node whose disk gets damage. */
  readonly victim: Server
  readonly operator: Operator
  faults = 0
  /** Disks that were wiped. */
  wipes = 0

  constructor(world: ClusterWorld, operator: Operator, clients: Clients) {
    this.world = world
    this.clients = clients
    this.victim = world.servers[world.simulation.seed % nodeNames.length]!
    this.operator = operator
  }

  /** Starts the nodes, and makes all rounds of the scenario. Nobody is down on purpose when it resolves. */
  async run(): Promise<void> {
    const { scenario, servers, random, history } = this.world
    for (const server of servers) {
      server.host.disk.syncUs = scenario.syncUs
      if (random.float() < 0.5) await this.pass(0, 800)
      server.start()
    }
    await this.untilWhole()
    if (scenario.ownProblems !== undefined) await this.clients.setup.then(() => this.underLoad(200, 700))
    const isAlone = (kind: ClusterFault | undefined) => alone.has(kind) || (kind ?? '') in (scenario.ownProblems ?? {})
    for (let round = 0; round < scenario.rounds; round++) {
      if (history.violation !== undefined) return
      if (scenario.isVolatile) await this.untilWhole(Number.POSITIVE_INFINITY)
      await this.pass(20, 800)
      if (scenario.isShort) await this.underLoad(0, 20)
      const [one, other] = this.#pickServers()
      const first = scenario.roundFaults?.[round] ?? this.#draw()
      const mayOverlap = random.float() < scenario.overlap && !isAlone(first)
      const drawn = mayOverlap ? this.#draw() : undefined
      const second = isAlone(drawn) ? undefined : drawn
      await Promise.all([
        this.#make(first, one),
        second === undefined ? undefined : this.pass(0, 500).then(() => this.#make(second, other)),
      ])
      for (const server of servers) if (!server.host.isUp) server.start()
      if (random.float() < 0.6) await this.untilWhole()
    }
  }

  #draw(): ClusterFault | undefined {
    const { scenario, random } = this.world
    return scenario.faults[random.int(Math.max(1, scenario.faults.length))]
  }

  /** Two nodes; the first leads more often than others would. */
  #pickServers(): readonly [Server, Server] {
    const { servers, random } = this.world
    const i = random.int(servers.length)
    const j = (i + 1 + random.int(servers.length - 1)) % servers.length
    return [servers[i]!, servers[j]!]
  }

  async #make(kind: ClusterFault | undefined, server: Server): Promise<void> {
    if (kind === undefined) return
    this.faults++
    this.tell(`${kind} (${server.host.name})`)
    this.world.pace.refresh()
    const { random, servers, scenario, simulation } = this.world
    const { operator } = this
    const { network } = simulation
    const { host } = server
    const others = servers.map((each) => each.host.name).filter((name) => name !== host.name)
    switch (kind) {
      case 'kill':
      case 'power-loss':
        server.end(kind === 'power-loss')
        await this.#downFor(server)
        break
      case 'power-loss-of-all':
        for (const each of servers) each.end(true)
        for (const each of servers) {
          await this.pass(0, 300)
          if (!each.host.isUp) each.start()
        }
        break
      case 'kill-two': {
        const second = this.#serverAt(others[random.int(others.length)]!)
        server.end(random.float() < 0.5)
        await this.pass(0, 200)
        second.end(random.float() < 0.5)
        await Promise.all([this.#downFor(server), this.#downFor(second)])
        break
      }
      case 'stop':
        await server.stop()
        await this.#downFor(server)
        break
      case 'pause':
        host.pause()
        await this.pass(1, 6000)
        host.resume()
        break
      case 'cut-one-way':
      case 'cut-both-ways': {
        const other = others[random.int(others.length)]!
        network.cut(host.name, other)
        if (kind === 'cut-both-ways') network.cut(other, host.name)
        await this.pass(50, 6000)
        network.heal(host.name, other)
        network.heal(other, host.name)
        break
      }
      case 'isolate': {
        // From the other nodes, not from clients.
        this.setIsolated(server, true)
        await this.pass(50, 6000)
        this.setIsolated(server, false)
        break
      }
      case 'cut-client': {
        const client = this.pick(this.clients.hosts)
        const [from, to] = random.float() < 0.5 ? [client, host.name] : [host.name, client]
        network.cut(from, to)
        await this.pass(50, 5000)
        network.heal(from, to)
        break
      }
      case 'delay': {
        const other = others[random.int(others.length)]!
        network.delay(host.name, other, 1 + random.int(400))
        await this.pass(50, 3000)
        network.delay(host.name, other, 0)
        break
      }
      case 'slow-disk':
        host.disk.syncUs = [5000, 5000 + random.int(200_000)]
        await this.pass(50, 2000)
        if (random.float() < 0.5) {
          server.end(true)
          await this.#downFor(server)
        }
        host.disk.syncUs = scenario.syncUs
        break
      case 'clock-jump':
        host.jumpClock((random.float() < 0.5 ? -1 : 1) * random.int(20 * 60_000))
        break
      case 'disk-full':
        server.isExcused = true
        host.disk.capacityBytes = host.disk.usedBytes + random.int(20_000)
        await this.pass(100, 3000)
        host.disk.capacityBytes = 2 ** 40
        if (random.float() < 0.5) server.end(false)
        // It comes back by itself: the logs look for room, and a node that ended is started by its service manager.
        await this.#downFor(server)
        await this.until(() => server.isUp)
        await sleep(this.world.timers, roomCheckMs)
        server.isExcused = false
        break
      case 'write-error':
      case 'sync-error': {
        const isSync = kind === 'sync-error'
        server.isExcused = true
        server.mustLosePower = isSync
        const takeBack = host.disk.failNext({
          operation: isSync ? 'sync' : 'write',
          code: 'EIO',
          skip: random.int(20),
          path: /^\/data/,
          times: 1 + random.int(2),
        })
        await this.pass(20, 1500)
        takeBack()
        server.end(isSync || random.float() < 0.5)
        await this.#downFor(server)
        server.isExcused = false
        break
      }
      case 'revote':
        if (!operator.looksAfter(server)) break
        operator.takeVote(server)
        await this.pass(50, 4000)
        operator.giveVote(server)
        break
      case 'wipe':
      case 'revote-wipe':
        await this.#wipe(kind, this.world.watch.hasDamage ? this.victim : server)
        break
      default:
        await scenario.ownProblems![kind]!(this, server)
    }
  }

  /**
   * A machine gets an empty disk. What was on the old one has to be somewhere else: it goes only when the cluster is whole, and until the
   * cluster has learned of it nothing happens that makes another disk doubtful: links fail and nodes are paused. From then on anything
   * may happen, but for another disk.
   */
  async #wipe(kind: ClusterFault, server: Server): Promise<void> {
    const { watch, servers, random } = this.world
    const { operator } = this
    const isController = operator.looksAfter(server)
    if (kind === 'revote-wipe' && isController) operator.takeVote(server)
    const isReady = await this.untilSpare(server)
    const [one, other] = this.shuffled(
      servers.filter((each) => each !== server && (isController || operator.looksAfter(each))),
    )
    const plan =
      !isReady || one === undefined || other === undefined ? 'alone' : wipePlans[random.int(wipePlans.length)]
    let disturbance: Promise<void> | undefined
    if (plan === 'disturbed') {
      disturbance = this.#make(disturbances[random.int(disturbances.length)], one!)
      await this.pass(0, 1500)
    } else if (plan === 'relay') {
      this.setIsolated(one!, true)
      await this.pass(100, 2000)
    }
    const isSpare = isReady && watch.isSpare(server.host.name)
    server.end(random.float() < 0.5)
    if (isSpare) this.#replaceDisk(server)
    if (plan === 'relay') {
      this.setIsolated(other!, true)
      this.setIsolated(one!, false)
      disturbance = this.pass(500, 5000).then(() => this.setIsolated(other!, false))
    }
    await Promise.all([disturbance, this.#downFor(server)])
    await this.until(() => watch.knowsOfWipe(server.host.name), Number.POSITIVE_INFINITY)
    operator.giveVote(server)
  }

  #replaceDisk(server: Server): void {
    this.wipes++
    server.host.disk.wipe()
    this.onOtherDisk(server)
  }

  /** The node's next start finds other directories than its last one. */
  onOtherDisk({ host }: Server): void {
    this.world.watch.onWiped(host.name)
    this.operator.onWiped()
  }

  /** Call before the victim's disk is harmed. If its node then refuses to run, it gets a new disk. */
  onDamaged(): void {
    const { victim, world } = this
    world.watch.onDamaged(victim.host.name)
    victim.replaceDisk = async ({ message }) => {
      await this.pass(0, 0)
      this.tell(`${victim.host.name} gets a new disk, after: ${message}`)
      victim.end(false)
      victim.replaceDisk = undefined
      this.#replaceDisk(victim)
      victim.start()
    }
  }

  /** Stops or kills a node, and waits some time for it to serve again. */
  async restart(server: Server): Promise<void> {
    this.tell(`${server.host.name} restarts`)
    if (this.chance(0.5)) await server.stop()
    server.end(false)
    server.start()
    for (let leftMs = 2000; leftMs > 0 && !server.isUp; leftMs -= lookMs) await this.pass(lookMs, lookMs)
  }

  /** Clients slow down when nothing happens. This keeps them busy. */
  async underLoad(leastMs: number, mostMs: number): Promise<void> {
    const { pace, random, timers } = this.world
    for (let leftMs = leastMs + random.int(mostMs - leastMs + 1); leftMs > 0; leftMs -= burstMs) {
      pace.wake()
      await sleep(timers, Math.min(leftMs, burstMs))
    }
  }

  tell(event: string): void {
    this.world.story.push(`${Math.round(this.world.simulation.nowMs)} ms: ${event}`)
  }

  pick<T>(values: readonly T[]): T {
    return values[this.world.random.int(values.length)]!
  }

  chance(share: number): boolean {
    return this.world.random.float() < share
  }

  /** Cuts a node off from the others, or heals that; clients reach it. */
  setIsolated({ host }: Server, isIsolated: boolean): void {
    const { servers, simulation } = this.world
    const { network } = simulation
    const others = servers.map((each) => each.host.name).filter((name) => name !== host.name)
    for (const other of others) {
      network[isIsolated ? 'cut' : 'heal'](host.name, other)
      network[isIsolated ? 'cut' : 'heal'](other, host.name)
    }
  }

  /** Waits until the cluster is whole and needs nothing of the node. False if that takes too long. */
  async untilSpare(server: Server): Promise<boolean> {
    const { watch, servers } = this.world
    const isReady = () =>
      servers.every(({ isUp }) => isUp) &&
      watch.isWhole &&
      this.operator.isSettledBut(server) &&
      watch.isSpare(server.host.name)
    await this.until(isReady)
    return isReady()
  }

  shuffled<T>(values: readonly T[]): T[] {
    return shuffled(this.world.random, values)
  }

  #serverAt(name: string): Server {
    return this.world.servers.find(({ host }) => host.name === name)!
  }

  /** Starts it after some time, unless somebody did. */
  async #downFor(server: Server): Promise<void> {
    const { random } = this.world
    // Shorter and longer than what it takes the others to notice by silence.
    await this.pass(1, random.float() < 0.7 ? 400 : 5000)
    if (!server.host.isUp) server.start()
  }

  untilWhole(mostMs = longestRecoveryMs): Promise<void> {
    return this.until(() => this.world.watch.isWhole, mostMs)
  }

  /** Waits for a condition, but gives up after `mostMs`. */
  async until(isDone: () => boolean, mostMs = longestRecoveryMs): Promise<void> {
    const { simulation, history, timers } = this.world
    const endMs = simulation.nowMs + mostMs
    while (!isDone() && history.violation === undefined && simulation.nowMs < endMs) await sleep(timers, lookMs)
  }

  async pass(leastMs: number, mostMs: number): Promise<void> {
    const { random, timers, scenario } = this.world
    const extraMs = random.int(mostMs - leastMs + 1)
    await sleep(timers, leastMs + (scenario.isShort && this.chance(0.7) ? extraMs / 4 : extraMs))
  }
}

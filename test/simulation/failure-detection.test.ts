/** How soon three nodes with default settings get over each fault, and that they then come to rest. In virtual time. */
import { describe, expect, test } from 'vitest'
import type { BrokerId } from '../../src/base/index.ts'
import { parseConfig } from '../../src/config/index.ts'
import type { Coordination } from '../../src/control-plane/index.ts'
import { KafkaClient } from '../../src/network/index.ts'
import { startNode } from '../../src/node/index.ts'
import { loadDataThreads } from '../../src/node/threads-loading.ts'
import { type Platform, pause } from '../../src/platform/index.ts'
import { loadNodeMessages } from '../../src/rpc/index.ts'
import { produceBatch } from '../support/producing.ts'
import { openSimulatedRaftStorage } from '../support/simulated-kv.ts'
import { createSocketRpc } from '../support/socket-rpc.ts'
import { type Line, recorder } from '../unit/control-plane/control-planes.ts'
import { overriding } from './node/overriding.ts'
import { ThreadDraws } from './node/threads.ts'
import { createSimulation, type Simulation } from './platform/index.ts'

const messages = await loadNodeMessages()
await loadDataThreads()
const [dataPort, controlPort] = [9092, 9093]
const voterIds = [1, 2, 3]

interface ClusterOptions {
  readonly settings?: readonly string[]
  /** Adds broker 4, which has no vote. */
  readonly hasObserver?: boolean
  readonly hasThreads?: boolean
}

/** Each broker leads one partition of 'orders', which a client writes to five times a second. */
class Cluster {
  readonly simulation: Simulation = createSimulation({ seed: 31 })
  readonly lines: Line[] = []
  readonly #coordinations = new Map<number, Coordination>()
  /** `host:port` that no other node can reach. */
  readonly #blocked = new Set<string>()
  /** By partition. */
  readonly #ackedAtMs: number[] = []
  #longestGapMs = 0

  static async start(options: ClusterOptions = {}): Promise<Cluster> {
    const cluster = new Cluster()
    const ids = options.hasObserver ? [...voterIds, 4] : voterIds
    await cluster.simulation.run(Promise.all(ids.map((id) => cluster.#startNode(id, options))))
    const replicasOf = (i: number) => [0, 1, 2].map((j) => ids[(i + j) % ids.length]!)
    await cluster.createTopic('orders', [...ids.keys()].map(replicasOf))
    for (const partition of ids.keys()) void cluster.#write(partition)
    await cluster.simulation.runFor(3000)
    cluster.lines.length = 0
    return cluster
  }

  /** The newest image of any node. */
  get image() {
    return [...this.#coordinations.values()].map(({ image }) => image).sort((a, b) => b.index - a.index)[0]!
  }

  get fencedIds(): number[] {
    return [...this.image.cluster.brokers()].flatMap(({ brokerId, fenced }) => (fenced ? brokerId : []))
  }

  get controller(): number {
    return [...this.#coordinations.values()].find(({ image }) => image === this.image)!.state.controllerId!
  }

  /** The voters that are not the controller. */
  get followers(): [number, number] {
    return voterIds.filter((id) => id !== this.controller) as [number, number]
  }

  /** The logged fences by the controller, step backs and elections. */
  get events(): string[] {
    return this.lines.map(({ message }) => message).filter((text) => /fencing|stepped back|became the/.test(text))
  }

  host(id: number) {
    return this.simulation.host(`n${id}`)
  }

  standingOf(id: number) {
    return this.#coordinations.get(id)!.standing
  }

  leaderOf(topic: string, partition: number): number {
    return this.image.topics.byName(topic)!.partitions[partition]!.leader
  }

  async createTopic(name: string, replicas: readonly (readonly number[])[]): Promise<void> {
    const assignments = new Map(replicas.map((ids, i) => [i, ids as BrokerId[]]))
    const topic = { name, partitionCount: -1, replicationFactor: -1, configs: new Map(), assignments }
    await this.simulation.run(this.#coordinations.get(1)!.admin.createTopics([topic], { timeoutMs: 5000 }))
  }

  slowDisk(id: number, syncMs: number): void {
    this.host(id).disk.syncUs = [syncMs * 1000, syncMs * 1000]
  }

  cut(one: number, other: number): void {
    this.simulation.network.partition([`n${one}`], [`n${other}`])
  }

  block(id: number, ...ports: number[]): void {
    for (const port of ports) this.#blocked.add(`n${id}:${port}`)
  }

  /** Runs for `ms`, and returns the longest time that a partition went without an acknowledgement. */
  async longestGapIn(ms: number): Promise<number> {
    this.#longestGapMs = 0
    this.#ackedAtMs.fill(this.simulation.nowMs)
    await this.simulation.runFor(ms)
    return Math.max(this.#longestGapMs, this.simulation.nowMs - Math.min(...this.#ackedAtMs))
  }

  async expectRest(): Promise<void> {
    const { index } = this.image
    expect(await this.longestGapIn(6000)).toBeLessThan(500)
    expect(this.image.index).toBe(index)
  }

  #startNode(id: number, { settings = [], hasThreads }: ClusterOptions) {
    const isVoter = voterIds.includes(id)
    const platform = this.#behindFirewalls(this.host(id).platform)
    const overrides = [
      `node.id=${id}`,
      'log.dirs=/data',
      `process.roles=broker${isVoter ? ',controller' : ''}`,
      `controller.quorum.voters=${voterIds.map((each) => `${each}@n${each}:${controlPort}`)}`,
      `listeners=PLAINTEXT://n${id}:${dataPort}${isVoter ? `,CONTROLLER://n${id}:${controlPort}` : ''}`,
      'controller.listener.names=CONTROLLER',
      'min.insync.replicas=2',
      ...settings,
    ]
    return startNode({
      config: parseConfig({ overrides }),
      platform,
      logger: recorder(this.lines, { node: id }),
      loadPeerServices: async () => ({ network: createSocketRpc(platform), messages }),
      openRaftStorage: openSimulatedRaftStorage,
      dataThreads: hasThreads ? new ThreadDraws(31, `n${id}`).next(platform, {}) : undefined,
      onAssembled: ({ coordination }) => this.#coordinations.set(id, coordination),
    })
  }

  /** Drops all that is sent to a blocked port. */
  #behindFirewalls(platform: Platform): Platform {
    const network = overriding(platform.network, {
      connect: async (target) => {
        const socket = await platform.network.connect(target)
        const isBlocked = () => this.#blocked.has(`${target.host}:${target.port}`)
        return overriding(socket, { write: (...input) => isBlocked() || socket.write(...input) })
      },
    })
    return { ...platform, network }
  }

  /** Follows a new leader at once, so that the gaps are those of the brokers. */
  async #write(partition: number): Promise<void> {
    const { platform } = this.simulation.host('client')
    this.#ackedAtMs[partition] = 0
    let pendingAt: number | undefined
    for (; ; await pause(platform.timers, 200)) {
      const leader = this.leaderOf('orders', partition)
      if (leader === pendingAt || leader < 0) continue
      pendingAt = leader
      void this.#writeOnce(platform, leader, partition)
        .catch(() => undefined)
        .then(() => {
          if (pendingAt === leader) pendingAt = undefined
        })
    }
  }

  async #writeOnce(platform: Platform, leader: number, partition: number): Promise<void> {
    const target = { host: `n${leader}`, port: dataPort }
    const client = await KafkaClient.connect({ platform, ...target, clientId: 'test', timeoutMs: 60_000 })
    const records = [{ key: null, value: Buffer.from('tea'), timestamp: platform.clock.now() }]
    await produceBatch(client, 'orders', partition, { records }).finally(() => client.close())
    this.#longestGapMs = Math.max(this.#longestGapMs, this.simulation.nowMs - this.#ackedAtMs[partition]!)
    this.#ackedAtMs[partition] = this.simulation.nowMs
  }
}

const roles = ['a follower', 'the controller'] as const
const nodeIn = (cluster: Cluster, role: (typeof roles)[number]) =>
  role === 'the controller' ? cluster.controller : cluster.followers[0]
const stalledMs = 600_000

describe('a silent node', () => {
  test.each(roles)('is replaced within 1.2 s when it is %s', async (role) => {
    const cluster = await Cluster.start()
    const victim = nodeIn(cluster, role)
    cluster.host(victim).pause()
    expect(await cluster.longestGapIn(3000)).toBeLessThan(1200)
    expect(cluster.fencedIds).toEqual([victim])
    await cluster.expectRest()
  })

  test('is replaced within 1.2 s when it is a broker without a vote', async () => {
    const cluster = await Cluster.start({ hasObserver: true })
    cluster.host(4).pause()
    expect(await cluster.longestGapIn(3000)).toBeLessThan(1200)
    expect(cluster.fencedIds).toEqual([4])
  })

  test('keeps its session if only the controller misses it', async () => {
    const cluster = await Cluster.start()
    const [victim] = cluster.followers
    cluster.cut(victim, cluster.controller)
    await cluster.simulation.runFor(2400)
    expect(cluster.events).toEqual([])
    await cluster.simulation.runFor(900)
    expect(cluster.events).toEqual(['broker silent, fencing it'])
    await cluster.simulation.runFor(1000)
    await cluster.expectRest()
  })

  test.each(['crash.detection.enable=false', 'broker.session.timeout.ms=15000'])(
    'is not fenced within 2.4 s with %s',
    async (setting) => {
      const cluster = await Cluster.start({ settings: [setting] })
      cluster.host(cluster.followers[0]).pause()
      await cluster.simulation.runFor(2400)
      expect(cluster.events).toEqual([])
    },
  )

  test('gets more time after a short pause', async () => {
    const cluster = await Cluster.start()
    const host = cluster.host(cluster.followers[0])
    for (const pauseMs of [400, 700, 1600]) {
      host.pause()
      await cluster.simulation.runFor(pauseMs)
      host.resume()
      await cluster.simulation.runFor(500)
    }
    expect(cluster.events).toEqual([])
  })

  test.each([700, 5000])('nobody is fenced after the whole machine stood still for %i ms', async (pauseMs) => {
    const cluster = await Cluster.start()
    const order = [cluster.controller, ...cluster.followers]
    for (const id of order) cluster.host(id).pause()
    await cluster.simulation.runFor(pauseMs)
    for (const id of order) {
      cluster.host(id).resume()
      await cluster.simulation.runFor(20)
    }
    await cluster.simulation.runFor(4000)
    expect(cluster.events).toEqual([])
  })
})

describe('a node with a sick disk', () => {
  test.each([
    ...roles.map((role) => ({ role, syncMs: stalledMs, hasThreads: false })),
    ...roles.map((role) => ({ role, syncMs: 2100, hasThreads: false })),
    { role: roles[0], syncMs: stalledMs, hasThreads: true },
  ])('steps back within 3.5 s: $role, syncs of $syncMs ms, data threads $hasThreads', async (fault) => {
    const cluster = await Cluster.start(fault)
    const victim = nodeIn(cluster, fault.role)
    cluster.slowDisk(victim, fault.syncMs)
    expect(await cluster.longestGapIn(5000)).toBeLessThan(3500)
    expect(cluster.fencedIds).toEqual([victim])
    expect(cluster.standingOf(victim).steppedBackFor).toBe('disk')
    await cluster.expectRest()
  })

  test('returns after 5 s without trouble, and its leaderships do not', async () => {
    const cluster = await Cluster.start({ settings: ['leader.imbalance.check.interval.seconds=1'] })
    const [victim] = cluster.followers
    cluster.slowDisk(victim, 4000)
    await cluster.simulation.runUntil(() => cluster.fencedIds.length > 0)
    cluster.slowDisk(victim, 1)
    await cluster.simulation.runUntil(() => cluster.standingOf(victim).trouble === undefined)
    await cluster.simulation.runFor(4000)
    expect(cluster.standingOf(victim).steppedBackFor).toBe('disk')
    await cluster.simulation.runFor(6000)
    expect(cluster.standingOf(victim)).toMatchObject({ steppedBackFor: undefined, trouble: undefined })
    expect(cluster.image.topics.byName('orders')!.partitions.map(({ isr }) => isr.length)).toEqual([3, 3, 3])
    expect(cluster.leaderOf('orders', victim - 1)).not.toBe(victim)
  })

  test('stays if all disks stall', async () => {
    const cluster = await Cluster.start()
    for (const id of voterIds) cluster.slowDisk(id, 6000)
    await cluster.simulation.runFor(5000)
    expect(voterIds.map((id) => cluster.standingOf(id).trouble)).toEqual(['disk', 'disk', 'disk'])
    for (const id of voterIds) cluster.slowDisk(id, 1)
    await cluster.simulation.runFor(4000)
    expect(cluster.events).toEqual([])
  })

  test('that holds the only replica of a partition hands over the others first', async () => {
    const cluster = await Cluster.start()
    const [victim] = cluster.followers
    await cluster.createTopic('single', [[victim]])
    cluster.slowDisk(victim, stalledMs)
    expect(await cluster.longestGapIn(4500)).toBeLessThan(3500)
    expect(cluster.leaderOf('single', 0)).toBe(victim)
    await cluster.simulation.runFor(3000)
    expect(cluster.standingOf(victim).steppedBackFor).toBe('disk')
    await cluster.expectRest()
  })
})

describe('a leader that no other node can connect to', () => {
  test.each(roles.flatMap((role) => [[dataPort], [dataPort, controlPort]].map((ports) => ({ role, ports }))))(
    'steps back within 3.5 s, and returns as a follower: $role, ports $ports',
    async ({ role, ports }) => {
      const cluster = await Cluster.start()
      const victim = nodeIn(cluster, role)
      cluster.block(victim, ...ports)
      expect(await cluster.longestGapIn(4000)).toBeLessThan(3500)
      expect(cluster.standingOf(victim).steppedBackFor).toBe('unreachable')
      await cluster.simulation.runFor(15_000)
      expect(cluster.fencedIds).toEqual([])
      expect(cluster.events.filter((event) => !event.includes('controller'))).toEqual(['broker stepped back'])
      await cluster.expectRest()
    },
  )

  test('passes the quorum on if only its controller port is blocked', async () => {
    const cluster = await Cluster.start()
    cluster.block(cluster.controller, controlPort)
    expect(await cluster.longestGapIn(6000)).toBeLessThan(1500)
    expect(cluster.events).toEqual(['became the controller'])
    await cluster.expectRest()
  })
})

import { readFileSync } from 'node:fs'
import { copyFile, glob, mkdir, mkdtemp, rm, stat, statfs } from 'node:fs/promises'
import { freemem } from 'node:os'
import { basename, join } from 'node:path'
import { ClusterProcesses } from '../../test/support/processes/cluster-processes.ts'
import { kafkaSystem } from '../../test/support/processes/kafka-system.ts'
import type { RunningProgram } from '../../test/support/processes/programs.ts'
import { settingsOf } from '../flags.ts'
import { megabyte } from '../rig/machine.ts'
import { clockMs, sleep } from '../rig/waiting.ts'
import { createTopic, describeCluster, type TopicConfigs } from './admin.ts'
import type { Caps } from './caps.ts'
import { Disk } from './disk.ts'
import { hostOf, Network } from './network.ts'
import type { CloudOptions, System } from './options.ts'
import { endsWithParent, run } from './programs.ts'

/** Everything that the measuring process is told. */
export interface Job {
  readonly options: CloudOptions
  /** A temporary directory, which has the compiled programs. */
  readonly directory: string
  /** Rookery's bundled command line. */
  readonly program: string
  /** Kafka's jars; undefined if no case needs them. */
  readonly jars: string | undefined
  /** Rookery's commit, and Kafka's version. */
}

/** The machines of a case. Distances are round trips, and 1 ms when left out. */
export interface Layout {
  readonly nodes: 1 | 3
  /** That of `--disk` when left out. */
  readonly caps?: Caps
  readonly betweenMs?: number
  readonly clientsMs?: number
  /** The size of each disk; 12 when left out. */
  readonly gibibytes?: number
  /** Lines of the settings file, for both systems. */
  readonly settings?: readonly string[]
}

/** For thousands of partitions on a slow disk. */
const stopTimeoutMs = 900_000
const httpPort = 9640
const httpPassword = 'bench'
/** Left free on each disk, because Rookery has no journal below 1 GiB, and in memory. */
const spareBytes = 2e9

/** A cluster of Rookery or Kafka. Each node has a network namespace and a disk of its own. */
export class Testbed implements AsyncDisposable {
  readonly job: Job
  readonly system: System
  readonly caps: Caps
  readonly nodeIds: readonly number[]
  readonly disks: Disk[] = []
  network!: Network
  readonly #layout: Layout
  /** The nodes that are meant to run. */
  readonly #nodes = new Map<number, RunningProgram>()
  readonly #cleanUp = new AsyncDisposableStack()
  #directory = ''
  #cluster!: ClusterProcesses

  constructor(job: Job, system: System, layout: Layout, caps: Caps) {
    this.job = job
    this.system = system
    this.caps = caps
    this.nodeIds = [1, 2, 3].slice(0, layout.nodes)
    this.#layout = layout
  }

  /** `name` is the start of the names of the files that `--keep` leaves. */
  async create(name: string): Promise<void> {
    const { directory: programs, options, jars } = this.job
    const { betweenMs = 1, clientsMs = 1, gibibytes = 12 } = this.#layout
    this.#directory = await mkdtemp(join(programs, 'testbed-'))
    this.#cleanUp.defer(() => rm(this.#directory, { recursive: true }))
    this.#cleanUp.defer(() => this.#keepOutput(name))
    this.network = this.#cleanUp.use(new Network(this.#directory, clientsMs))
    await this.network.create(programs, this.nodeIds, betweenMs)
    for (const id of this.nodeIds) {
      const disk = new Disk(this.#pathOf(id, ''), { ...options, programs, caps: this.caps, gibibytes })
      this.disks.push(this.#cleanUp.use(disk))
      await disk.create()
    }
    const cluster = await ClusterProcesses.prepare({
      ...(this.system === 'kafka' ? { system: kafkaSystem(jars!) } : { main: this.job.program }),
      network: this.network,
      disk: { forNode: (id) => ({ folder: this.#pathOf(id, '/data') }) },
      forNode: (id) => ({ config: settingsOf(this.#settingLines(id)) }),
      within: ['setpriv', ...endsWithParent],
    })
    this.#cluster = this.#cleanUp.use(cluster)
    for (const id of this.nodeIds) this.start(id)
    await this.waitFor('the brokers', 120, async () => (await describeCluster()).brokers === this.nodeIds.length)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#cleanUp.disposeAsync()
  }

  /** The processes of the nodes that run. */
  get pids(): number[] {
    return [...this.#nodes.values()].map(({ pid }) => pid)
  }

  start(id: number): void {
    const { program } = this.#cluster.launch(id)
    program.copyOutputTo(this.#pathOf(id, '.log'))
    this.#nodes.set(id, program)
  }

  async stop(id: number, signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    const node = this.#nodes.get(id)
    this.#nodes.delete(id)
    node?.kill(signal)
    await node?.ended(stopTimeoutMs)
  }

  /** Throws if a node has ended by itself. */
  checkNodes(): void {
    for (const [id, { hasEnded }] of this.#nodes) {
      if (hasEnded) throw new Error(`Node ${id} has ended:\n${this.#outputOf(id).slice(-1500)}`)
    }
  }

  /** False if the time is up first. An exception from `isTrue` counts as false, because nodes may be starting. */
  async becomes(seconds: number, isTrue: () => Promise<boolean>): Promise<boolean> {
    for (const deadlineMs = clockMs() + seconds * 1000; clockMs() < deadlineMs; await sleep(200)) {
      this.checkNodes()
      if (await isTrue().catch(() => false)) return true
    }
    return false
  }

  async waitFor(what: string, seconds: number, isTrue: () => Promise<boolean>): Promise<void> {
    if (!(await this.becomes(seconds, isTrue))) throw new Error(`Waited ${seconds} s for ${what}`)
  }

  /** True if every partition, of one topic or of all, has a leader and all its replicas in sync. */
  async isInSync(topic?: string): Promise<boolean> {
    const { partitions } = await describeCluster(topic)
    const { length } = this.nodeIds
    return partitions.length > 0 && partitions.every(({ leaderId, isrSize }) => leaderId > 0 && isrSize === length)
  }

  async createTopic(name: string, partitions: number, configs: TopicConfigs = {}): Promise<void> {
    await createTopic(name, partitions, configs)
    await this.waitFor(`the topic ${name}`, 120, () => this.isInSync(name))
    await sleep(2000) // Replicas make their files after the metadata names them.
  }

  async sync(): Promise<void> {
    await Promise.all(this.disks.map((disk) => disk.sync()))
  }

  /** Takes a topic's segments out of the page cache, as a day of traffic would. Unsynced bytes stay. */
  async evict(topic: string): Promise<void> {
    const files = await Promise.all(this.nodeIds.map((id) => this.#files(id, `${topic}-*/*.log`)))
    await run(join(this.job.directory, 'evict'), ...files.flat())
  }

  /** The size of the files that match a pattern in the log directory, on the node where it is largest. */
  async megabytesOf(pattern: string): Promise<number> {
    const sizes = this.nodeIds.map(async (id) => {
      const stats = await Promise.allSettled((await this.#files(id, pattern)).map((path) => stat(path)))
      return stats.reduce((sum, each) => sum + (each.status === 'fulfilled' ? each.value.size : 0), 0)
    })
    return Math.max(...(await Promise.all(sizes))) / megabyte
  }

  /** True if each node can write so much more. The disks are in memory. */
  async hasRoomFor(megabytes: number): Promise<boolean> {
    const { bavail, bsize } = await statfs(this.disks[0]!.path)
    return Math.min(bavail * bsize - spareBytes, (freemem() - spareBytes) / this.disks.length) > megabytes * megabyte
  }

  /** A metric without labels, by the id of each of Rookery's nodes. A node that is still starting is left out. */
  async metric(name: string): Promise<Map<number, number>> {
    const scrape = async (id: number): Promise<[number, number]> => {
      const headers = { authorization: `Bearer ${httpPassword}` }
      const text = await (await fetch(`http://${hostOf(id)}:${httpPort}/metrics`, { headers })).text()
      const value = new RegExp(`^${name} (\\S+)$`, 'm').exec(text)?.[1]
      if (value === undefined) throw new Error(`Node ${id} has no metric ${name}`)
      return [id, Number(value)]
    }
    const scrapes = await Promise.allSettled([...this.#nodes.keys()].map(scrape))
    // Node 1 is never away, so its failure is not that of a start.
    if (scrapes[0]?.status === 'rejected') throw scrapes[0].reason
    return new Map(scrapes.flatMap((each) => (each.status === 'fulfilled' ? [each.value] : [])))
  }

  /** The warnings and errors that the nodes have logged so far. */
  warningCount(): number {
    const output = this.nodeIds.map((id) => this.#outputOf(id)).join('')
    return output.match(/"level":(?:"warn"|"error"|40|50)|\b(?:WARN|ERROR)\b/g)?.length ?? 0
  }

  #settingLines(id: number): string[] {
    const [host, copies] = [hostOf(id), this.nodeIds.length]
    const http = [`http.host=${host}`, `http.port=${httpPort}`, `http.password=${httpPassword}`]
    return [
      `default.replication.factor=${copies}`,
      `min.insync.replicas=${Math.min(copies, 2)}`,
      `offsets.topic.replication.factor=${copies}`,
      'group.initial.rebalance.delay.ms=0',
      'log.retention.ms=-1',
      ...(this.#layout.settings ?? []),
      ...(this.system === 'rookery' ? [...http, 'http.metrics.max.partitions=0', ...this.job.options.settings] : []),
    ]
  }

  async #files(id: number, pattern: string): Promise<string[]> {
    const paths: string[] = []
    for await (const path of glob(join(this.#pathOf(id, '/data'), pattern))) paths.push(path)
    return paths
  }

  #pathOf(id: number, suffix: string): string {
    return join(this.#directory, `${id}${suffix}`)
  }

  #outputOf(id: number): string {
    return readFileSync(this.#pathOf(id, '.log'), 'utf8')
  }

  async #keepOutput(name: string): Promise<void> {
    const { keep } = this.job.options
    if (keep === undefined) return
    await mkdir(keep, { recursive: true })
    for await (const path of glob(join(this.#directory, '*.log'))) {
      await copyFile(path, join(keep, `${name}-node-${basename(path)}`))
    }
  }
}

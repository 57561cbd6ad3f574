import { loadShareParts } from '../../../../src/broker/coordinators/share/share-service.ts'
import { loadSchedules } from '../../../../src/broker/node/services/schedule-host.ts'
import { Cluster } from '../../../../src/client/engine/index.ts'
import type { MetadataImage } from '../../../../src/control-plane/metadata/index.ts'
import type { Platform, Random } from '../../../../src/foundation/platform/index.ts'
import { PropertyViolation } from '../../simulator/checkers/checker.ts'
import { Site } from '../../simulator/cluster/site.ts'
import { History } from '../../simulator/node/history.ts'
import { sleep } from '../../simulator/node/world.ts'
import { createSimulation, type Simulation } from '../../simulator/platform/index.ts'
import type { SeedOptions } from '../../simulator/presets.ts'
import { Application } from './application.ts'
import type { Procedure } from './guarantees.ts'
import { Judge } from './judge.ts'

// A simulation cannot wait for an import.
await Promise.all([loadShareParts(), loadSchedules(), import('../../../../src/foundation/config/index.ts')])

import { Prng } from '../../simulator/platform/prng.ts'

const settings = [
  'log.retention.check.interval.ms=100',
  'log.initial.task.delay.ms=0',
  'log.cleaner.backoff.ms=200',
  'group.initial.rebalance.delay.ms=0',
  'group.share.min.heartbeat.interval.ms=500',
  'group.share.heartbeat.interval.ms=500',
]

/** The cluster in use, the application on it, and the procedures that are still to come. */
export class Stage {
  readonly simulation: Simulation
  readonly random: Random
  readonly judge = new Judge(() => this.nowMs)
  readonly application: Application
  readonly story: string[] = []
  ahead: readonly Procedure[] = []
  site!: Site
  readonly #observer: Platform
  readonly #history = new History([])
  readonly #options: SeedOptions
  #siteCount = 0

  constructor(options: SeedOptions) {
    this.simulation = createSimulation({ seed: options.seed, tracing: options.recordTrace ? 'lines' : 'none' })
    this.#options = options
    this.#observer = this.simulation.host('observer').platform
    this.random = this.#observer.random
    this.application = new Application(this.simulation.host('application').platform, this.judge, this.tell)
    this.simulation.checkAfterEachEvent(() => {
      if (this.#history.violation !== undefined) throw this.#history.violation
    })
  }

  get nowMs(): number {
    return this.#observer.clock.now()
  }

  get image(): MetadataImage {
    return this.site.servers[0]!.image!
  }

  readonly tell = (...texts: string[]): void => {
    this.story.push(...texts.map((text) => `${new Date(this.nowMs).toISOString().slice(14, 23)} ${text}`))
  }

  chance(share: number): boolean {
    return this.random.float() < share
  }

  pass(ms: number): Promise<undefined> {
    return sleep(this.#observer.timers, ms).then(() => undefined)
  }

  async until(condition: () => boolean): Promise<void> {
    for (const endMs = this.nowMs + 60_000; !condition(); await this.pass(50)) {
      if (this.nowMs > endMs) throw new PropertyViolation('a procedure ends', `No end of the wait for ${condition}`)
    }
  }

  /** Starts an empty cluster. Three nodes cost more, so only a rescue and a few other seeds get them. */
  async open({ isUsed = true } = {}): Promise<Site> {
    const leaves = this.ahead.findIndex((each) => each.startsWith('restore'))
    const nodeCount =
      this.ahead.slice(0, leaves < 0 ? undefined : leaves).includes('rescue') || this.chance(0.08) ? 3 : 1
    const loggerOf = (name: string) => this.#options.createLogger?.(name, this.#observer.clock)
    const keepsLagTime = new Prng(this.#options.seed, 'lag time').chance(0.5)
    const drawn = [...settings, ...(keepsLagTime ? ['replica.lag.time.max.ms=30000'] : [])]
    const site = new Site(this.simulation, this.#history, 'abcdefgh'[this.#siteCount++]!, nodeCount, drawn, {
      loggerOf,
    })
    if (isUsed) this.site = site
    await this.startNodes(site)
    return site
  }

  async startNodes(site = this.site): Promise<void> {
    for (const server of site.servers) server.start()
    await this.until(() => site.servers.every(({ isUp }) => isUp))
    await this.untilWhole(site)
  }

  async stopNodes(): Promise<void> {
    const { servers } = this.site
    if (servers.length === 1 && this.chance(0.5)) return await servers[0]!.stop()
    await this.pass(0)
    for (const server of servers) server.end(false)
  }

  /** Until every node knows that all replicas are in sync. */
  async untilWhole({ servers } = this.site): Promise<void> {
    await this.pass(20)
    await this.until(() =>
      servers.every(({ image }) => {
        const partitions = [...image!.topics.all()].flatMap((topic) => topic.partitions)
        const isServing = servers.every((_, index) => image!.cluster.broker((index + 1) as never)?.fenced === false)
        return (
          isServing && partitions.every(({ leader, isr, replicas }) => leader >= 0 && isr.length === replicas.length)
        )
      }),
    )
  }

  connect(platform: Platform, site = this.site): Promise<Cluster> {
    return Cluster.connect({ platform, bootstrapServers: site.address, timeoutMs: 20_000, isolation: 'read_committed' })
  }

  async ask<T>(work: (cluster: Cluster) => Promise<T>): Promise<T> {
    const cluster = await this.connect(this.#observer)
    return await cluster.retrying(() => work(cluster)).finally(() => cluster.close())
  }

  /** Runs the application for a while, with `during` beside it. */
  async runApplication(during?: () => Promise<void>): Promise<void> {
    this.tell('the application runs')
    const running = await this.application.start(this.site.address)
    await Promise.all([running.write(3 + this.random.int(5)), during && this.pass(this.random.int(400)).then(during)])
    await running.stop(1 + this.random.int(3))
  }
}

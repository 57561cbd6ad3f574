import { loadShareParts } from '../../../../src/broker/coordinators/share/share-service.ts'
import { loadSchedules } from '../../../../src/broker/node/services/schedule-host.ts'
import { loadTiering } from '../../../../src/broker/node/tiering/tiering-loading.ts'
import { Cluster } from '../../../../src/client/engine/index.ts'
import { RookeryError } from '../../../../src/foundation/base/index.ts'
import type { ObjectStore, Platform, Random } from '../../../../src/foundation/platform/index.ts'
import { Backup, type BackupResult, restore } from '../../../../src/operations/backup/index.ts'
import { PropertyViolation } from '../../simulator/checkers/checker.ts'
import { readServed, type Said, type Served } from '../../simulator/checkers/copy-judge.ts'
import { Site } from '../../simulator/cluster/site.ts'
import { logDirectory } from '../../simulator/node/directory-watch.ts'
import { History } from '../../simulator/node/history.ts'
import { sleep } from '../../simulator/node/world.ts'
import { createSimulation, type SimulatedHost, type Simulation } from '../../simulator/platform/index.ts'
import type { SeedOptions } from '../../simulator/presets.ts'
import { faultyStore, type Objects } from '../copies/faulty-store.ts'

// A simulation cannot wait for an import.
await Promise.all([
  loadShareParts(),
  loadSchedules(),
  loadTiering(),
  import('../../../../src/foundation/config/index.ts'),
])

/** With the smallest fetches that a broker allows, a few kilobytes take as many round trips as a large topic. */
const sourceSettings = [
  'fetch.max.bytes=1024',
  'log.cleaner.backoff.ms=200',
  'log.retention.check.interval.ms=500',
  'log.initial.task.delay.ms=0',
]
const tieringSettings = [
  'log.local.min.free.percent=0',
  'remote.log.storage.system.enable=true',
  'remote.log.storage.url=/bucket',
  'remote.log.manager.task.interval.ms=500',
  'remote.log.copy.interval.ms=1000',
]

export interface Hardships {
  /** Added to each way between the command and the source. */
  readonly delayMs?: number | undefined
  /** The command's clock is ahead by so much. */
  readonly shiftMs?: number | undefined
  /** The command is killed after this time. */
  readonly killMs?: number | undefined
  /** These listings of the backup's store, counted from 1, are empty. */
  readonly emptyListings?: readonly number[] | undefined
}

/** `result` is undefined if the command has failed or was killed. */
export type Ended<T> = Said & { readonly result: T | undefined }

interface Process {
  readonly platform: Platform
  readonly store: ObjectStore
  readonly say: (text: string) => void
}

type BackupFlags = Partial<
  Pick<Parameters<typeof Backup.open>[0], 'keepMs' | 'shortensKeep' | 'acceptsLoss' | 'topics'>
>

/** A source of one node, a backup's store, and a machine for commands. */
export class Stage {
  readonly simulation: Simulation
  readonly observer: Platform
  readonly random: Random
  readonly source: Site
  readonly objects: Objects = new Map()
  readonly uploads: Objects = new Map()
  /** So many of the source's next listings of `uploads` are empty. */
  emptyUploadListings = 0
  readonly story: string[] = []
  /** A directory takes the times of its objects from the command's machine. A bucket has a clock of its own. */
  storeKind: 'bucket' | 'directory' = 'bucket'
  readonly #history = new History([])
  readonly #options: SeedOptions
  #siteCount = 0

  constructor(options: SeedOptions) {
    this.#options = options
    this.simulation = createSimulation({ seed: options.seed, tracing: options.recordTrace ? 'lines' : 'none' })
    this.observer = this.simulation.host('observer').platform
    this.random = this.observer.random
    this.source = this.#newSite('s', [...sourceSettings, ...tieringSettings])
    this.simulation.checkAfterEachEvent(() => {
      if (this.#history.violation !== undefined) throw this.#history.violation
    })
  }

  /** Starts the source, and runs `script` in virtual time. */
  run<T>(script: () => Promise<T>): Promise<T> {
    return this.simulation.run(this.start(this.source).then(script), { maxVirtualMs: 1_800_000 })
  }

  get nowMs(): number {
    return this.observer.clock.now()
  }

  chance(share: number): boolean {
    return this.random.float() < share
  }

  pick<T>(choices: readonly T[]): T {
    return choices[this.random.int(choices.length)]!
  }

  async pass(ms: number): Promise<undefined> {
    await sleep(this.observer.timers, ms)
  }

  async until(condition: () => boolean): Promise<void> {
    for (const endMs = this.nowMs + 120_000; !condition(); await this.pass(20))
      if (this.nowMs > endMs) throw new PropertyViolation('everything goes on', `No end of the wait for ${condition}`)
  }

  tell(text: string): void {
    this.story.push(`${new Date(this.nowMs).toISOString().slice(11, 23)} ${text}`)
  }

  async start({ servers: [server] }: Site): Promise<void> {
    server!.start()
    await this.until(() => server!.isUp)
  }

  /** Stops the source in order, lets `change` work on its disk, and starts it again. */
  async restartSource(change: (disk: SimulatedHost['disk']) => unknown): Promise<void> {
    const [server] = this.source.servers
    await server!.stop()
    await change(server!.host.disk)
    await this.start(this.source)
  }

  /** As a replaced disk does to a partition with one replica. */
  losePartition(name: string): Promise<void> {
    this.tell(`the source loses ${name}`)
    return this.restartSource((disk) => disk.loseFile(`${logDirectory}/${name}`))
  }

  async startTarget(): Promise<Site> {
    const site = this.#newSite('abcdefghij'[this.#siteCount++]!, [])
    await this.start(site)
    return site
  }

  #newSite(letter: string, settings: readonly string[]): Site {
    return new Site(this.simulation, this.#history, letter, 1, settings, {
      loggerOf: (name) => this.#options.createLogger?.(name, this.observer.clock),
      storeOf: (platform) => {
        const store = faultyStore(this.uploads, platform, () => false)
        const isEmpty = (prefix: string) => /\/\d+\/\d+\/$/.test(prefix) && this.emptyUploadListings-- > 0
        return { ...store, list: async (prefix, options) => (isEmpty(prefix) ? [] : store.list(prefix, options)) }
      },
    })
  }

  connect(platform: Platform, site = this.source): Promise<Cluster> {
    return Cluster.connect({ platform, bootstrapServers: site.address, timeoutMs: 20_000 })
  }

  /** Reads those of the topics that the site has. */
  read(site: Site, topics: readonly string[]): Promise<Served[]> {
    const there = topics.filter((name) => site.servers[0]!.image!.topics.byName(name) !== undefined)
    return readServed(this.observer, site.address, there)
  }

  /** Runs a command in a process of its own. */
  async command<T>(name: string, hardships: Hardships, run: (process: Process) => Promise<T>): Promise<Ended<T>> {
    const { delayMs = 0, shiftMs = 0, killMs, emptyListings = [] } = hardships
    const { network } = this.simulation
    const host = this.simulation.host('operator')
    const { platform, process } = host
    const lines: string[] = []
    const say = (text: string) => {
      lines.push(text)
      this.tell(`  ${text}`)
    }
    this.tell(`${name} ${JSON.stringify(hardships)}`)
    network.delay('operator', 's1', delayMs)
    network.delay('s1', 'operator', delayMs)
    host.jumpClock(shiftMs)
    const { clock } = this.storeKind === 'bucket' ? this.observer : platform
    const sound = faultyStore(this.objects, { ...platform, clock }, () => false)
    let listings = 0
    const list: ObjectStore['list'] = async (...args) => (emptyListings.includes(++listings) ? [] : sound.list(...args))
    const running = run({ platform, store: { ...sound, list }, say }).catch((error: unknown) => {
      if (process!.isDead) return undefined
      if (!(error instanceof RookeryError)) throw error
      return void say(error.message)
    })
    const result = await (killMs === undefined ? running : Promise.race([running, this.pass(killMs)]))
    await this.pass(0)
    host.kill()
    host.jumpClock(-shiftMs)
    host.restart()
    this.tell(result === undefined ? '  it has failed, or was killed' : '  it has ended')
    return { exitCode: result === undefined ? 1 : 0, lines, result }
  }

  /** With `onSnapshot`, the backup follows the source until it is killed. */
  backUp(hardships: Hardships = {}, flags: BackupFlags = {}, onSnapshot?: (result: BackupResult) => void) {
    return this.command(onSnapshot ? 'backup --follow' : 'backup', hardships, async ({ platform, store, say }) => {
      const backup = await Backup.open({
        source: await this.connect(platform),
        store,
        topics: [],
        ...flags,
        onNotice: say,
      })
      if (onSnapshot !== undefined) return void (await backup.follow(1500, onSnapshot))
      const result = await backup.once()
      for (const { name, reason } of result.failedTopics) say(`Topic ${name} was not backed up. ${reason}`)
      for (const { name, reason } of result.lostPartitions) say(`${name} has lost records in the cluster. ${reason}`)
      return result
    })
  }

  restore(site: Site, hardships: Hardships = {}, selection: { untilMs?: number | undefined; topics?: string[] } = {}) {
    const until = selection.untilMs === undefined ? '' : ` --until ${new Date(selection.untilMs).toISOString()}`
    return this.command(`restore${until}`, hardships, async ({ platform, store, say }) => {
      const options = { store, topics: [], ...selection, verifies: true, keepsRecords: true, onNotice: say }
      const restoration = await restore({ ...options, target: await this.connect(platform, site) })
      for (const text of restoration.leftOut) say(text)
      return restoration
    })
  }
}

/** Runs a script on a stage of seed 1. */
export function onStage(script: (stage: Stage) => Promise<void>): Promise<void> {
  const stage = new Stage({ seed: 1 })
  return stage.run(() => script(stage))
}

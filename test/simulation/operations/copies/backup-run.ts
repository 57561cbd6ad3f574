/**
 * One or two backup jobs, which are killed at random, copy a changing cluster into a store that fails and hangs. With an
 * even seed the store also loses and damages objects.
 */

import { loadShareParts } from '../../../../src/broker/coordinators/share/share-service.ts'
import { RookeryError } from '../../../../src/foundation/base/index.ts'
import type { Platform } from '../../../../src/foundation/platform/index.ts'
import { Backup, type BackupResult, restore, verifyBackup } from '../../../../src/operations/backup/index.ts'
import { PropertyViolation } from '../../simulator/checkers/checker.ts'
import { Site } from '../../simulator/cluster/site.ts'
import { History } from '../../simulator/node/history.ts'
import { sleep } from '../../simulator/node/world.ts'
import { createSimulation, type Simulation } from '../../simulator/platform/index.ts'
import { ChangingCluster } from './changing-cluster.ts'
import { faultyStore, type Objects } from './faulty-store.ts'

// Virtual time would pass while the module loads.
await loadShareParts()

const intervalMs = 3000
const keepMs = 40_000
const faultsMs = 50_000
/** Enough rounds for a job to read back all objects. */
const calmMs = 21_000

type Report = BackupResult & { readonly reportedMs: number }

interface Job {
  readonly topics: readonly string[]
  readonly reports: Report[]
  /** The job of the calm time. */
  backup?: Backup
}

/** Throws `PropertyViolation`. */
export function runBackups(seed: number) {
  return new BackupRun(seed).run()
}

class BackupRun {
  readonly #simulation: Simulation
  readonly #history = new History([])
  readonly #observer: Platform
  readonly #source: Site
  readonly #cluster = new ChangingCluster()
  readonly #objects: Objects = new Map()
  readonly #losesObjects: boolean
  readonly #jobs: readonly Job[]
  #hasFaults = true
  #kills = 0

  constructor(seed: number) {
    this.#simulation = createSimulation({ seed, tracing: 'none' })
    this.#observer = this.#simulation.host('observer').platform
    this.#source = new Site(this.#simulation, this.#history, 's', 1)
    this.#losesObjects = seed % 2 === 0
    const selections = [[[], ['b*']], [['a*'], ['b*']], [[]], [[], []]][Math.floor(seed / 2 + 1) % 4]!
    this.#jobs = selections.map((topics) => ({ topics, reports: [] }))
    this.#simulation.checkAfterEachEvent(() => {
      if (this.#history.violation !== undefined) throw this.#history.violation
    })
  }

  async run() {
    const simulation = this.#simulation
    const { clock, timers } = this.#observer
    await this.#start(this.#source)
    const work = Promise.all([
      this.#change(),
      this.#damage(),
      ...this.#jobs.map((job, index) => this.#keepKilling(job, index)),
    ])
    work.catch((error: Error) => this.#history.fail(error))
    await simulation.runFor(faultsMs)
    this.#hasFaults = false
    await simulation.run(work)
    await simulation.runFor(calmMs)
    const damage = this.#jobs.map(({ backup }) => backup!.problems.damage!)
    for (const index of this.#jobs.keys()) simulation.host(`backup${index}`).kill()
    this.#source.servers[0]!.end(false)
    const limitMs = clock.now() - keepMs

    const store = faultyStore(this.#objects, this.#observer, () => false)
    const { problems, isNewestIntact } = await simulation.run(verifyBackup({ store, topics: [] }, timers))
    const saved = this.#jobs.flatMap(
      ({ reports }) => reports.findLast(({ reportedMs }) => reportedMs > clock.now() - calmMs)?.topics ?? [],
    )
    const unsaved = this.#cluster.topics.filter((name) => !saved.includes(name))
    if (!isNewestIntact || unsaved.length > 0) throw new PropertyViolation('backups go on', `${problems} ${unsaved}`)
    if (!this.#losesObjects && (problems.length > 0 || damage.some((count) => count > 0))) {
      throw new PropertyViolation(
        'what was saved is restored',
        `The store has lost nothing, but: ${problems} ${damage}`,
      )
    }
    let restoredTopics = 0
    const all = this.#jobs.flatMap(({ reports }) => reports)
    const oldest = this.#jobs.flatMap(({ reports }) => reports.find(({ timeMs }) => timeMs > limitMs) ?? [])
    const newest = { ...all.toSorted((left, right) => left.timeMs - right.timeMs).at(-1)!, topics: saved }
    for (const [index, report] of [...oldest, newest].entries()) {
      const loss = await this.#findLoss(report, 'abc'[index]!)
      if (loss === undefined) restoredTopics += report.topics.length
      else if (problems.length === 0 || report === newest)
        throw new PropertyViolation('what was saved is restored', loss)
      else if (!damage.some((count) => count > 0)) throw new PropertyViolation('a job that is unwell says so', loss)
    }
    return { reports: all.length, restoredTopics, deletedTopics: this.#cluster.deletedTopics, kills: this.#kills }
  }

  async #start(site: Site): Promise<void> {
    site.servers[0]!.start()
    await this.#simulation.runUntil(() => site.servers[0]!.isUp)
  }

  async #change(): Promise<void> {
    const { timers, random } = this.#observer
    // A share group's reset waits after the deletion of a topic.
    const cluster = (await this.#source.connect(this.#observer)).sibling(30_000)
    // A cluster without an internal topic cannot tell the deletion of its last topic from a loss.
    await cluster.coordinatorOf('billing')
    for (; this.#hasFaults; await sleep(timers, random.int(500))) await this.#cluster.step(cluster)
    cluster.close()
  }

  async #damage(): Promise<void> {
    const { timers, random } = this.#observer
    for (; this.#hasFaults && this.#losesObjects; await sleep(timers, random.int(6000))) {
      const recent = [...this.#objects].slice(-20)
      const [key, object] = recent[random.int(20)] ?? []
      if (key === undefined || object === undefined) continue
      const content = Buffer.from(object.content)
      // The first bytes of a snapshot and the last of a slice hold the format, and a newer one is refused.
      const position = 13 + random.int(Math.max(1, content.length - 20))
      content[position] = content[position]! ^ 1
      const changed = [undefined, content, content.subarray(0, random.int(content.length - 1))][random.int(3)]
      if (changed === undefined) this.#objects.delete(key)
      else this.#objects.set(key, { ...object, content: changed })
    }
  }

  /** Leaves a job running when the faults end. */
  async #keepKilling(job: Job, index: number): Promise<void> {
    const { random, timers, clock } = this.#observer
    const host = this.#simulation.host(`backup${index}`)
    for (;;) {
      const { process, platform } = host
      const isLast = !this.#hasFaults
      const run = async () => {
        const store = faultyStore(this.#objects, platform, () => this.#hasFaults, 0.001)
        const source = await this.#source.connect(platform)
        // The second job states a shorter time, which must not apply once the first has written.
        const ownKeepMs = index > 0 && this.#jobs[0]!.reports.length > 0 && !this.#losesObjects ? keepMs / 10 : keepMs
        job.backup = await Backup.open({
          source,
          store,
          topics: job.topics,
          keepMs: ownKeepMs,
          onNotice: () => undefined,
        })
        await job.backup.follow(intervalMs, (result) => job.reports.push({ ...result, reportedMs: clock.now() }))
      }
      run().catch((error: Error) => {
        if (process!.isDead || (error instanceof RookeryError && !isLast)) return
        this.#history.fail(new PropertyViolation('backups go on', `${error.stack}`))
      })
      if (isLast) return
      for (let steps = random.int(200); steps > 0 && this.#hasFaults; steps--)
        await sleep(timers, 100 + random.int(100))
      host.kill()
      this.#kills++
      await sleep(timers, random.int(500))
      host.restart()
    }
  }

  /** Restores to the time of the report, into a new cluster. A refusal is a loss too. */
  async #findLoss(report: Report, letter: string): Promise<string | undefined> {
    const site = new Site(this.#simulation, this.#history, letter, 1)
    await this.#start(site)
    const work = async () => {
      const target = await site.connect(this.#observer)
      const store = faultyStore(this.#objects, this.#observer, () => true)
      try {
        const options = { store, target, topics: [], untilMs: report.timeMs, verifies: true, keepsRecords: true }
        await restore({ ...options, onNotice: () => undefined })
        return await this.#cluster.findLoss(target, report)
      } catch (error) {
        if (!(error instanceof RookeryError && error.code === 'BACKUP_UNUSABLE')) throw error
        return error.message
      } finally {
        target.close()
      }
    }
    const loss = await this.#simulation.run(work())
    site.servers[0]!.end(false)
    return loss
  }
}

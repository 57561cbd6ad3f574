/**
 * Three queues without a group's name, with workers of their own that are never frozen. One is cleared over a slow line, and has a
 * second group for a while. One runs a job at a time while its workers are cut off. The group of the third is deleted.
 */
import { type Cluster, deleteGroup, fetchShareOffsets } from '../../../../../src/client/engine/index.ts'
import { rangesOf, readRanges } from '../../../../../src/client/jobs/index.ts'
import type { JobHandler, Worker, WorkOptions } from '../../../../../src/client/queue/index.ts'
import { openQueueOn } from '../../../../../src/client/queue/queue.ts'
import { workOn } from '../../../../../src/client/queue/worker.ts'
import type { RookeryError } from '../../../../../src/foundation/base/index.ts'
import { pauseUnlessAborted } from '../../../../../src/foundation/platform/index.ts'
import type { Site } from '../../../simulator/cluster/site.ts'
import { sleep } from '../../../simulator/node/world.ts'
import type { Simulation } from '../../../simulator/platform/index.ts'
import { unlessFault } from './scripts.ts'

export const sideQueues = { swept: 'swept', keyed: 'keyed', abandoned: 'abandoned' } as const
const { swept, keyed, abandoned } = sideQueues
const keyedWorkers = ['keyed0', 'keyed1']

export class SideQueues {
  readonly counts = {
    slowClears: 0,
    sweptJobs: 0,
    refusedClears: 0,
    deletedGroups: 0,
    cutWorkers: 0,
    keyedJobs: 0,
    keyedAborts: 0,
  }
  readonly #simulation: Simulation
  readonly #site: Site
  readonly #target: { bootstrapServers: string; timeoutMs: number }
  readonly #onViolation: (message: string) => void
  /** The offsets of `swept` whose handlers have ended, and whose locks were never lost. */
  readonly #done = new Set<number>()
  readonly #lost = new Set<number>()
  /** The time in which the second group is known to read `swept`. */
  readonly #audit = { fromMs: Number.POSITIVE_INFINITY, untilMs: Number.POSITIVE_INFINITY }
  readonly #workers: Worker[] = []

  constructor(simulation: Simulation, site: Site, timeoutMs: number, onViolation: (message: string) => void) {
    this.#simulation = simulation
    this.#site = site
    this.#target = { bootstrapServers: site.address, timeoutMs }
    this.#onViolation = onViolation
  }

  /** Call before the faults begin. The result runs the workload. */
  async prepare(cluster: Cluster): Promise<(endMs: number) => Promise<unknown>> {
    const { timers, random } = cluster.platform
    const [sweptQueue, keyedQueue] = [await this.#open('app', swept), await this.#open('app', keyed)]
    await keyedQueue.setLimits({ running: 1 })
    await Promise.all([this.#startSweptWorker(), ...this.#startKeyedWorkers()])
    const add = async (endMs: number) => {
      for (let round = 0; this.#simulation.nowMs < endMs; round++) {
        // Each id comes several times, and gets through again only if a clear has freed it.
        const ids = Array.from({ length: 12 }, (_, index) => `id-${4 * round + index}`)
        await sweptQueue.addMany(ids.map((id) => ({ value: id, id, unique: { for: '2h' } }))).catch(unlessFault)
        await keyedQueue.add(round).catch(unlessFault)
        await sleep(timers, 500 + random.int(1000))
      }
    }
    return (endMs) =>
      Promise.all([
        add(endMs),
        this.#clearSlowly(endMs),
        this.#cutWorkers(endMs),
        this.#addGroup(cluster),
        this.#abandon(cluster),
      ])
  }

  /** Call after the faults. */
  async judge(cluster: Cluster): Promise<void> {
    await Promise.all(this.#workers.map((worker) => worker.stop({ timeoutMs: 0 })))
    const lastOffsets = new Map<string, number>()
    await readRanges(cluster, await rangesOf(cluster, swept), ({ value, offset }) => {
      const before = lastOffsets.get(`${value}`) ?? -1
      if (this.#done.has(before) && !this.#lost.has(before))
        this.#onViolation(`a job runs or is cleared: ${value} has run at offset ${before}, and its id was freed too`)
      lastOffsets.set(`${value}`, offset)
    })
  }

  #open(host: string, topic: string) {
    return openQueueOn(this.#simulation.host(host).platform, { ...this.#target, topic })
  }

  #work(host: string, options: Omit<WorkOptions, 'bootstrapServers'>, handler: JobHandler) {
    return workOn(this.#simulation.host(host).platform, { ...this.#target, onError() {}, ...options }, handler)
  }

  async #startSweptWorker(): Promise<void> {
    const { timers, random } = this.#simulation.host('sweeper').platform
    const onError: WorkOptions['onError'] = (_error, job) => job && this.#lost.add(job.offset)
    const handle: JobHandler = async (job) => {
      await sleep(timers, random.int(800))
      this.#done.add(job.offset)
    }
    this.#workers.push(await this.#work('sweeper', { topic: swept, onError }, handle))
  }

  async #clearSlowly(endMs: number): Promise<void> {
    const { timers, random } = this.#simulation.host('slow').platform
    const queue = await this.#open('slow', swept).catch(unlessFault)
    for (const { host } of this.#site.servers) this.#simulation.network.delay('slow', host.name, 60)
    while (queue && this.#simulation.nowMs < endMs) {
      const startMs = this.#simulation.nowMs
      const result = await queue.clear('waiting').catch((error: RookeryError) => {
        if (error.message.includes('would lose its jobs too')) this.counts.refusedClears++
        return unlessFault(error)
      })
      this.counts.slowClears += Number(!!result)
      this.counts.sweptJobs += result ? result.cleared : 0
      if (result && startMs > this.#audit.fromMs && this.#simulation.nowMs < this.#audit.untilMs)
        this.#onViolation('a second group keeps its jobs: a clear has succeeded beside it')
      await sleep(timers, random.int(500))
    }
  }

  /** In half of the seeds, so that the others have time for many clears. */
  async #addGroup(cluster: Cluster): Promise<void> {
    const { timers, random } = cluster.platform
    if (random.int(2) === 0) return
    await sleep(timers, random.int(5000))
    const options = { topic: swept, group: 'audit', from: 'earliest' } as const
    const worker = await this.#work('auditor', options, () => {
      this.#audit.fromMs = Math.min(this.#audit.fromMs, this.#simulation.nowMs)
    }).catch(unlessFault)
    await sleep(timers, 3000 + random.int(3000))
    if (worker) await worker.stop().catch(unlessFault)
    this.#audit.untilMs = this.#simulation.nowMs
    await deleteGroup(cluster, 'audit').catch(unlessFault)
  }

  /** The group is renamed to the topic's name, by deleting the old one. */
  async #abandon(cluster: Cluster): Promise<void> {
    const attempt = async () => {
      await (await this.#open('app', abandoned)).add('done')
      const worker = await this.#work('auditor', { topic: abandoned, group: 'former' }, () => undefined)
      await sleep(cluster.platform.timers, 1000 + cluster.platform.random.int(5000)).then(() => worker.stop())
      if (!(await fetchShareOffsets(cluster, 'former'))[0]?.startOffset) return
      await deleteGroup(cluster, 'former')
      this.counts.deletedGroups++
      await this.#work('auditor', { topic: abandoned }, () => undefined)
      this.#onViolation('a renamed group must choose: its worker has started beside the finished jobs of a deleted one')
    }
    await attempt().catch(unlessFault)
  }

  #startKeyedWorkers(): Promise<unknown>[] {
    const running = new Set<Parameters<JobHandler>[0]>()
    return keyedWorkers.map(async (name) => {
      const { timers, random } = this.#simulation.host(name).platform
      const handle: JobHandler = async (job) => {
        const other = [...running].find(({ signal }) => !signal.aborted)
        if (other) this.#onViolation(`one job at a time: offset ${job.offset} has begun beside ${other.offset}`)
        running.add(job)
        await pauseUnlessAborted(timers, random.int(2) * random.int(6000), job.signal)
        running.delete(job)
        this.counts[job.signal.aborted ? 'keyedAborts' : 'keyedJobs']++
      }
      this.#workers.push(await this.#work(name, { topic: keyed, concurrency: 2 }, handle))
    })
  }

  async #cutWorkers(endMs: number): Promise<void> {
    const { network } = this.#simulation
    const { timers, random } = this.#simulation.host('app').platform
    while (this.#simulation.nowMs < endMs) {
      await sleep(timers, random.int(3000))
      const name = keyedWorkers[random.int(keyedWorkers.length)]!
      const brokers = this.#site.servers.map(({ host }) => host.name)
      this.counts.cutWorkers++
      if (random.int(4) === 0) network.resetConnections(name)
      else network.partition([name], brokers)
      await sleep(timers, random.int(5000))
      for (const broker of brokers) {
        network.heal(name, broker)
        network.heal(broker, name)
      }
    }
  }
}

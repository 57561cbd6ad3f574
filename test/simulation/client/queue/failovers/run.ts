/**
 * Real workers run long and short jobs while their leaders stop, die, move and are cut off. The guarantee: while a worker
 * lives and reaches the next leader, its job does not begin again, and its signal is not aborted.
 *
 * `LeaderJudge` compares the logged causes with the faults.
 *
 * Some seeds end with an unclean election. Jobs may repeat then, but those that are added afterwards must run.
 */

import { loadShareParts } from '../../../../../src/broker/coordinators/share/share-service.ts'
import { loadSchedules } from '../../../../../src/broker/node/services/schedule-host.ts'
import { loadDataThreads } from '../../../../../src/broker/node/threads/threads-loading.ts'
import {
  alterReassignments,
  alterTopicSettings,
  Cluster,
  createTopics,
  electLeaders,
} from '../../../../../src/client/engine/index.ts'
import type { Job, Worker } from '../../../../../src/client/queue/index.ts'
import { openQueueOn } from '../../../../../src/client/queue/queue.ts'
import { workOn } from '../../../../../src/client/queue/worker.ts'
import { RookeryError } from '../../../../../src/foundation/base/index.ts'
import { PropertyViolation } from '../../../simulator/checkers/checker.ts'
import { Site } from '../../../simulator/cluster/site.ts'
import { History } from '../../../simulator/node/history.ts'
import type { Server } from '../../../simulator/node/server.ts'
import { sleep } from '../../../simulator/node/world.ts'
import { createSimulation, type Simulation } from '../../../simulator/platform/index.ts'
import { Prng } from '../../../simulator/platform/prng.ts'
import { type JudgedFault, LeaderJudge } from './leader-judge.ts'

// Virtual time would pass while the modules load.
await Promise.all([loadShareParts(), loadSchedules(), loadDataThreads()])

const faultCount = 4
const group = 'workers'
/** Well below the 10 s that a leader waits for a worker that does not claim. */
const maxPauseMs = 3000

interface Task {
  readonly id: number
  readonly durationMs: number
  readonly failures: number
}

/** One start of a worker. */
interface Process {
  readonly host: string
  worker?: Worker
  isKilled: boolean
}

/** Throws the first violation. */
export function runFailovers(seed: number, threads = false) {
  return new FailoverRun(seed, threads).run()
}

class FailoverRun {
  readonly #simulation: Simulation
  readonly #history = new History([])
  readonly #judge = new LeaderJudge((violation) => this.#history.fail(violation))
  readonly #random: Prng
  readonly #site: Site
  readonly #target: { bootstrapServers: string[]; topic: string; timeoutMs: number }
  readonly #partitionCount: number
  readonly #maxRunning: number | undefined
  readonly #processes: Process[] = []
  /** The last process that has begun each attempt of a task. */
  readonly #begunBy = new Map<string, Process>()
  readonly #running = new Set<{ readonly process: Process; readonly partition: number }>()
  readonly #unfinished = new Set<number>()
  readonly #done = new Set<number>()
  readonly #counts = { jobs: 0, runningInFault: 0, stops: 0, kills: 0, moves: 0, cuts: 0, outages: 0, unclean: 0 }
  #cluster!: Cluster
  #queue!: Awaited<ReturnType<typeof openQueueOn>>
  #isAdding = true
  #isOutage = false
  #mayRepeat = false

  constructor(seed: number, threads: boolean) {
    const random = new Prng(seed, 'failovers')
    this.#random = random
    this.#simulation = createSimulation({ seed, tracing: 'none' })
    this.#site = new Site(this.#simulation, this.#history, 's', random.chance(0.3) ? 1 : 3, [], {
      threads,
      loggerOf: () => this.#judge.logger,
      moreOptions: { onAssembled: ({ coordination }) => this.#judge.watch(coordination) },
    })
    const bootstrapServers = this.#site.servers.map(({ host }) => host.name)
    this.#target = { bootstrapServers, topic: 'jobs', timeoutMs: random.pick([8000, 30_000]) }
    this.#partitionCount = random.pick([1, 1, 3])
    this.#maxRunning = random.chance(0.25) ? 4 : undefined
  }

  async run() {
    let hasEnded = false
    const script = this.#script().catch((error: Error) => this.#history.fail(error))
    void script.then(() => {
      hasEnded = true
    })
    await this.#simulation.runUntil(() => hasEnded || this.#history.violation !== undefined, {
      maxVirtualMs: 1_800_000,
    })
    if (this.#history.violation !== undefined) throw this.#history.violation
    return { ...this.#counts, leaderChanges: this.#judge.changeCount }
  }

  async #script(): Promise<void> {
    await this.#setUp()
    const adding = this.#addJobs()
    for (let count = 0; count < faultCount; count++) {
      await this.#sleep(this.#random.between(1000, 4000))
      await this.#until('the replicas catch up', () =>
        this.#partitions.every((each) => each.isr.length === each.replicas.length),
      )
      this.#judge.checkAllLogged()
      this.#counts.runningInFault += this.#running.size
      await this.#fault()
    }
    this.#isAdding = false
    await adding
    await this.#until('every job ends', () => this.#unfinished.size === 0)
    if (this.#site.servers.length > 1 && this.#random.chance(0.3)) await this.#electUncleanly()
    this.#judge.checkAllLogged()
  }

  async #setUp(): Promise<void> {
    const { servers } = this.#site
    const { platform } = this.#simulation.host('app')
    for (const server of servers) server.start()
    await Promise.all(servers.map((server) => server.whenUp()))
    const bootstrapServers = this.#target.bootstrapServers.join()
    this.#cluster = await Cluster.connect({ platform, bootstrapServers, timeoutMs: 20_000 })
    const topic = { name: 'jobs', partitions: this.#partitionCount, replicationFactor: servers.length, configs: {} }
    await createTopics(this.#cluster, [topic])
    await this.#sleep(1000)
    this.#queue = await openQueueOn(platform, this.#target)
    if (this.#maxRunning !== undefined)
      await this.#queue.setLimits(group, { running: this.#maxRunning, perPartition: true })
    // The first always has a free slot, and takes whatever a leader hands out. The second seldom has one.
    for (const concurrency of [40, 1, this.#random.between(1, 8)]) await this.#startWorker(concurrency)
  }

  async #startWorker(concurrency: number): Promise<void> {
    const process: Process = { host: `worker${this.#processes.length}`, isKilled: false }
    this.#processes.push(process)
    const { platform } = this.#simulation.host(process.host)
    const options = { ...this.#target, group, from: 'earliest', concurrency, onError: () => undefined } as const
    process.worker = await workOn(platform, options, async (job: Job<Task>) => {
      const { id, durationMs, failures } = job.json()
      const run = { process, partition: job.partition }
      this.#onBegin(job, run)
      if (durationMs > 0) await sleep(platform.timers, durationMs)
      this.#running.delete(run)
      if (job.attempt <= failures) throw new Error('The job fails')
      this.#done.add(id)
      this.#unfinished.delete(id)
    })
  }

  #onBegin(job: Job<Task>, run: { readonly process: Process; readonly partition: number }): void {
    const name = `Attempt ${job.attempt} of job ${job.json().id}`
    const fail = (property: string, detail: string) => {
      if (!this.#mayRepeat) this.#history.fail(new PropertyViolation(property, `${detail}, at ${this.#nowMs} ms`))
    }
    const earlier = this.#begunBy.get(name)
    if (earlier?.isKilled === false) {
      const isRunning = !this.#done.has(job.json().id)
      const property = isRunning ? 'a running job does not begin again' : 'a done job does not begin again'
      fail(property, `${name} has begun on ${earlier.host} and on ${run.process.host}`)
    }
    this.#begunBy.set(name, run.process)
    job.signal.addEventListener('abort', () => fail('no signal is aborted', `${name}: ${job.signal.reason}`))
    const count = [...this.#running.add(run)].filter(({ partition }) => partition === run.partition).length
    if (count > (this.#maxRunning ?? count)) fail('limit of running jobs', `${name} is one of ${count}`)
  }

  async #addJobs(): Promise<void> {
    const random = this.#random
    while (this.#isAdding) {
      // A limit would never let a backlog of long jobs end.
      const isFull = this.#unfinished.size > 30
      const durationMs = random.pick([0, 0, 10, 10, 300, 300, 2000, random.chance(0.3) ? 40_000 : 0])
      const adds = Array.from({ length: isFull ? 0 : random.between(1, 4) }, () => {
        return this.#add(durationMs > 2000 && this.#running.size > 12 ? 0 : durationMs, random.chance(0.1) ? 1 : 0)
      })
      await Promise.all([...adds, this.#sleep(random.between(0, 400))])
    }
  }

  /** Returns the task's id. A task whose `add` fails may run, but need not. */
  async #add(durationMs: number, failures = 0): Promise<number> {
    const id = this.#counts.jobs++
    try {
      await this.#queue.add({ id, durationMs, failures }, { attempts: 2, backoff: { initialMs: 200 } })
      if (!this.#done.has(id)) this.#unfinished.add(id)
    } catch (error) {
      if (!(error instanceof RookeryError)) throw error
    }
    return id
  }

  async #fault(): Promise<void> {
    const random = this.#random
    const { servers } = this.#site
    const leader = this.#leader
    const kinds = ['stop', 'kill', 'power', 'outage'] as const
    const kind = random.pick(servers.length === 1 ? kinds : ([...kinds, 'move', 'move', 'cut', 'cut', 'roll'] as const))
    // Jobs that are done in the last moments of a leader are not stored yet.
    await Promise.all([0, 0, 0].map((ms) => this.#add(ms)))
    await this.#sleep(random.between(0, 15))
    if (kind === 'move') return await this.#move()
    if (kind === 'roll') {
      for (const server of servers) await this.#restart([server], 'stop', 1000).then(() => this.#sleep(3000))
    } else if (kind === 'cut') {
      this.#counts.cuts++
      this.#noteFault('cut', [this.#leader])
      this.#site.cutOffLeader('jobs')
      await this.#sleep(random.between(2000, 14_000))
      this.#simulation.network.healAll()
    } else if (kind === 'outage') {
      this.#counts.outages++
      const how = random.pick(servers.length === 1 ? (['stop', 'kill', 'power'] as const) : (['kill'] as const))
      this.#isOutage = true
      await this.#restart(servers, how, random.between(30_000, 50_000))
      this.#isOutage = false
    } else await this.#restart([leader], kind, random.between(0, 6000))
  }

  #noteFault(fault: JudgedFault, victims: readonly Server[]): void {
    this.#judge.onFault(
      fault,
      victims.map((server) => this.#site.servers.indexOf(server) + 1),
    )
  }

  async #restart(servers: readonly Server[], how: 'stop' | 'kill' | 'power', downMs: number): Promise<void> {
    this.#counts[how === 'stop' ? 'stops' : 'kills']++
    this.#noteFault(how, servers)
    if (how === 'stop') await Promise.all(servers.map((server) => server.stop()))
    else for (const server of servers) server.end(how === 'power')
    await this.#sleep(downMs)
    for (const server of servers) server.start()
    await Promise.all(servers.map((server) => server.whenUp()))
  }

  /** A planned change of the leader must hardly pause the queue, also if a worker has just died or is being stopped. */
  async #move(): Promise<void> {
    this.#counts.moves++
    this.#noteFault('move', [this.#leader])
    const { replicas, leader } = this.#partitions[0]!
    const one = { topic: 'jobs', partition: 0 }
    const order = [...replicas.filter((id) => id !== leader), leader]
    await alterReassignments(this.#cluster, [{ ...one, replicas: order }])
    const process = this.#processes.at(-1)!
    const end = this.#random.pick(['kill', 'stop', 'none'] as const)
    if (end === 'kill') {
      // After an outage, a worker may need a moment to be back at its leader. Only then is its death noticed.
      await this.#sleep(2000)
      this.#kill(process)
    }
    await this.#sleep(300)
    const electing = electLeaders(this.#cluster, 'preferred', [one])
    if (end === 'stop') void this.#stop(process)
    await electing
    const ids = await Promise.all([0, 0, 0].map((ms) => this.#add(ms)))
    if (this.#maxRunning === undefined)
      await this.#until(
        'a move hardly pauses the queue',
        () => ids.every((id) => !this.#unfinished.has(id)),
        maxPauseMs,
      )
    if (end !== 'none') await this.#startWorker(this.#random.between(1, 8))
  }

  /** A worker that stops waits only 10 s for a leader to take its outcomes, and an outage lasts longer. */
  async #stop(process: Process): Promise<void> {
    await process.worker!.stop({ timeoutMs: Number.POSITIVE_INFINITY })
    if (this.#isOutage) process.isKilled = true
  }

  #kill(process: Process): void {
    process.isKilled = true
    this.#simulation.host(process.host).kill()
    for (const run of this.#running) if (run.process === process) this.#running.delete(run)
  }

  /** The new leader lacks jobs that the group has finished, so later jobs get their offsets. */
  async #electUncleanly(): Promise<void> {
    this.#counts.unclean++
    this.#mayRepeat = true
    const leader = this.#leader
    const follower = this.#site.servers.find((server) => server !== leader)!
    const replicas = [leader, follower].map((server) => this.#site.servers.indexOf(server) + 1)
    const settings = { 'unclean.leader.election.enable': 'true', 'min.insync.replicas': '1' }

    await alterTopicSettings(this.#cluster, new Map([['jobs', new Map(Object.entries(settings))]]), () => undefined)
    await alterReassignments(this.#cluster, [{ topic: 'jobs', partition: 0, replicas }])
    await this.#until('the replicas catch up', () => this.#partitions[0]!.replicas.length === 2)
    this.#noteFault('stop', [follower])
    await follower.stop()
    const addAndRun = async (count: number, property: string) => {
      for (let index = 0; index < count; index++) await this.#add(0)
      await this.#until(property, () => this.#unfinished.size === 0)
    }
    await addAndRun(12, 'every job ends')
    this.#noteFault('power', [leader])
    leader.end(true)
    follower.start()
    await follower.whenUp()
    await this.#until('the follower is elected', () => this.#leader === follower, 400_000)
    await addAndRun(18, 'the queue goes on after an unclean election')
  }

  get #partitions() {
    const images = this.#site.servers.flatMap(({ image }) => image?.topics.byName('jobs') ?? [])
    const epochOf = ({ partitions }: (typeof images)[number]) => partitions[0]!.partitionEpoch
    return images.reduce((newest, each) => (epochOf(each) > epochOf(newest) ? each : newest)).partitions
  }

  get #leader(): Server {
    return this.#site.servers[this.#partitions[0]!.leader - 1]!
  }

  get #nowMs(): number {
    return Math.round(this.#simulation.nowMs)
  }

  #sleep(ms: number): Promise<void> {
    return sleep(this.#simulation.host('app').platform.timers, ms)
  }

  async #until(property: string, isTrue: () => boolean, maxMs = 400_000): Promise<void> {
    for (const endMs = this.#nowMs + maxMs; !isTrue(); await this.#sleep(50)) {
      if (this.#nowMs > endMs)
        throw new PropertyViolation(property, `Not at ${this.#nowMs} ms. Unfinished jobs: ${[...this.#unfinished]}`)
    }
  }
}

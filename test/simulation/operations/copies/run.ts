/**
 * Two clusters and a store with faults. Two mirrors and a backup copy the source, and are killed at random. With an even
 * seed, a node of the source is cut off during the last writes, the promotion and the last backup.
 */

import { createTopics } from '../../../../src/client/engine/admin/topics.ts'
import type { Cluster } from '../../../../src/client/engine/index.ts'
import { RookeryError } from '../../../../src/foundation/base/index.ts'
import type { Platform } from '../../../../src/foundation/platform/index.ts'
import { ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import { Backup, restore } from '../../../../src/operations/backup/index.ts'
import { Mirror, promote } from '../../../../src/operations/mirror/index.ts'
import { PropertyViolation } from '../../simulator/checkers/checker.ts'
import { Site } from '../../simulator/cluster/site.ts'
import { History } from '../../simulator/node/history.ts'
import type { Server } from '../../simulator/node/server.ts'
import { sleep } from '../../simulator/node/world.ts'
import { createSimulation, type Simulation, SimulationStuckError } from '../../simulator/platform/index.ts'
import { faultyStore, type Objects } from './faulty-store.ts'
import {
  type Contents,
  initProducer,
  readContents,
  topic,
  topicPartitions,
  writePlain,
  writeTransaction,
} from './workload.ts'

const mirrorHosts = ['mirror0', 'mirror1']
const faultsMs = 600_000
const drainMs = 60_000
/** A cut-off node serves again after 10 s. */
const cutMs = 13_000

/** Throws `PropertyViolation`. */
export function runCopies(seed: number) {
  return new CopyRun(seed).run()
}

class CopyRun {
  readonly #simulation: Simulation
  readonly #history = new History([])
  readonly #observer: Platform
  readonly #source: Site
  readonly #target: Site
  readonly #objects: Objects = new Map()
  /** The store at each kill of the backup, once it has a snapshot. */
  readonly #earlierStores: Objects[] = []
  #hasFaults = true
  #kills = 0

  constructor(seed: number) {
    this.#simulation = createSimulation({ seed, tracing: 'none' })
    this.#observer = this.#simulation.host('observer').platform
    this.#source = new Site(this.#simulation, this.#history, 's', 3)
    this.#target = new Site(this.#simulation, this.#history, 't', 3)
    this.#simulation.checkAfterEachEvent(() => {
      if (this.#history.violation !== undefined) throw this.#history.violation
    })
  }

  async run() {
    const [source, target] = [this.#source, this.#target]
    const faults = Promise.all([source.disturb([...mirrorHosts, 'backup']), target.disturb(mirrorHosts)])
    const clients = this.#runClients()
    clients.catch((error: Error) => this.#history.fail(error))
    const counts = await this.#phase('the faults', faultsMs, faults)
    this.#simulation.network.healAll()
    if (this.#simulation.seed % 2 === 0) await this.#cutOffInSource()
    this.#hasFaults = false
    await this.#phase('the last writes', drainMs, clients)
    await this.#phase('the promotion', drainMs, this.#promote())
    await this.#phase('the last backup', drainMs, this.#backUpOnce())
    this.#simulation.network.healAll()
    await this.#untilInSync(source)
    const original = await this.#read(source)
    expectCopy('the target', await this.#read(target), original, true)
    for (const server of [...source.servers, ...target.servers]) server.end(false)

    const earlier = this.#earlierStores.filter((_, index, all) => index === 0 || index === all.length - 1)
    for (const [index, objects] of [...earlier, this.#objects].entries()) {
      const site = new Site(this.#simulation, this.#history, 'abc'[index]!, 1)
      site.servers[0]!.start()
      await this.#phase('a restore', drainMs, this.#restore(objects, site))
      expectCopy('a restore', await this.#read(site), original, objects === this.#objects)
      site.servers[0]!.end(false)
    }
    const batches = original.batches.flat()
    const markers = batches.filter((line) => line.includes('marker')).length
    const restores = earlier.length + 1
    return { faults: counts[0] + counts[1], kills: this.#kills, batches: batches.length, markers, restores }
  }

  async #cutOffInSource(): Promise<void> {
    await this.#untilInSync(this.#source)
    this.#source.cutOffLeader(topic)
    await this.#simulation.runFor(cutMs)
  }

  #untilInSync({ servers }: Site): Promise<void> {
    const isInSync = ({ image }: Server) =>
      image?.topics.byName(topic) !== undefined &&
      image.index === servers[0]!.image?.index &&
      [...image.topics.all()].every(({ partitions }) => partitions.every(({ isr }) => isr.length === servers.length))
    const wait = async () => {
      while (!servers.every(isInSync)) await sleep(this.#observer.timers, 100)
    }
    return this.#phase('the return of all replicas', drainMs, wait())
  }

  async #runClients(): Promise<void> {
    await this.#retried(this.#source, async (cluster) => {
      const wanted = { name: topic, partitions: topicPartitions.length, replicationFactor: 3, configs: {} }
      const { error } = (await createTopics(cluster, [wanted]))[0]!
      if (error !== undefined && error.errorCode !== ErrorCode.TOPIC_ALREADY_EXISTS) throw error
    })
    const keepWriting = (write: (cluster: Cluster) => Promise<void>, pauseMs: number) =>
      this.#retried(this.#source, async (cluster) => {
        for (; this.#hasFaults; await sleep(this.#observer.timers, this.#observer.random.int(pauseMs)))
          await write(cluster)
      })
    const keepStore = () => {
      if ([...this.#objects.keys()].some((key) => key.endsWith('.json')))
        this.#earlierStores.push(new Map(this.#objects))
    }
    await Promise.all([
      keepWriting(writePlain, 300),
      keepWriting(writeTransaction, 1500),
      ...mirrorHosts.map((name) => this.#keepKilling(name, (platform) => this.#openMirrorJob(platform))),
      this.#keepKilling('backup', (platform) => this.#openBackupJob(platform), keepStore),
    ])
    await this.#retried(this.#source, initProducer)
    // No job runs any more, so only the promotion and the last backup can copy these.
    for (let count = 0; count < 4; count++) await this.#retried(this.#source, writePlain)
  }

  /** `open` may fail, as a command may at its start. The job that it returns must run until it is killed. */
  async #keepKilling(name: string, open: (platform: Platform) => Promise<() => Promise<void>>, onKilled?: () => void) {
    const { random, timers } = this.#observer
    const host = this.#simulation.host(name)
    while (this.#hasFaults) {
      const { process, platform } = host
      let hasFailed = false
      const onOpenFailed = (error: unknown) => {
        if (!(error instanceof RookeryError)) throw error
        hasFailed = true
      }
      open(platform)
        .then((job) => job(), onOpenFailed)
        .catch((error: Error) => {
          if (!process!.isDead) this.#history.fail(new PropertyViolation('a copy outlasts faults', `${error.stack}`))
        })
      for (let steps = 1 + random.int(60); steps > 0 && !hasFailed; steps--) await sleep(timers, 100 + random.int(100))
      host.kill()
      if (!hasFailed) this.#kills++
      onKilled?.()
      await sleep(timers, random.int(500))
      host.restart()
    }
  }

  /** No fault of this simulation loses a committed record, so no partition has a reason to stop or to start over. */
  readonly #onNotice = (text: string): void => {
    if (/has stopped|copied anew/.test(text)) this.#history.fail(new PropertyViolation('no partition stops', text))
  }

  async #openMirror(platform: Platform) {
    const clusters = {
      source: await this.#source.connectAnywhere(platform),
      target: await this.#target.connectAnywhere(platform),
    }
    return { clusters, mirror: await Mirror.open({ ...clusters, topics: [], onNotice: this.#onNotice }) }
  }

  async #openMirrorJob(platform: Platform) {
    const { mirror } = await this.#openMirror(platform)
    return () => mirror.run()
  }

  #openBackup(source: Cluster): Promise<Backup> {
    const store = faultyStore(this.#objects, source.platform as Platform, () => this.#hasFaults)
    return Backup.open({ source, store, topics: [], keepMs: 3000, onNotice: this.#onNotice })
  }

  async #openBackupJob(platform: Platform) {
    const backup = await this.#openBackup(await this.#source.connectAnywhere(platform))
    return () => backup.follow(1000, () => undefined)
  }

  #promote() {
    return this.#untilDone(async () => {
      const { mirror, clusters } = await this.#openMirror(this.#observer)
      await promote(mirror, clusters, () => undefined)
    })
  }

  #backUpOnce() {
    return this.#retried(this.#source, async (source) => (await this.#openBackup(source)).once())
  }

  /** The store's faults interrupt it, and it is run again. */
  #restore(objects: Objects, site: Site) {
    let attempts = 0
    return this.#retried(site, async (target) => {
      const isFaulty = ++attempts <= 3
      const store = faultyStore(objects, this.#observer, () => isFaulty)
      await restore({ store, target, topics: [], verifies: false, keepsRecords: true, onNotice: () => undefined })
    })
  }

  #read(site: Site): Promise<Contents> {
    return this.#phase('a read', drainMs, this.#retried(site, readContents))
  }

  #retried<T>(site: Site, work: (cluster: Cluster) => Promise<T>): Promise<T> {
    return this.#untilDone(async () => {
      const cluster = await site.connectAnywhere(this.#observer)
      return await work(cluster).finally(() => cluster.close())
    })
  }

  #lastFailure = 'none'

  async #untilDone<T>(work: () => Promise<T>): Promise<T> {
    for (; ; await sleep(this.#observer.timers, 300)) {
      try {
        return await work()
      } catch (error) {
        if (!(error instanceof RookeryError)) throw error
        this.#lastFailure = error.message
      }
    }
  }

  async #phase<T>(name: string, maxVirtualMs: number, work: Promise<T>): Promise<T> {
    try {
      return await this.#simulation.run(work, { maxVirtualMs })
    } catch (error) {
      if (!(error instanceof SimulationStuckError)) throw error
      throw new PropertyViolation('everything goes on', `No end of ${name}. The last failure: ${this.#lastFailure}`)
    }
  }
}

/** Logs only grow, so a target that is equal in the end was a prefix all the time. */
function expectCopy(name: string, copy: Contents, original: Contents, isComplete: boolean): void {
  for (const [partition, lines] of copy.batches.entries()) {
    const theirs = original.batches[partition]!
    const index = lines.findIndex((line, at) => line !== theirs[at])
    // A restore aborts the open transaction with a marker of its own.
    const isOwnMarker = !isComplete && index === lines.length - 1 && lines[index]?.includes('marker')
    if (index >= 0 && !isOwnMarker) {
      const detail = `Partition ${partition} of ${name} has "${lines[index]}", and the source "${theirs[index]}"`
      throw new PropertyViolation('a copy is a prefix', detail)
    }
    if (isComplete && lines.length < theirs.length) {
      const detail = `Partition ${partition} of ${name} has ${lines.length} of ${theirs.length} batches`
      throw new PropertyViolation('a copy is complete', detail)
    }
  }
  if (isComplete && copy.commits !== original.commits) {
    throw new PropertyViolation('groups go on', `${name} has ${copy.commits}, and the source ${original.commits}`)
  }
}

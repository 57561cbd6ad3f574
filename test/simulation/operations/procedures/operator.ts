/** The procedures, as the manual describes them. Each returns the part of the past that it has given up. */

import { rescueQuorum } from '../../../../src/broker/node/rescue/index.ts'
import { type Cluster, createPartitions, createTopics, deleteTopics } from '../../../../src/client/engine/index.ts'
import { rescueNoteOf } from '../../../../src/control-plane/metadata/index.ts'
import { RookeryError } from '../../../../src/foundation/base/index.ts'
import { metadataLogDirectory } from '../../../../src/foundation/config/index.ts'
import type { Platform } from '../../../../src/foundation/platform/index.ts'
import { apis, coordinatorKeyTypes } from '../../../../src/foundation/protocol/index.ts'
import { Backup, restore } from '../../../../src/operations/backup/index.ts'
import { describeTopics } from '../../../../src/operations/copy/index.ts'
import { setTopicSettings } from '../../../../src/operations/copy/target-topics.ts'
import { copyBack, Mirror, promote } from '../../../../src/operations/mirror/index.ts'
import { logsAtBrokers, planRefill, refill } from '../../../../src/operations/refill/index.ts'
import { PropertyViolation } from '../../simulator/checkers/checker.ts'
import type { Site } from '../../simulator/cluster/site.ts'
import { logDirectory } from '../../simulator/node/directory-watch.ts'
import { formAnewAt } from '../../simulator/swarm/slips/way-back.ts'
import { faultyStore, type Objects } from '../copies/faulty-store.ts'
import { declaredTopics } from './application.ts'
import type { Procedure } from './guarantees.ts'
import type { Cut } from './judge.ts'
import type { Stage } from './stage.ts'

const metadataLog = `${logDirectory}/${metadataLogDirectory}`
const ignore = () => undefined
const never = Number.POSITIVE_INFINITY

export class Operator {
  interruptions = 0
  readonly #stage: Stage
  /** The source of the last move, while there is a way back. */
  #source: Site | undefined
  #partitionCounts = new Map(Object.keys(declaredTopics).map((name) => [name, 1]))
  #putMetadataBack: (() => void) | undefined
  #store: Objects = new Map()
  #snapshots: { readonly timeMs: number; readonly endMs: number }[] = []

  constructor(stage: Stage) {
    this.#stage = stage
  }

  /** At times the copy of the metadata is older than all of the application's topics, but not than the internal ones. */
  async setUp(): Promise<void> {
    const stage = this.#stage
    await stage.open()
    await stage.ask(async (cluster) => {
      await Promise.all([cluster.coordinatorOf('copiers'), cluster.coordinatorOf('any', 'transaction')])
      const request = { keyType: coordinatorKeyTypes.share, coordinatorKeys: [`any:${'A'.repeat(22)}:0`] }
      await (await cluster.any()).callVersion(apis.FindCoordinator, 6, request)
    })
    await stage.untilWhole()
    if (stage.chance(0.5)) await this.#copyMetadata()
    await this.#applyDeclarations()
  }

  /** What an operator does regularly, as far as a later procedure needs it. */
  async keepCopies(): Promise<void> {
    const { ahead } = this.#stage
    if (ahead.includes('older-metadata') && this.#putMetadataBack === undefined) await this.#copyMetadata()
    // A restart takes new producer ids and leader epochs, which the copy lacks.
    if (ahead[0] === 'older-metadata' && this.#stage.chance(0.6)) {
      await this.#stage.stopNodes()
      await this.#stage.startNodes()
    }
    const needsBackup = ahead.some((each) => each.startsWith('restore'))
    if (needsBackup && (this.#snapshots.length === 0 || this.#stage.chance(0.3))) await this.#backUp()
  }

  perform(procedure: Procedure): Promise<Cut | undefined> {
    const steps = {
      'older-metadata': () => this.#olderMetadata(),
      rescue: () => this.#rescue(),
      refill: () => this.#formAnew(),
      restore: () => this.#restore(),
      'restore-until': () => this.#restoreUntil(),
      move: () => this.#move(),
      'way-back': () => this.#goBack(),
      'more-partitions': () => this.#addPartitions(),
      'recreated-topic': () => this.#recreate(),
    }
    return steps[procedure]()
  }

  async #copyMetadata(): Promise<void> {
    const stage = this.#stage
    // A schedule would deliver into a topic that the copy brings back, before that is refilled.
    const pauses = stage.ahead.includes('recreated-topic') && stage.image.topics.byName('jobs.scheduled') !== undefined
    if (pauses) await this.#setPaused('true')
    await stage.untilWhole()
    const copies = stage.site.servers.map(({ host: { disk } }) => [disk, disk.snapshot()] as const)
    this.#putMetadataBack = () => {
      for (const [disk, copy] of copies) disk.restore(copy, metadataLog)
    }
    if (pauses) await this.#setPaused(null)
  }

  async #olderMetadata(): Promise<undefined> {
    await this.#refillAfter(async () => this.#putMetadataBack!())
  }

  async #formAnew(): Promise<undefined> {
    await this.#refillAfter(async () => {
      for (const server of this.#stage.site.servers) {
        server.host.disk.loseFile(metadataLog)
        await formAnewAt(server)
      }
    })
    this.#forgetCopies()
  }

  async #refillAfter(loseMetadata: () => Promise<void>): Promise<void> {
    const stage = this.#stage
    // As with --topic-id: the logs of an earlier refill's topics are still there.
    const ids = new Set<string | null>([...stage.image.topics.all()].map(({ topicId }) => topicId))
    await stage.stopNodes()
    await loseMetadata()
    await stage.startNodes()
    await this.#command(async (platform) => {
      const target = await stage.connect(platform)
      const logs = (await logsAtBrokers(target)).logs.filter(({ topicId }) => ids.has(topicId))
      const plan = await planRefill({ target, logs, topics: [] })
      const { unfinished, groups, leftOut } = await refill(plan, { target })
      const problems = [...plan.topics, ...unfinished].flatMap(({ reason }) => reason ?? [])
      if (problems.length + groups.leftAlone.length > 0)
        throw new PropertyViolation('a procedure ends', `${problems} ${groups.leftAlone}`)
      stage.tell(...leftOut)
    })
    await this.#applyDeclarations()
  }

  async #rescue(): Promise<undefined> {
    const stage = this.#stage
    await stage.untilWhole()
    await stage.stopNodes()
    const survivor = stage.site.servers[stage.random.int(3)]!
    for (const { host } of stage.site.servers) if (host !== survivor.host) host.disk.wipe()
    await survivor.runCommand(async (node) => void (await rescueQuorum(node, { survivors: [], execute: true })))
    await stage.startNodes()
    await stage.until(() => rescueNoteOf(stage.image)!.formerVoters.size === 0)
    this.#putMetadataBack = undefined
  }

  async #backUp(): Promise<void> {
    const stage = this.#stage
    const { timeMs } = await this.#command(async (platform) => {
      const store = faultyStore(this.#store, platform, () => false)
      const source = await stage.connect(platform)
      return await (await Backup.open({ source, store, topics: [], onNotice: stage.tell })).once()
    })
    this.#snapshots.push({ timeMs, endMs: stage.nowMs })
    stage.tell(`snapshot ${new Date(timeMs).toISOString()}`)
  }

  async #restore(): Promise<Cut> {
    const stage = this.#stage
    if (stage.chance(0.25)) await stage.runApplication(() => this.#backUp())
    else if (stage.chance(0.8)) {
      // The cleaner gets a turn first.
      await stage.pass(300)
      await this.#backUp()
      if (stage.chance(0.3)) await stage.runApplication()
    }
    const { timeMs } = this.#snapshots.at(-1)!
    await this.#restoreElsewhere(undefined)
    return { lostFromMs: () => timeMs, repeatFromMs: () => timeMs }
  }

  async #restoreUntil(): Promise<Cut> {
    const stage = this.#stage
    await stage.runApplication()
    const firstMs = this.#snapshots[0]!.endMs
    let untilMs = firstMs + stage.random.int(stage.nowMs - firstMs)
    // The groups of a snapshot are a moment newer than its time.
    untilMs = this.#snapshots.find(({ timeMs, endMs }) => timeMs <= untilMs && untilMs < endMs)?.endMs ?? untilMs
    await this.#backUp()
    const { timeMs } = this.#snapshots.findLast((each) => each.timeMs <= untilMs)!
    stage.tell(`until ${new Date(untilMs).toISOString()}`)
    const leftOut = await this.#restoreElsewhere(untilMs)
    const says = (topic: string, claim: string) =>
      leftOut.some((text) => new RegExp(`^(Topic )?${topic}(-\\d+)? .*(${claim})`).test(text))
    const isCompacted = (topic: string) => says(topic, 'was compacted before the backup copied it')
    const lacksRecords = (topic: string) =>
      says(topic, 'may lack records|lacks the offsets|is not restored|The earlier one is restored|The new topic has')
    const isNew = (topic: string) =>
      leftOut.some((text) => text.startsWith(`Topic ${topic} was created again`) && text.includes('its first record'))
    return {
      lostFromMs: (topic) => (lacksRecords(topic) || (topic === 'table' && isCompacted(topic)) ? timeMs : untilMs),
      repeatFromMs: (topic) => (isNew(topic) ? 0 : timeMs),
      lostDeliveriesFromMs: lacksRecords('jobs') ? timeMs : undefined,
      compactedFromMs: isCompacted('jobs.scheduled') ? timeMs : undefined,
      untilMs,
    }
  }

  async #restoreElsewhere(untilMs: number | undefined): Promise<readonly string[]> {
    const stage = this.#stage
    this.#endSource()
    await stage.stopNodes()
    await stage.open()
    const { leftOut } = await this.#command(async (platform) => {
      const store = faultyStore(this.#store, platform, () => false)
      const options = { store, topics: [], untilMs, verifies: true, keepsRecords: false, onNotice: stage.tell }
      return await restore({ ...options, target: await stage.connect(platform) })
    })
    stage.tell(...leftOut)
    this.#forgetCopies()
    const counts = [...stage.image.topics.all()].map(({ name, partitions }) => [name, partitions.length] as const)
    this.#partitionCounts = new Map([...this.#partitionCounts, ...counts])
    await this.#applyDeclarations()
    return leftOut
  }

  async #move(): Promise<undefined> {
    const stage = this.#stage
    this.#endSource()
    const source = stage.site
    const target = await stage.open({ isUsed: false })
    const openMirror = async (platform: Platform) => {
      const clusters = { source: await stage.connect(platform, source), target: await stage.connect(platform, target) }
      // Retention deletes the finished jobs of the backlog at once.
      return { clusters, mirror: await Mirror.open({ ...clusters, topics: [], skipsDeleted: true, onNotice: ignore }) }
    }
    if (stage.chance(0.4)) {
      const host = stage.simulation.host('mirror')
      void (await openMirror(host.platform)).mirror.run().catch(ignore)
      await stage.runApplication()
      host.kill()
      host.restart()
    }
    await this.#command(async (platform) => {
      const { mirror, clusters } = await openMirror(platform)
      await promote(mirror, clusters, ignore)
    })
    ;[this.#source, stage.site] = [source, target]
    if (!stage.ahead.includes('way-back')) this.#endSource()
    this.#forgetCopies()
  }

  async #goBack(): Promise<undefined> {
    const stage = this.#stage
    const [source, target] = [this.#source!, stage.site]
    stage.site = source
    await this.#applyDeclarations({ resumes: false })
    const back = () =>
      this.#command(async (platform) => {
        const clusters = {
          source: await stage.connect(platform, source),
          target: await stage.connect(platform, target),
        }
        return await copyBack({ ...clusters, topics: [], onBusy: ignore, onNotice: ignore, onProgress: ignore })
      })
    stage.tell(...(await back()).leftOut)
    if (stage.chance(0.3)) await back()
    this.#source = target
    this.#endSource()
    this.#forgetCopies()
    await this.#setPaused(null)
  }

  /** The new partitions get records before a worker has seen them. */
  async #addPartitions(): Promise<undefined> {
    for (const name of ['in', 'jobs', 'backlog', 'quiet'])
      this.#partitionCounts.set(name, this.#partitionCounts.get(name)! + 1)
    await this.#applyDeclarations()
    await this.#stage.application.produce(this.#stage.site.address, this.#partitionCounts.get('jobs')! - 1, 4)
  }

  async #recreate(): Promise<Cut> {
    const stage = this.#stage
    const recreate = async () => {
      await stage.ask((cluster) => deleteTopics(cluster, ['jobs']))
      await stage.until(() => stage.image.topics.byName('jobs') === undefined)
      await this.#applyDeclarations()
      return stage.nowMs
    }
    const isWorking = stage.chance(0.5)
    const beforeStartMs = isWorking ? undefined : await recreate()
    const running = await stage.application.start(stage.site.address)
    const recreatedMs = beforeStartMs ?? (await recreate())
    await running.addFailingJob()
    await running.write(2)
    // A running worker learns of the new topic with its next heartbeat.
    if (isWorking) await stage.pass(2500)
    await running.stop(0)
    const atMs = stage.application.hasSkipped ? stage.nowMs : recreatedMs
    stage.application.hasSkipped = false
    return { lostFromMs: (topic) => (topic === 'jobs' ? 0 : never), lostDeliveriesFromMs: 0, atMs }
  }

  /** Applies the declared topics, as Terraform would. A refill does not bring back their settings. */
  async #applyDeclarations({ resumes = true } = {}): Promise<void> {
    await this.#stage.ask(async (cluster) => {
      const { topics } = await describeTopics(cluster, () => true)
      for (const [name, configs] of Object.entries(declaredTopics)) {
        const [topic, partitions] = [topics.find((each) => each.name === name), this.#partitionCounts.get(name)!]
        if (topic === undefined)
          await expectDone(createTopics(cluster, [{ name, partitions, replicationFactor: -1, configs }]))
        else await updateTopic(cluster, topic, partitions, configs)
      }
    })
    await this.#stage.untilWhole()
    if (resumes) await this.#setPaused(null)
  }

  #setPaused(value: 'true' | null): Promise<void> {
    const changes = new Map([['jobs.scheduled', new Map([['schedule.paused', value]])]])
    return this.#stage.ask((cluster) => setTopicSettings(cluster, changes))
  }

  /** The copies of another cluster, or of one with other topic ids. */
  #forgetCopies(): void {
    ;[this.#putMetadataBack, this.#store, this.#snapshots] = [undefined, new Map(), []]
  }

  #endSource(): void {
    for (const server of this.#source?.servers ?? []) server.end(false)
    this.#source = undefined
  }

  /** Runs a command in a process of its own. At times that is killed, and the command is run again. */
  async #command<T>(run: (platform: Platform) => Promise<T>): Promise<T> {
    const stage = this.#stage
    const host = stage.simulation.host('operator')
    const end = async () => {
      await stage.pass(0)
      host.kill()
      host.restart()
    }
    if (stage.chance(0.35)) {
      const { platform, process } = host
      const running = run(platform).catch((error: unknown) => (process!.isDead ? undefined : Promise.reject(error)))
      const result = await Promise.race([running, stage.pass(stage.random.int(stage.chance(0.5) ? 300 : 2600))])
      await end()
      if (result !== undefined) return result
      this.interruptions++
      stage.tell('the command is run again')
    }
    const result = await run(host.platform).catch((error: unknown) => {
      throw error instanceof RookeryError ? new PropertyViolation('a procedure ends', `${error.stack}`) : error
    })
    await end()
    return result
  }
}

async function updateTopic(
  cluster: Cluster,
  { name, partitionCount, own }: Awaited<ReturnType<typeof describeTopics>>['topics'][number],
  partitions: number,
  configs: Readonly<Record<string, string>>,
): Promise<void> {
  if (partitionCount < partitions) await expectDone(createPartitions(cluster, [name], partitions))
  const differing = Object.entries(configs).filter(([key, value]) => own.get(key) !== value)
  if (differing.length > 0) await setTopicSettings(cluster, new Map([[name, new Map(differing)]]))
}

async function expectDone(results: Promise<readonly { readonly error?: Error | undefined }[]>): Promise<void> {
  for (const { error } of await results) if (error !== undefined) throw error
}

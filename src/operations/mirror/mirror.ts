import type { Cluster } from '../../client/index.ts'
import {
  connectionFaultText,
  latest,
  listOffsets,
  type Place,
  placeName,
  RequestRefusedError,
} from '../../client/index.ts'
import { pause } from '../../platform/index.ts'
import { ErrorCode } from '../../protocol/index.ts'
import { adviceFor, isTransient, MirrorError } from './errors.ts'
import { Follower } from './follower.ts'
import { type CopiedGroups, GroupCopier, readGroups } from './group-offsets.ts'
import { planAcls, planQuotas } from './permissions.ts'
import { followedTopicOf, isFollowing, pairTopics, type TopicPair } from './plan.ts'
import { findResumePoints } from './resume-point.ts'
import { checkReadable, policiesOf, selectorOf } from './source-topics.ts'
import { TargetLog } from './target-log.ts'
import { checkTarget, checkWritable, ensureTopics, mirrorKeys, placesOf, setTopicSettings } from './target-topics.ts'

export interface MirrorOptions {
  readonly source: Cluster
  readonly target: Cluster
  /** Names or patterns. Without any, all topics whose names don't begin with two underscores. */
  readonly topics: readonly string[]
  /** Topics that are copied too, if the source has them. */
  readonly optionalTopics?: readonly string[]
  /** Settings that the copies get in place of the source's. */
  readonly overrides?: ReadonlyMap<string, string>
  readonly sinceMs?: number | undefined
  readonly acls?: boolean | undefined
  readonly quotas?: boolean | undefined
  /** A topic of the target that has the source's first records becomes a copy, and its groups get the source's offsets. */
  readonly adopts?: boolean | undefined
  readonly skipsDeleted?: boolean | undefined
  /** Something that the operator should know, as a sentence. Each is reported once. */
  readonly onNotice: (text: string) => void
}

const syncIntervalMs = 2000
const pollMs = 50

/** Keeps the topics, records and groups of a target in step with a source. The target holds all of its state. */
export class Mirror {
  readonly follower: Follower
  readonly #options: MirrorOptions
  readonly #isSelected: (name: string) => boolean
  readonly #log: TargetLog
  readonly #groups: GroupCopier
  readonly #noticed = new Set<string>()
  #pairs: ReadonlyMap<string, TopicPair> = new Map()

  /** Checks both clusters before it changes anything, then creates the missing topics. */
  static async open(options: MirrorOptions): Promise<Mirror> {
    await checkTarget(options.target)
    const mirror = new Mirror(options)
    await mirror.#syncTopics(true)
    return mirror
  }

  private constructor(options: MirrorOptions) {
    const { source, target, topics, optionalTopics = [] } = options
    const matches = selectorOf(topics)
    this.#options = options
    this.#isSelected = (name) => matches(name) || optionalTopics.includes(name)
    this.#groups = new GroupCopier(target, options.adopts === true)
    this.#log = new TargetLog(target, (name) => {
      const pair = this.#pairs.get(name)
      return pair && { writer: pair.sourceId, ...policiesOf(pair.source.settings) }
    })
    this.follower = new Follower({
      source,
      sink: this.#log,
      onStopped: (place, stop) =>
        this.#notice(`${placeName(place)} has stopped. ${stop.reason}. ${adviceFor(place, stop)}`),
      onSkipped: (place, fromOffset, endOffset) =>
        options.onNotice(`${placeName(place)}: the source deleted offsets ${fromOffset} to ${endOffset - 1} first`),
    })
  }

  /** The selected topics of the source, as of the last look. */
  get pairs(): readonly TopicPair[] {
    return [...this.#pairs.values()]
  }

  get isPromoted(): boolean {
    return this.#pairs.size > 0 && this.pairs.every(({ relation }) => relation === 'promoted')
  }

  /** Follows the source until `stop`, or until every selected topic is promoted. */
  async run(): Promise<void> {
    const { clock, timers } = this.#options.target.platform
    await this.follower.whileRunning(async () => {
      let syncedMs = Number.NEGATIVE_INFINITY
      let lastProblem: string | undefined
      while (!this.follower.isStopped && !this.isPromoted) {
        await pause(timers, pollMs, { keepsAlive: true })
        if (clock.monotonic() - syncedMs < syncIntervalMs) continue
        const problem = (await this.#trySync()) ?? this.follower.waitingFor
        // A failover is over within one interval, and needs no report.
        if (problem !== undefined && problem === lastProblem) this.#notice(`${problem}. Retrying`)
        lastProblem = problem
        syncedMs = clock.monotonic()
      }
    })
  }

  stop(): void {
    this.follower.stop()
  }

  /** `isFinal` waits for offsets in open transactions, and commits also those that seem unchanged. */
  async copyGroups(isFinal = false): Promise<CopiedGroups> {
    const pairs = this.pairs.filter((pair) => (isFinal ? isFollowing(pair) : pair.relation === 'following'))
    const names = new Set(pairs.map(({ name }) => name))
    if (names.size === 0) return { copied: [], leftAlone: [] }
    const groups = await readGroups(this.#options.source, names, isFinal)
    const ends = new Map(this.follower.partitions.map((each) => [placeName(each), each.copiedOffset]))
    if (isFinal) this.#groups.forget()
    const result = await this.#groups.copy(groups, (place) => ends.get(placeName(place)))
    for (const id of result.leftAlone) this.#notice(`Group ${id} has had members in the target, so its offsets stay`)
    return result
  }

  /** Returns the reason if it could not finish. */
  async #trySync(): Promise<string | undefined> {
    try {
      await this.#syncTopics(false)
      await this.copyGroups()
      await this.#saveCaughtUpTimes()
      return undefined
    } catch (error) {
      if (!isTransient(error) && !(error instanceof RequestRefusedError)) throw error
      return connectionFaultText(error)
    }
  }

  /** At the start, a topic with other data is an error. Later it is only reported, so that the others go on. */
  async #syncTopics(isStart: boolean): Promise<void> {
    const { source, target, topics, acls, quotas } = this.#options
    const found = await pairTopics(source, target, this.#isSelected)
    if (found.sourceClusterId === found.targetClusterId) {
      throw new MirrorError(`Source and target are the same cluster, ${found.sourceClusterId}`)
    }
    const { pairs } = found
    const sources = pairs.map((pair) => pair.source)
    if (isStart) {
      await checkReadable(
        source,
        topics.filter((name) => !found.orphans.some((each) => each.name === name)),
        sources,
      )
      const open = pairs.filter(({ relation }) => relation !== 'promoted')
      const names = open.map(({ name }) => name)
      await checkWritable(
        target,
        names,
        open.flatMap((pair) => pair.target?.name ?? []),
      )
    }
    const wanted: TopicPair[] = []
    for (const pair of pairs) {
      const conflict = await this.#conflictOf(pair)
      if (conflict !== undefined && isStart && pair.relation === 'unrelated') throw new MirrorError(conflict)
      if (conflict !== undefined) this.#notice(conflict)
      else if (pair.relation !== 'closing' && pair.relation !== 'promoted') wanted.push(pair)
    }
    for (const { name } of found.orphans) this.#notice(`The source has no topic ${name} any more. Its copy stays`)
    const copyAcls = acls === true ? await planAcls(source, target) : undefined
    const copyQuotas = quotas === true ? await planQuotas(source, target) : undefined
    await this.#ensure(wanted)
    await copyAcls?.()
    await copyQuotas?.()
    const isChanged = (pair: TopicPair) =>
      !isFollowing(pair) || pair.target!.partitionCount < pair.source.partitionCount
    const current = wanted.some(isChanged) ? await this.#pairsOnceKnown(wanted) : pairs
    this.#pairs = new Map(current.map((pair) => [pair.name, pair]))
    this.follower.setTopics(current.filter(isFollowing).map((pair) => followedTopicOf(pair, this.#options)))
  }

  /** Waits until the broker that this client asks has the new topics and partitions. */
  async #pairsOnceKnown(wanted: readonly TopicPair[]): Promise<readonly TopicPair[]> {
    const { source, target } = this.#options
    const counts = new Map(wanted.map(({ name, source: { partitionCount } }) => [name, partitionCount]))
    return await target.retrying(async () => {
      const { pairs } = await pairTopics(source, target, this.#isSelected)
      const late = pairs.find(({ name, target: copy, relation }) => {
        const count = counts.get(name)
        return count !== undefined && (relation === 'unrelated' || (copy?.partitionCount ?? 0) < count)
      })
      if (late !== undefined) throw new RequestRefusedError(`Topic ${late.name}`, ErrorCode.LEADER_NOT_AVAILABLE)
      return pairs
    })
  }

  async #ensure(pairs: readonly TopicPair[]): Promise<void> {
    const { target, overrides = [] } = this.#options
    const wanted = pairs.map((pair) => {
      const { name, partitionCount, skippedSettings } = pair.source
      if (skippedSettings.length > 0) this.#notice(`Topic ${name}: not copied: ${skippedSettings.join(', ')}`)
      const settings = new Map([...pair.source.settings, ...overrides])
      if (!isFollowing(pair)) {
        settings.set(mirrorKeys.source, pair.sourceId).set(mirrorKeys.state, 'following')
        settings.set(mirrorKeys.caughtUpMs, String(target.platform.clock.now()))
        if (pair.target?.own.has(mirrorKeys.promotedOffsets) === true) settings.set(mirrorKeys.promotedOffsets, '')
      }
      return { name, partitionCount, settings }
    })
    await ensureTopics(target, wanted, new Map(pairs.flatMap(({ target: copy }) => (copy ? [[copy.name, copy]] : []))))
  }

  /** The reason why the target's topic cannot be a copy of the source's, if any. */
  async #conflictOf(pair: TopicPair): Promise<string | undefined> {
    const { source, target, adopts } = this.#options
    const { name, relation, target: copy, settings } = pair
    const remedy = `Delete ${name} in the target to copy it anew`
    if (relation === 'recreated') return `The source has deleted and recreated topic ${name}. ${remedy}`
    if (relation !== 'unrelated' || copy === undefined) return undefined
    if (settings !== undefined && settings.state !== 'promoted') {
      return `Topic ${name} of the target is a copy from another cluster (${mirrorKeys.source}=${settings.source})`
    }
    if (copy.partitionCount > pair.source.partitionCount) {
      return `Topic ${name} has ${copy.partitionCount} partitions in the target and ${pair.source.partitionCount} in the source. ${remedy}`
    }
    const places: Place[] = placesOf([copy])
    if ([...(await listOffsets(target, places, latest)).values()].every((end) => end === 0)) return undefined
    if (adopts !== true) {
      return `Topic ${name} of the target has records of its own. ${remedy}, or use --adopt if the source continues them`
    }
    const of = followedTopicOf(pair, this.#options)
    const points = await target.retrying(async () => {
      const found = await findResumePoints(
        source,
        this.#log,
        places.map((place) => ({ ...place, of })),
      )
      for (const point of found.values()) if (point instanceof Error) throw point
      return found
    })
    for (const [place, point] of points)
      if ('reason' in point) return `${place} cannot be adopted. ${point.reason}. ${remedy}`
    return undefined
  }

  /** A mirror that starts later needs the time, to know whether it may have missed tombstones. */
  async #saveCaughtUpTimes(): Promise<void> {
    const changes = new Map<string, Map<string, string>>()
    for (const [name, partitions] of Map.groupBy(this.follower.partitions, ({ topic }) => topic)) {
      const { isCompacted, tombstoneLifeMs, caughtUpMs: savedMs } = followedTopicOf(this.#pairs.get(name)!, {})
      const caughtUpMs = partitions.reduce((least, each) => Math.min(least, each.caughtUpMs), Number.POSITIVE_INFINITY)
      if (!isCompacted || caughtUpMs - savedMs <= tombstoneLifeMs / 24) continue
      changes.set(name, new Map([[mirrorKeys.caughtUpMs, String(caughtUpMs)]]))
    }
    await setTopicSettings(this.#options.target, changes)
  }

  #notice(text: string): void {
    if (this.#noticed.has(text)) return
    this.#noticed.add(text)
    this.#options.onNotice(text)
  }
}

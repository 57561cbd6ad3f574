/** Ends a mirror: the copies become ordinary topics. */
import type { Offset } from '../../base/index.ts'
import type { Cluster } from '../../client/index.ts'
import { type OpenTransaction, openTransactions, type Place, placeName } from '../../client/index.ts'
import { closingWriterOf } from '../../config/index.ts'
import type { Chunk } from './batch-sink.ts'
import { MirrorError } from './errors.ts'
import type { CopiedGroups } from './group-offsets.ts'
import type { Mirror, MirrorOptions } from './mirror.ts'
import { isFollowing } from './plan.ts'
import { endOffsets, firstDifference, waitUntilQuiet } from './quiet.ts'
import { type DescribedTopic, describeTopics, selectorOf } from './source-topics.ts'
import { abortMarkers, barrierAt, TargetLog } from './target-log.ts'
import { mirrorKeys, mirrorSettingsOf, placesOf, setMirrorState, setTopicSettings } from './target-topics.ts'

export interface Promotion {
  readonly topics: readonly { readonly name: string; readonly endOffsets: readonly Offset[] }[]
  /** Transactions that were open in the copies. */
  readonly abortedTransactions: readonly OpenTransaction[]
  /** Null if the source was not asked. */
  readonly groups: CopiedGroups | null
}

type Clusters = Pick<MirrorOptions, 'source' | 'target'>

/** Waits until the applications have left the source, copies the rest, and opens the topics. */
export async function promote(
  mirror: Mirror,
  { source, target }: Clusters,
  onBusy: (reason: string) => void,
): Promise<Promotion> {
  const recreated = mirror.pairs.find(({ relation }) => relation === 'recreated')
  if (recreated !== undefined) throw new MirrorError(`Topic ${recreated.name} is no copy of the source's topic`)
  const pairs = mirror.pairs.filter(isFollowing)
  const places = placesOf(pairs.map((pair) => pair.source))
  const groups = await mirror.follower.whileRunning(async () => {
    if (pairs.length === 0) return { copied: [], leftAlone: [] }
    await mirror.follower.catchUp(await endOffsets(source, places))
    // The target holds back only the members of groups that it knows.
    await mirror.copyGroups()
    const names = pairs.map(({ name }) => name)
    await setMirrorState(target, names, 'promoting')
    for (;;) {
      const ends = await waitUntilQuiet(source, places, (reason) => {
        mirror.follower.requireRunning()
        onBusy(reason)
      })
      await mirror.follower.catchUp(ends)
      const copied = await mirror.copyGroups(true)
      if (firstDifference(ends, await endOffsets(source, places)) === undefined) return copied
    }
  })
  return { ...(await closeAll(mirror, target)), groups }
}

/** Copies the records that the source has now, and opens the topics. The source's applications keep running. */
export async function copyOnce(mirror: Mirror, { source, target }: Clusters): Promise<Promotion> {
  const groups = await mirror.follower.whileRunning(async () => {
    await mirror.follower.catchUp(
      await endOffsets(source, placesOf(mirror.pairs.filter(isFollowing).map((pair) => pair.source))),
    )
    return await mirror.copyGroups()
  })
  return { ...(await closeAll(mirror, target)), groups }
}

/** Opens the selected copies as they are, without the source. */
export async function forcePromotion(target: Cluster, patterns: readonly string[]): Promise<Promotion> {
  const { topics } = await describeTopics(target, selectorOf(patterns))
  const copies = topics.filter((topic) => mirrorSettingsOf(topic) !== undefined)
  const unknown = patterns.find((name) => !name.includes('*') && !copies.some((topic) => topic.name === name))
  if (unknown !== undefined) throw new MirrorError(`This cluster has no mirrored topic ${unknown}`)
  if (copies.length === 0) throw new MirrorError('This cluster has no such mirrored topics')
  return { ...(await openCopies(target, copies)), groups: null }
}

function closeAll(mirror: Mirror, target: Cluster): ReturnType<typeof openCopies> {
  const pairs = mirror.pairs.filter((pair) => isFollowing(pair) || pair.relation === 'closing')
  return openCopies(
    target,
    pairs.map((pair) => pair.target!),
  )
}

/**
 * Fences all mirrors of the topics, aborts their open transactions, and lets clients write. Topics that are promoted
 * already are left out. It can be repeated after a failure at any step.
 */
export async function openCopies(target: Cluster, all: readonly DescribedTopic[]): Promise<Omit<Promotion, 'groups'>> {
  const copies = all.filter((topic) => mirrorSettingsOf(topic)!.state !== 'promoted')
  const writers = new Map(copies.map((topic) => [topic.name, closingWriterOf(mirrorSettingsOf(topic)!.source)]))
  const log = new TargetLog(target, (name) => ({ writer: writers.get(name)!, canDeleteRecords: false }))
  const places = placesOf(copies)
  const settle = async (): Promise<ReadonlyMap<string, Offset>> => {
    const ends = await endOffsets(target, places)
    // A leader that confirms this has stopped taking a mirror's batches.
    await log.appendOrThrow(places.map((place) => barrierAt(place, ends.get(placeName(place))!)))
    return ends
  }
  await setMirrorState(target, [...writers.keys()], 'closing')
  const copiedEnds = await target.retrying(settle)
  const topics = copies.map((topic) => {
    const saved = mirrorSettingsOf(topic)!.promotedOffsets
    const ends = placesOf([topic]).map((place) => copiedEnds.get(placeName(place))!)
    return { name: topic.name, endOffsets: saved.length > 0 ? saved : ends }
  })
  const save = (state: string) => {
    const settingsOf = (ends: readonly Offset[]) =>
      new Map([
        [mirrorKeys.promotedOffsets, ends.join(',')],
        [mirrorKeys.state, state],
      ])
    return setTopicSettings(target, new Map(topics.map(({ name, endOffsets: ends }) => [name, settingsOf(ends)])))
  }
  const abortedTransactions = await openTransactions(target, places)
  if (abortedTransactions.length > 0) {
    await save('closing') // the markers move the ends
    await target.retrying(async () => {
      const ends = await settle()
      const open = Map.groupBy(await openTransactions(target, places), placeName)
      await log.appendOrThrow([...open].map(([name, own]) => abortChunk(own[0]!, own, ends.get(name)!)))
    })
  }
  await save('promoted')
  return { topics, abortedTransactions }
}

function abortChunk({ topic, partition }: Place, open: readonly OpenTransaction[], fromOffset: Offset): Chunk {
  const batches = Buffer.concat(abortMarkers(open, fromOffset))
  return { topic, partition, fromOffset, endOffset: fromOffset + open.length, batches, followsDeletion: false }
}

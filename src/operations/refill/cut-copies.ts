/**
 * Copies in `cut-records/`. Each is only the end of a log, and its partition has usually gone on with other records at the same
 * offsets. So a copy is compared by itself, and is never mixed with whole logs.
 */
import { counted, partitionName } from '../../base/index.ts'
import type { Cluster } from '../../client/index.ts'
import { isInternalTopic, refillSourceOf } from '../../config/index.ts'
import { BatchView } from '../../protocol/index.ts'
import { batchAt, noBytes, recordsAt, wholeBatchesOf } from '../mirror/raw-fetch.ts'
import { isSameBatch } from '../mirror/resume-point.ts'
import type { DescribedTopic } from '../mirror/source-topics.ts'
import { TargetLog } from '../mirror/target-log.ts'
import { mirrorSettingsOf } from '../mirror/target-topics.ts'
import { BestReplica } from './best-replica.ts'
import { comparedBytes, hasOffsets } from './damaged-records.ts'
import type { FoundLog } from './found-logs.ts'

/**
 * 'present': the cluster has its records. 'damaged': it has the readable ones, and lacks some that are damaged.
 * 'expired': it has deleted the oldest of them. 'missing': it lacks some.
 */
export type Presence = 'present' | 'damaged' | 'expired' | 'missing'

/** Earlier releases cut damaged logs without their topic id. Such a copy takes the id of the topic that has its name. */
export function withLiveTopicId(log: FoundLog, described: readonly DescribedTopic[]): FoundLog {
  if (log.kind !== 'records' || log.topicId !== null) return log
  return { ...log, topicId: described.find(({ name }) => name === log.topic)?.topicId ?? null }
}

/**
 * The logs that a refill uses. It takes cut copies only for a topic without whole logs, and only `into` a new name or if the
 * operator has named them. `passedOver` has a sentence for each topic whose copies stay.
 */
export function chooseSources(logs: readonly FoundLog[], into: string | undefined) {
  const whole = logs.filter(({ kind }) => kind === 'log')
  const wholeTopics = new Set(whole.map(({ topic }) => topic))
  const cuts = logs.filter(({ kind, topic }) => kind === 'records' && !isInternalTopic(topic))
  const isUsed = ({ topic, isNamed }: FoundLog) => isNamed || (into !== undefined && !wholeTopics.has(topic))
  const unused = Map.groupBy(
    cuts.filter((log) => !isUsed(log)),
    ({ topic }) => topic,
  )
  const passedOver = [...unused].map(([topic, { length }]) => {
    const command = `rookery strays refill ${topic}${wholeTopics.has(topic) ? ' --at TIME' : ''} --into NEW-NAME`
    const text = `Topic ${topic} has ${counted(length, 'copy', 'copies')} of records that were cut. To read them, run: ${command}`
    return { topic, text }
  })
  const named = logs.filter((log) => log.kind === 'records' && (isInternalTopic(log.topic) ? log.isNamed : isUsed(log)))
  return { sources: [...whole, ...named], passedOver }
}

/** Looks for the copy's records in its topic, and in the refills of that topic. */
export async function presenceOf(
  target: Cluster,
  log: FoundLog,
  described: readonly DescribedTopic[],
): Promise<Presence> {
  if (log.kind !== 'records') return 'missing'
  if (log.sizeBytes === 0) return 'present'
  const copy = await BestReplica.of([log])
  const lastSegment = log.segments.findLast(({ sizeBytes }) => sizeBytes !== 0)!
  // Nobody can tell which records the unreadable bytes at its end were.
  if (copy.unusedEnds.length > 0 || copy.endOffset <= lastSegment.baseOffset) return 'missing'
  const holders = described.filter(
    (topic) =>
      [topic.topicId, refillSourceOf(topic.own)?.topicId].includes(log.topicId ?? undefined) &&
      log.partition < topic.partitionCount &&
      (mirrorSettingsOf(topic)?.state ?? 'promoted') === 'promoted',
  )
  const found: Presence[] = []
  for (const topic of holders) found.push(await target.retrying(() => presenceIn(target, topic, copy)))
  return (['present', 'damaged', 'expired'] as const).find((presence) => found.includes(presence)) ?? 'missing'
}

async function presenceIn(target: Cluster, topic: DescribedTopic, copy: BestReplica): Promise<Presence> {
  const place = { topic: topic.name, partition: copy.log.partition }
  const position = (await new TargetLog(target, () => undefined).locate([place])).get(partitionName(place))!
  if (position instanceof Error) throw position
  if (position.endOffset < copy.endOffset) return 'missing'
  if (position.startOffset >= copy.endOffset) return 'expired'
  const theirs = await batchAt(target, { ...place, fetchOffset: copy.endOffset - 1 })
  const { value: ours } = await copy.read(copy.endOffset - 1).next()
  if (theirs === undefined || ours === undefined || !('bytes' in ours)) return 'missing'
  const live = new BatchView(theirs)
  // A batch that compaction has emptied proves nothing.
  if (live.recordCount === 0 || !isSameBatch(live, new BatchView(ours.bytes), false)) return 'missing'
  if (position.startOffset > copy.startOffset) return 'expired'
  // Two replicas that have a batch from the same leader also agree on the records before it. Equal records alone do not
  // show that: a producer may have sent its last batch to the next leader too, where it got the same offset.
  if (topic.topicId === copy.log.topicId && live.leaderEpoch === ours.leaderEpoch) return 'present'
  return await compareBatches(target, topic, copy)
}

/** Compares all records of the copy. Transaction markers hold none. */
async function compareBatches(target: Cluster, topic: DescribedTopic, copy: BestReplica): Promise<Presence> {
  const place = { topic: topic.name, partition: copy.log.partition }
  let presence: Presence = 'present'
  let fetched = noBytes
  for await (const batch of copy.read(copy.startOffset)) {
    if (!('bytes' in batch)) {
      // In the original topic, other records may have taken these offsets.
      if (topic.topicId === copy.log.topicId || !(await hasOffsets(target, place, batch))) presence = 'damaged'
      continue
    }
    const ours = new BatchView(batch.bytes)
    if (ours.isControl || ours.recordCount === 0) continue
    while (fetched.length > 0 && new BatchView(fetched).lastOffset < ours.baseOffset) {
      fetched = fetched.subarray(new BatchView(fetched).sizeBytes)
    }
    if (fetched.length === 0) {
      const position = { ...place, fetchOffset: ours.baseOffset }
      fetched = wholeBatchesOf(await recordsAt(target, position, comparedBytes), ours.baseOffset).bytes
    }
    if (fetched.length === 0 || !isSameBatch(ours, new BatchView(fetched), false)) return 'missing'
  }
  return presence
}

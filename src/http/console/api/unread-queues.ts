import { type Cluster, deadLetterPrefix, type FetchedRecord } from '../../../client/engine/index.ts'
import { noLeader, type TopicImage } from '../../../control-plane/metadata/index.ts'
import { RookeryError } from '../../../foundation/base/index.ts'
import { scheduleTargetOf } from '../../../foundation/config/index.ts'
import { jobHeaders, scheduleSuffix } from '../../../foundation/jobs/index.ts'
import { firstHeader } from '../../../foundation/protocol/index.ts'
import type { CallContext } from './call.ts'
import { readGently } from './gentle-reader.ts'
import { imageOf } from './image.ts'
import { readableRanges } from './ranges.ts'
import { isProtectedTopic } from './topic-changes.ts'
import { costOf, measureOffsets } from './usage.ts'

/** The limits of one call. The next call goes on with the other topics. */
const maxSampledTopics = 25
const sampleTimeMs = 1000
/** More than one, because the last offsets may be transaction markers. */
const sampledOffsets = 5
/** A topic that has grown is sampled again after this time. */
const resampleMs = 300_000

/** What the newest records of a topic were. It goes away with the topic's image. */
const samples = new WeakMap<
  TopicImage,
  { readonly hasJobs: boolean; readonly written: number; readonly atMs: number }
>()

interface UnreadQueues {
  readonly topics: readonly string[]
  /** The topics that have records, and were not sampled yet. */
  readonly uncheckedCount: number
  /** The cost of the search, for `SummaryCache`. */
  readonly itemCount: number
}

/**
 * Finds the topics with jobs that are not among `readTopics`. No setting marks a queue before its first worker, so it is
 * known by its schedule topic, or by the header that `rookery/queue` gives each job.
 */
export async function findUnreadQueues(
  cluster: Cluster,
  readTopics: ReadonlySet<string>,
  context: CallContext,
): Promise<UnreadQueues> {
  const { node, platform } = context
  const image = imageOf(node)
  const targetOf = (name: string) => scheduleTargetOf(image.configs.of('topic', name))
  const unread = [...image.topics.all()].filter(
    ({ name, partitions }) =>
      !readTopics.has(name) &&
      !isProtectedTopic(name) &&
      targetOf(name) === undefined &&
      partitions.every(({ leader }) => leader !== noLeader),
  )
  const isScheduled = ({ name }: TopicImage) => targetOf(name + scheduleSuffix) === name
  const others = unread.filter((topic) => !isScheduled(topic))
  const offsets = await measureOffsets(others, context)
  const filled = others.filter(({ name }) => offsets.get(name)!.messages > 0)

  const startMs = platform.clock.monotonic()
  const isStale = (topic: TopicImage) => {
    const sample = samples.get(topic)
    return sample && sample.written !== offsets.get(topic.name)!.written && startMs - sample.atMs >= resampleMs
  }
  const due = [...filled.filter((topic) => !samples.has(topic)), ...filled.filter(isStale)]
  for (const topic of due.slice(0, maxSampledTopics)) {
    if (platform.clock.monotonic() - startMs > sampleTimeMs) break
    const hasJobs = await endsInJob(cluster, topic.name, context)
    if (hasJobs !== undefined) samples.set(topic, { hasJobs, written: offsets.get(topic.name)!.written, atMs: startMs })
  }
  const found = [...unread.filter(isScheduled), ...filled.filter((topic) => samples.get(topic)?.hasJobs)]
  return {
    topics: found.map(({ name }) => name).sort(),
    uncheckedCount: filled.filter((topic) => !samples.has(topic)).length,
    itemCount: costOf(others, node),
  }
}

/** Reads the end of the first partition that has records. Undefined if the topic cannot be read now. */
async function endsInJob(cluster: Cluster, topic: string, { platform }: CallContext): Promise<boolean | undefined> {
  try {
    const { ranges } = await readableRanges(cluster, [topic])
    const range = ranges.find(({ nextOffset, endOffset }) => nextOffset < endOffset)
    if (range === undefined) return undefined
    const tail = { ...range, nextOffset: Math.max(range.nextOffset, range.endOffset - sampledOffsets) }
    let hasJobs = false
    await readGently(cluster, platform, [tail], {
      take(records) {
        hasJobs ||= records.some(isJob)
      },
      mayGoOn: () => true,
    })
    return hasJobs
  } catch (error) {
    if (!(error instanceof RookeryError)) throw error
    return undefined
  }
}

/** A dead letter keeps the headers of its job. */
function isJob({ headers }: FetchedRecord): boolean {
  return (
    firstHeader(headers, jobHeaders.id) !== undefined && firstHeader(headers, `${deadLetterPrefix}offset`) === undefined
  )
}

import { forEachBounded, partitionName, RookeryError, suggested, UsageError } from '../../foundation/base/index.ts'
import {
  type DiscardResult,
  jobHeaders,
  parseJobOptions,
  parseRetryMark,
  type RetryMark,
  type RetryResult,
  scheduleSuffix,
} from '../../foundation/jobs/index.ts'
import { ErrorCode, filterHeaders, withHeaders, withoutHeaders } from '../../foundation/protocol/index.ts'
import type { Cluster, FetchedRecord, RequestRefusedError } from '../engine/index.ts'
import {
  deadLetterPrefix,
  describeMembership,
  fetchCommitted,
  fetchShareOffsets,
  isMissingApi,
  isPermissionError,
  isShareGroup,
  latest,
  listOffsets,
  type OutgoingRecord,
  Producer,
  refusalOf,
  shareGroupsOf,
  UnknownTopicError,
  wrappedPartition,
} from '../engine/index.ts'
import { type FailedJob, withLetters } from './failed-jobs.ts'
import type { FailedJobRef } from './failed-list.ts'
import { unlistJobs } from './job-claims.ts'
import { headerOf, recordsAt } from './queue-records.ts'
import { beginRetry, jobWithOptionsOf, releaseJob, undoRetry } from './retry-change.ts'
import { StateRecords } from './state-records.ts'

/**
 * When a dead letter's copy must equal the job's record. 'if-present' trusts the copy if the record is deleted or may not
 * be read. 'none' always trusts it.
 */
export type LetterCheck = 'none' | 'if-present' | 'always'

/** Adds failed jobs of one group to their topics again, for that group alone or `forGroup`. A job that is not retried stays on the list. */
export async function retryJobs(
  cluster: Cluster,
  groupId: string,
  jobs: readonly FailedJobRef[],
  check: LetterCheck,
  forGroup?: string,
): Promise<RetryResult> {
  const runner = forGroup ?? groupId
  // Whoever may write a dead letter must not be able to choose a topic for the user who retries it.
  const isQueue = await isShareGroup(cluster, runner)
  const offsets = isQueue ? await fetchShareOffsets(cluster, runner) : await fetchCommitted(cluster, runner, false)
  const ownTopics = new Set(offsets.map(({ topic }) => topic))
  const successors = isQueue && forGroup === undefined ? await successorsOf(cluster, groupId, jobs) : undefined
  const send = senderOf(cluster)
  const retryInTopic = async (topic: string, own: readonly FailedJob[], errors: Map<FailedJob, unknown>) => {
    const originals = await originalsOf(
      cluster,
      own.filter((job) => check !== 'none' || !isWhole(job)),
    )
    const contents = new Map<FailedJob, FetchedRecord>()
    for (const job of own) {
      try {
        contents.set(job, trackedFor(runner, job, contentOf(job, originals.get(job), check)))
      } catch (error) {
        errors.set(job, error)
      }
    }
    const records = new StateRecords(cluster, topic, { creates: false })
    const jobOptionsOf = (content: FetchedRecord) => (isQueue ? jobWithOptionsOf(content, topic, runner) : undefined)
    // All get their holds and states before the first is sent, so that they keep their order.
    const retries = await Promise.all(
      Array.from(contents.values(), jobOptionsOf).map((job) => job && beginRetry(records, job)),
    )
    const add = async ([job, content]: [FailedJob, FetchedRecord], index: number) => {
      const retryResult = retries[index]
      if (retryResult instanceof RookeryError) return void errors.set(job, retryResult)
      await send(topic, retryRecordOf(job, runner, content, retryResult)).catch(async (error: unknown) => {
        errors.set(job, error)
        if (retryResult !== undefined)
          await undoRetry(records, job, { ...jobOptionsOf(content)!, queuedAtMs: retryResult })
      })
    }
    await Promise.all([...contents].map(add))
  }
  const retry = async (refs: readonly FailedJobRef[]) => {
    const step = await withLetters(cluster, refs)
    const errors = new Map<FailedJob, unknown>()
    const [reason, member] = isQueue ? ['does not read', 'worker'] : ['has no committed offset in', 'consumer']
    for (const [topic, own] of Map.groupBy(step, (job) => job.topic)) {
      const foreign = `Group ${runner} ${reason} ${topic}. If that topic was created again, start a ${member} on it first`
      const refusal = ownTopics.has(topic) ? successors?.get(topic) : foreign
      if (refusal === undefined) await retryInTopic(topic, own, errors)
      else for (const job of own) errors.set(job, refusal)
    }
    const results = new Map(step.map((job) => [job.name, errors.get(job)]))
    return refs.map(({ name }) => (results.has(name) ? results.get(name) : 'Its dead letter has expired'))
  }
  const { names, failures } = await unlistJobs(
    cluster,
    groupId,
    jobs,
    retry,
    'were added again, but are still listed as failed',
  )
  return { retried: names, failures }
}

/** By topic: the refusal if the group has no worker while another group has, as after a rename. Only its own workers would run a retry. */
async function successorsOf(
  cluster: Cluster,
  groupId: string,
  jobs: readonly FailedJobRef[],
): Promise<Map<string, string>> {
  const hasWorker = async (id: string) => (await describeMembership(cluster, id)).members.length > 0
  const refusals = new Map<string, string>()
  if (await hasWorker(groupId)) return refusals
  for (const topic of new Set(jobs.map((job) => job.topic))) {
    const readers = await shareGroupsOf(cluster, topic).catch((error: unknown) =>
      error instanceof UnknownTopicError || isPermissionError(error) ? [] : Promise.reject(error),
    )
    for (const other of readers) {
      if (other === groupId || refusals.has(topic) || !(await hasWorker(other))) continue
      const remedy = `Start a worker of ${groupId} first, or name the group that is to run it, with the option forGroup or with --for-group`
      refusals.set(
        topic,
        `Only group ${groupId} would run it, and that has no worker, while group ${other} has. ${remedy}`,
      )
    }
  }
  return refusals
}

/**
 * Takes failed jobs off the list without running them. Their letters stay until they expire. It frees a hold that an interrupted
 * retry has left, and with `freesIds` any other hold of these jobs too.
 */
export async function discardJobs(
  cluster: Cluster,
  groupId: string,
  jobs: readonly FailedJobRef[],
  { freesIds = false } = {},
): Promise<DiscardResult> {
  const topics = [...new Set(jobs.map(({ topic }) => topic))]
  const names = topics.map((topic) => topic + scheduleSuffix)
  const metadata = await cluster.retrying(() => cluster.refresh(names))
  const hasSchedule = (topic: string) =>
    metadata.topics.some(
      ({ name, errorCode }) => name === topic + scheduleSuffix && errorCode !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
    )
  const stores = new Map(
    topics.filter(hasSchedule).map((topic) => [topic, new StateRecords(cluster, topic, { creates: false })]),
  )
  const release = async ({ letter, topic }: FailedJob) => {
    const job = jobWithOptionsOf(letter, topic, groupId)
    if (job === undefined) return undefined
    // Without `until`, a job holds its id beyond its failure. Only the hold of a retry is newer than the job.
    const seenMs = freesIds || job.jobOptions.unique?.until ? -1 : job.queuedAtMs || letter.timestamp
    return await releaseJob(stores.get(topic)!, job, { seenMs }).then(
      () => undefined,
      // Nearly all jobs have nothing to free, so a discard needs no more than the dead-letter topic.
      (error: unknown) => (!freesIds && (isPermissionError(error) || isMissingApi(error)) ? undefined : error),
    )
  }
  const discard = async (refs: readonly FailedJobRef[]) => {
    const step = await withLetters(
      cluster,
      refs.filter(({ topic }) => stores.has(topic)),
    )
    const errors = new Map(await Promise.all(step.map(async (job) => [job.name, await release(job)] as const)))
    return refs.map(({ name }) => errors.get(name))
  }
  const result = await unlistJobs(cluster, groupId, jobs, discard, 'are still listed as failed')
  return { discarded: result.names, failures: result.failures }
}

/** A job that once fitted its topic may not fit again: it gains the mark of the retry, and its producer may have compressed it. */
function senderOf(cluster: Cluster) {
  const options = { findTopic: (name: string) => cluster.topic(name), partitioner: wrappedPartition }
  const producers = [new Producer(cluster, options), new Producer(cluster, { ...options, codec: 'gzip' })]
  return async (topic: string, record: OutgoingRecord): Promise<void> => {
    let cause: RequestRefusedError | undefined
    for (const producer of producers) {
      try {
        return void (await producer.send(topic, record))
      } catch (error) {
        cause = refusalOf(error)
        if (cause?.errorCode !== ErrorCode.MESSAGE_TOO_LARGE) throw error
      }
    }
    const command = suggested`rookery configs alter topic ${topic} --set max.message.bytes=BYTES`
    const problem = `With the header of a retry, it is too large for its topic even when compressed: ${cause!.message}`
    throw new UsageError(`${problem}. Raise the limit with \`${command}\`, and retry it again`, { cause })
  }
}

/** A letter of Kafka, of 0.14's broker, or of a job that was too large lacks its headers, and perhaps its key and value. */
function isWhole({ letter }: FailedJob): boolean {
  return headerOf(letter, `${deadLetterPrefix}timestamp`) !== undefined
}

/** A job that goes to another group takes its state along, or it would read as failed whatever becomes of it. */
function trackedFor(group: string, job: FailedJob, content: FetchedRecord): FetchedRecord {
  const jobOptions = parseJobOptions(headerOf(content, jobHeaders.jobOptions) ?? '')
  if (group === job.groupId || jobOptions?.track?.group !== job.groupId) return content
  const header = {
    key: jobHeaders.jobOptions,
    value: Buffer.from(JSON.stringify({ ...jobOptions, track: { ...jobOptions.track, group } })),
  }
  return { ...content, headers: withHeaders(withoutHeaders(content.headers, [header.key]), [header]) }
}

/** The record at a job's offset, or the error of reading it. 'unwritten': the partition ends before the offset. */
type Original = FetchedRecord | RookeryError | 'unwritten'

/** `original` is undefined if the record is deleted, or was not looked for. */
function contentOf(job: FailedJob, original: Original | undefined, check: LetterCheck): FetchedRecord {
  const { letter } = job
  if (original instanceof RookeryError) {
    if (check === 'if-present' && isWhole(job) && isPermissionError(original)) return letter
    throw original
  }
  if (typeof original === 'object' && isRecordOf(job, original)) return original
  if (!isWhole(job) && letter.value === null)
    throw new UsageError('Its record is deleted, and its dead letter has no copy')
  if (check === 'none' || (check === 'if-present' && original === undefined)) return letter
  const reason =
    original === undefined
      ? 'Its record is deleted, so its dead letter cannot be checked'
      : `Its dead letter is no copy of a record of ${job.topic}`
  throw new UsageError(`${reason}. If you trust the letter's text, use rookery queues retry with --trust-letters`)
}

/** In a topic that was made again, the offset belongs to another record. */
function isRecordOf(job: FailedJob, original: FetchedRecord): boolean {
  const { letter } = job
  const isEqual = (a: Buffer | null, b: Buffer | null) => (a === null || b === null ? a === b : a.equals(b))
  // A later job has failed at this position, so a letter without a copy cannot mean the record that is there.
  if (letter.value === null && !isWhole(job)) return original.timestamp <= letter.timestamp && !job.name.includes('~')
  const timestamp = headerOf(letter, `${deadLetterPrefix}timestamp`)
  if (original.timestamp > letter.timestamp && isWhole(job) && Number(timestamp) !== original.timestamp) return false
  const hasOtherId = job.id !== null && job.id !== headerOf(original, jobHeaders.id)
  const hasOtherKey = (letter.key !== null || isWhole(job)) && !isEqual(letter.key, original.key)
  return isEqual(letter.value, original.value) && !hasOtherId && !hasOtherKey
}

/** It lacks the time of the next occurrence, since a worker would skip the job for that one. */
function retryRecordOf(
  job: FailedJob,
  group: string,
  content: FetchedRecord,
  queuedAtMs: number | undefined,
): OutgoingRecord {
  const { topic, partition, offset } = job
  const origin = parseRetryMark(headerOf(content, jobHeaders.retry), topic)?.origin ?? `${partitionName(job)}@${offset}`
  const texts = {
    ...(queuedAtMs !== undefined && { [jobHeaders.queuedAt]: `${queuedAtMs}` }),
    [jobHeaders.retry]: JSON.stringify({ topic, group, origin } satisfies RetryMark),
  }
  const isOwn = (name: string) =>
    !name.startsWith(deadLetterPrefix) && name !== jobHeaders.nextAt && !Object.hasOwn(texts, name)
  const added = Object.entries(texts).map(([key, text]) => ({ key, value: Buffer.from(text) }))
  return {
    key: content.key,
    value: content.value,
    headers: withHeaders(filterHeaders(content.headers, isOwn), added),
    // Partitions may have been added since. Only a job from `add` is known to have got its own by the hash of its key.
    ...((content.key === null || job.id === null) && { partition }),
  }
}

/** A deleted record has no entry. */
async function originalsOf(cluster: Cluster, jobs: readonly FailedJob[]): Promise<Map<FailedJob, Original>> {
  const originals = new Map<FailedJob, Original>()
  await forEachBounded(Map.groupBy(jobs, (job) => partitionName(job)).values(), 8, async (own) => {
    const topicPartition = { topic: own[0]!.topic, partition: own[0]!.partition }
    try {
      const logEnd = (await listOffsets(cluster, [topicPartition], latest)).get(partitionName(topicPartition)) ?? 0
      for (const job of own.filter(({ offset }) => offset >= logEnd)) originals.set(job, 'unwritten')
      const written = own.filter(({ offset }) => offset < logEnd)
      for (const [index, record] of (await recordsAt(cluster, written)).entries()) {
        if (record !== undefined) originals.set(written[index]!, record)
      }
    } catch (error) {
      if (!(error instanceof RookeryError)) throw error
      for (const job of own) originals.set(job, error)
    }
  })
  return originals
}

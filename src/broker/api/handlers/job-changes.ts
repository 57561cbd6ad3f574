/**
 * ChangeJobs, 0, and ClearJobs, 1: Rookery's own APIs behind `cancel`, `forget`, `runNow`, `retry` and `clear` of a queue.
 * ApiVersions does not list them, so a client learns of them from DescribeShareGroupOffsets.
 *
 * ChangeJobs goes to the leader of a schedule topic. It is checked as a Produce request is, and needs Read too, because its
 * outcomes tell the states of jobs. ClearJobs goes to the leader of the queue's partition, and needs what an acknowledgement needs.
 */
import { type Change, changeLimits, parseChange } from '../../../foundation/jobs/index.ts'
import {
  type ChangeJobsRequest,
  type ClearJobsRequest,
  ErrorCode,
  ownApis,
} from '../../../foundation/protocol/index.ts'
import { schedulesPastDeny } from '../access/indirect-writes.ts'
import { defineApi } from '../api.ts'
import { errorCodeOf, errorMessageOf } from '../errors.ts'
import { leadershipOf } from '../groups/job-lookups.ts'
import { resultFieldsOf, shareFeatureProblem } from '../groups/share-requests.ts'
import { heapClientOf } from '../limits/heap-client.ts'
import { charge, quotaOf } from '../quotas/throttling.ts'

const changeJobs = defineApi({
  api: ownApis.ChangeJobs,
  versions: { min: 0, max: 0 },
  access: { byHandler: 'read and write on the schedule topic' },
  overlaps: true,
  async handle(request, context) {
    const { topicName: topic, partition } = request
    const { permissions, services } = context
    const isAllowed = (['read', 'write'] as const).every((each) => permissions.authorize(each, 'topic', topic))
    if (!isAllowed || schedulesPastDeny(topic, context)) {
      const message = 'Changing a job needs the permissions Read and Write on this topic'
      return { body: unchanged(ErrorCode.TOPIC_AUTHORIZATION_FAILED, message) }
    }
    const changes = parseChanges(request)
    if (typeof changes === 'string') return { body: unchanged(ErrorCode.INVALID_REQUEST, changes) }
    const led = leadershipOf(
      topic,
      partition,
      changes.some((change) => change.kind !== 'list' && change.id !== null),
      services,
    )
    if (!led.ok) return { body: unchanged(led.errorCode, led.errorMessage) }
    // An outcome without a write is true only if no other leader has taken over.
    const [response, isLeader] = await Promise.all([
      led.schedules.change({ topic, partition }, changes, led.leaderEpoch, heapClientOf(context)),
      led.schedules.proveLeadership({ topic, partition }, led.leaderEpoch),
    ])
    const quota = quotaOf('produce', context)
    if (quota !== undefined) charge(quota, Math.max(context.requestBytes, response?.writtenBytes ?? 0), context)
    if (response === undefined || !isLeader) return { body: unchanged(ErrorCode.NOT_LEADER_OR_FOLLOWER) }
    const { refusal, results } = response
    return {
      body: refusal ? unchanged(errorCodeOf(refusal.reason), refusal.message) : { errorCode: ErrorCode.NONE, results },
    }
  },
  errorResponse: (_request, errorCode) => unchanged(errorCode),
})

const oldClientText = 'This broker clears jobs only for a client of Rookery 0.16 or later. Upgrade it, and clear again'

const clearJobs = defineApi({
  api: ownApis.ClearJobs,
  versions: { min: 0, max: 1 },
  access: { group: 'read', byHandler: 'read on the topic, which the request names by its id' },
  overlaps: true,
  async handle(request, context) {
    const { permissions, services } = context
    const off = context.apiVersion === 0 ? oldClientText : shareFeatureProblem(context)
    if (off !== undefined) return { body: uncleared(ErrorCode.UNSUPPORTED_VERSION, off) }
    const topic = services.coordination.image.topics.byId(request.topicId)
    if (topic === undefined) return { body: uncleared(ErrorCode.UNKNOWN_TOPIC_ID) }
    if (!permissions.authorize('read', 'topic', topic.name))
      return { body: uncleared(ErrorCode.TOPIC_AUTHORIZATION_FAILED) }
    const problem = rangesProblemOf(request.ranges) ?? rangesProblemOf(request.releasedRanges)
    if (problem !== undefined) return { body: uncleared(ErrorCode.INVALID_REQUEST, problem) }
    // A client checks its permissions with such a request.
    if (request.ranges.length + request.releasedRanges.length === 0 && !request.listsJobs)
      return { body: uncleared(ErrorCode.NONE, null) }
    const result = await services.share.clear(request)
    return { body: { nextRanges: [], ...(result.ok && result), ...resultFieldsOf(result) } }
  },
  errorResponse: (_request, errorCode) => uncleared(errorCode),
})

export const jobChangeApis = [changeJobs, clearJobs]

/** Returns the reason if one is not valid. */
function parseChanges({ changes }: ChangeJobsRequest): Change[] | string {
  const { changes: maxChanges, jobsPerChange } = changeLimits
  if (changes.length > maxChanges || changes.some(({ jobs }) => jobs.length > jobsPerChange))
    return `A request may have at most ${maxChanges} changes with ${jobsPerChange} jobs each`
  const parsed = changes.map(parseChange)
  return parsed.find((each) => typeof each === 'string') ?? parsed.filter((each) => typeof each !== 'string')
}

function rangesProblemOf(ranges: ClearJobsRequest['ranges']): string | undefined {
  const isAscending = ranges.every(
    ({ firstOffset, lastOffset }, index) =>
      firstOffset > (ranges[index - 1]?.lastOffset ?? -1) && lastOffset >= firstOffset,
  )
  if (isAscending && ranges.length <= changeLimits.clearedRanges) return undefined
  return `A request may have at most ${changeLimits.clearedRanges} ranges, which must ascend without overlaps`
}

function unchanged(errorCode: ErrorCode, errorMessage = errorMessageOf(errorCode)) {
  return { errorCode, errorMessage, results: [] }
}

function uncleared(errorCode: ErrorCode, errorMessage = errorMessageOf(errorCode)) {
  return { errorCode, errorMessage, nextRanges: [] }
}

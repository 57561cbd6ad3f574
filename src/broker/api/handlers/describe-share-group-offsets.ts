import { zeroUuid } from '../../../foundation/base/index.ts'
import { scheduleTargetOf, shareStateTopic } from '../../../foundation/config/index.ts'
import { jobListLimits } from '../../../foundation/jobs/index.ts'
import {
  apis,
  type DescribeShareGroupOffsetsRequest,
  type DescribeShareGroupOffsetsResponse,
  ErrorCode,
  type MessageInput,
} from '../../../foundation/protocol/index.ts'
import type { PartitionProgress } from '../../coordinators/group/index.ts'
import type { StatsBudget } from '../../coordinators/share/index.ts'
import { defineApi, type RequestContext } from '../api.ts'
import { errorFieldsOf } from '../errors.ts'
import { lookUpJobs } from '../groups/job-lookups.ts'
import { refusalFields, shareGroupsOff } from '../groups/share-group-errors.ts'
import { distinct } from '../limits/distinct.ts'
import { inTurns } from '../limits/in-turns.ts'

const maxStatsBytes = 16 * 1024 * 1024

/**
 * DescribeShareGroupOffsets, 0 and 1.
 *
 *   1  lag
 *
 * A partition without a start offset is no error: offset and lag are -1. That includes an unknown topic or group. Without
 * topics in the request, the response has all partitions with state that the client may describe. If a partition's state
 * cannot be read, it gets the error; Kafka reports it as having no start offset.
 *
 * With the tagged field `asksLeader`, any broker counts the locks and the ended jobs of the named partitions. Only their
 * leader has any.
 * With `maxListedJobs` it also counts and lists their jobs, if the client may read the topic.
 * With `asksDeletions` it tells instead how far the group had got before it was deleted.
 * With `jobLookups` it finds records of a schedule topic by their keys: see `groups/job-lookups.ts`.
 */
export const describeShareGroupOffsets = defineApi({
  api: apis.DescribeShareGroupOffsets,
  versions: { min: 0, max: 1 },
  access: {
    list: { kind: 'group', requestFields: ['groups'], responseField: 'groups' },
    each: 'describe',
    byHandler: 'describe on each topic; read on the topic of jobLookups',
  },
  async handle(request, context) {
    const asked = distinct(request.groups, ({ groupId }) => groupId)
    const maxListed = Math.min(request.maxListedJobs, jobListLimits.jobs)
    const budget = maxListed < 0 ? undefined : { maxListed, bytes: maxStatsBytes, isUnread: request.isUnread }
    const responseOf = (group: AskedGroup) =>
      request.asksLeader
        ? request.asksDeletions
          ? findDeletions(group, context)
          : countLocks(group, context, budget)
        : describe(group, context)
    const foundJobs = request.jobLookups && (await lookUpJobs(request.jobLookups, context))
    const abilities = { changesJobs: request.asksLeader, clearsJobs: request.asksLeader }
    return { body: { groups: await inTurns(asked, context, responseOf), foundJobs, ...abilities } }
  },
  errorResponse: ({ groups }, errorCode) => ({
    groups: groups.map(({ groupId }) => ({ groupId, topics: [], ...errorFieldsOf(errorCode) })),
  }),
})

type AskedGroup = DescribeShareGroupOffsetsRequest['groups'][number]
type DescribedGroup = MessageInput<typeof DescribeShareGroupOffsetsResponse>['groups'][number]

async function describe({ groupId, topics: asked }: AskedGroup, context: RequestContext): Promise<DescribedGroup> {
  const { permissions, services } = context
  const off = shareGroupsOff(services)
  if (off !== undefined) return { groupId, topics: [], ...off }
  const known = services.coordination.image.topics
  const named = [...Map.groupBy(asked ?? [], ({ topicName }) => topicName)].map(([topicName, entries]) => {
    const isAllowed = permissions.authorize('describe', 'topic', topicName)
    const topicId = isAllowed ? known.byName(topicName)?.topicId : undefined
    return { topicName, isAllowed, topicId, indexes: [...new Set(entries.flatMap(({ partitions }) => partitions))] }
  })
  const wanted = named.flatMap(({ topicId, indexes }) =>
    topicId === undefined ? [] : indexes.map((partition) => ({ topicId, partition })),
  )
  const progress = await services.shareGroups.progress(groupId, asked === null ? null : wanted)
  if (!progress.ok) return { groupId, topics: [], ...refusalFields(progress) }

  const found = [...Map.groupBy(progress.partitions, ({ topicId }) => topicId)].flatMap(([topicId, partitions]) => {
    const topicName = known.byId(topicId)?.name
    if (topicName === undefined || !permissions.has('describe', 'topic', topicName)) return []
    return { topicName, topicId, partitions: partitions.map(partitionFields) }
  })
  const others = named
    .filter(({ topicId }) => topicId === undefined)
    .map(({ topicName, isAllowed, indexes }) => {
      const error = errorFieldsOf(isAllowed ? ErrorCode.NONE : ErrorCode.TOPIC_AUTHORIZATION_FAILED)
      const partitions = indexes.map((partitionIndex) => ({
        partitionIndex,
        startOffset: -1,
        leaderEpoch: 0,
        ...error,
      }))
      return { topicName, topicId: zeroUuid, partitions }
    })
  return { groupId, topics: [...found, ...others], errorCode: ErrorCode.NONE }
}

async function countLocks(
  { groupId, topics: asked }: AskedGroup,
  context: RequestContext,
  budget: StatsBudget | undefined,
): Promise<DescribedGroup> {
  const { permissions, services } = context
  const topics: DescribedGroup['topics'][number][] = []
  for (const { topicName, partitions: indexes } of distinct(asked ?? [], (each) => each.topicName)) {
    const topic = services.coordination.image.topics.byName(topicName)
    if (topic === undefined || !permissions.authorize('describe', 'topic', topicName)) continue
    const { topicId } = topic
    const statsOf = (partition: number) => {
      if (budget === undefined || budget.bytes <= 0 || !permissions.has('read', 'topic', topicName)) return undefined
      if (scheduleTargetOf(services.coordination.image.configs.of('topic', topicName)) === undefined) {
        return services.share.stats({ groupId, topicId, partition }, budget)
      }
      budget.bytes -= budget.maxListed * (jobListLimits.idBytes + jobListLimits.valueBytes)
      return services.scheduleStats?.(topicName, partition, budget.maxListed)
    }
    const count = async (partition: number) => {
      const counts = await services.share.countsOf({ groupId, topicId, partition })
      // A broker that has not loaded the partition knows nothing of the locks that an earlier leader gave.
      const { acquired = budget === undefined ? 0 : -1, done = 0, failed = 0, longestLockMs = 0 } = counts ?? {}
      return {
        partitionIndex: partition,
        startOffset: -1,
        leaderEpoch: 0,
        errorCode: ErrorCode.NONE,
        acquired,
        progress: { done, failed, longestLockMs },
        jobs: (await statsOf(partition)) ?? null,
      }
    }
    const known = [...new Set(indexes)].filter((index) => topic.partitions[index] !== undefined)
    const partitions = []
    // One after the other, so that the stats keep within their budget.
    for (const partition of known) partitions.push(await count(partition))
    topics.push({ topicName, topicId, partitions })
  }
  return { groupId, topics, errorCode: ErrorCode.NONE }
}

async function findDeletions(
  { groupId, topics: asked }: AskedGroup,
  { permissions, services }: RequestContext,
): Promise<DescribedGroup> {
  const known = services.coordination.image.topics
  const topics: DescribedGroup['topics'][number][] = []
  // Asking for the state would create its topic.
  for (const { topicName } of known.byName(shareStateTopic) ? distinct(asked ?? [], (each) => each.topicName) : []) {
    const topic = known.byName(topicName)
    if (topic === undefined || !permissions.authorize('describe', 'topic', topicName)) continue
    const { topicId } = topic
    // A replaced coordinator would know of no deletion, and the next worker would run the finished jobs again.
    const summaries = await services.share.state.summaries(
      topic.partitions.map(({ partition }) => ({ groupId, topicId, partition })),
      { mustBeCurrent: true },
    )
    const partitions = summaries.map((summary, partitionIndex) => ({
      ...{ partitionIndex, startOffset: -1, leaderEpoch: 0 },
      ...(summary.ok
        ? {
            errorCode: ErrorCode.NONE,
            deletedStartOffset: summary.deletedStartOffset ?? -1,
            deletedEndOffset: summary.deletedEndOffset ?? -1,
          }
        : errorFieldsOf(ErrorCode[summary.error])),
    }))
    topics.push({ topicName, topicId, partitions })
  }
  return { groupId, topics, errorCode: ErrorCode.NONE }
}

function partitionFields({ partition, startOffset, leaderEpoch, lag, error = 'NONE' }: PartitionProgress) {
  return { partitionIndex: partition, startOffset, leaderEpoch, lag, ...errorFieldsOf(ErrorCode[error]) }
}

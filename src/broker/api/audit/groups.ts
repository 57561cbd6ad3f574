/** Audit rules for consumer groups and share groups. */
import { chunksOf, partitionName, type Uuid, zeroUuid } from '../../../foundation/base/index.ts'
import { apis } from '../../../foundation/protocol/index.ts'
import { maxAuditEntries } from '../../../foundation/telemetry/index.ts'
import type { RequestContext } from '../api.ts'
import type { Session } from '../session.ts'
import { type Attempt, type AuditRule, codesBy, defineRule, partitionCodes, type Results } from './rule.ts'

export const groupRules: readonly AuditRule[] = [
  defineRule({
    api: apis.DeleteGroups,
    message: 'group deleted',
    attempts({ groupsNames }, response) {
      const takeCode = codesBy(response?.results, ({ groupId }) => groupId)
      return [...new Set(groupsNames)].map((id) => ({ resource: `group ${id}`, errorCode: takeCode(id) }))
    },
  }),
  defineRule({
    api: apis.OffsetCommit,
    message: 'group offsets set',
    applies: ({ groupId, generationIdOrMemberEpoch }, context) =>
      generationIdOrMemberEpoch < 0 && !commitsSteadily(groupId, context),
    attempts({ groupId, topics }, response, { services }) {
      const nameOf = ({ name, topicId = zeroUuid }: { name?: string | undefined; topicId?: Uuid | undefined }) =>
        name || (services.coordination.image.topics.byId(topicId)?.name ?? topicId)
      const offsets = topics.flatMap((topic) =>
        topic.partitions.map(
          (each) => [partitionName(nameOf(topic), each.partitionIndex), each.committedOffset] as const,
        ),
      )
      return ofGroup(groupId, offsets, partitionCodes(response?.topics, nameOf))
    },
  }),
  defineRule({
    api: apis.OffsetDelete,
    message: 'group offsets deleted',
    attempts({ groupId, topics }, response) {
      const offsets = topics.flatMap(({ name, partitions }) =>
        partitions.map(({ partitionIndex }) => [partitionName(name, partitionIndex), null] as const),
      )
      return ofGroup(
        groupId,
        offsets,
        partitionCodes(response?.topics, ({ name }) => name),
      )
    },
  }),
  defineRule({
    api: apis.AlterShareGroupOffsets,
    message: 'group offsets set',
    attempts({ groupId, topics }, response) {
      const offsets = topics.flatMap(({ topicName, partitions }) =>
        partitions.map((each) => [partitionName(topicName, each.partitionIndex), each.startOffset] as const),
      )
      return ofGroup(
        groupId,
        offsets,
        partitionCodes(response?.responses, ({ topicName }) => topicName),
      )
    },
  }),
  defineRule({
    api: apis.DeleteShareGroupOffsets,
    message: 'group offsets deleted',
    attempts({ groupId, topics }, response) {
      const offsets = topics.map(({ topicName }) => [topicName, null] as const)
      return ofGroup(
        groupId,
        offsets,
        codesBy(response?.responses, ({ topicName }) => topicName),
      )
    },
  }),
  defineRule({
    api: apis.LeaveGroup,
    message: 'group member removed',
    // A tool names a static member without its member id. For other members, Java's tool gives this reason.
    applies: ({ members }) =>
      members.some(({ memberId, reason }) => memberId === '' || reason === 'member was removed by an admin'),
    attempts: ({ groupId, members }, response) =>
      members.map(({ memberId, groupInstanceId }, i) => ({
        resource: `group ${groupId}`,
        value: { member: groupInstanceId ?? memberId },
        errorCode: response?.members?.[i]?.errorCode,
      })),
  }),
]

/** Offsets with the same error code share a line, as far as the line holds them. */
function ofGroup(
  groupId: string,
  offsets: readonly (readonly [name: string, offset: number | null])[],
  takeCode: Results<number>,
): Attempt[] {
  return [...Map.groupBy(offsets, ([name]) => takeCode(name))].flatMap(([errorCode, all]) =>
    chunksOf(all, maxAuditEntries).map((entries) => ({
      resource: `group ${groupId}`,
      value: Object.fromEntries(entries),
      errorCode,
    })),
  )
}

/** A series of commits ends with such a pause. */
const seriesPauseMs = 60_000
const maxLoggedOfSeries = 5
const maxGroupsPerConnection = 1000
const series = new WeakMap<Session, Map<string, { readonly count: number; readonly lastMs: number }>>()

/**
 * A consumer that assigns its own partitions commits in the same way as a tool resets offsets. It shows itself by going on,
 * so only the first commits of a series on one connection are logged. Counts this commit.
 */
function commitsSteadily(groupId: string, { session, services }: RequestContext): boolean {
  const nowMs = services.platform.clock.monotonic()
  let groups = series.get(session)
  if (groups === undefined || groups.size > maxGroupsPerConnection) {
    groups = new Map()
    series.set(session, groups)
  }
  const before = groups.get(groupId)
  const count = before !== undefined && nowMs - before.lastMs < seriesPauseMs ? before.count + 1 : 1
  groups.set(groupId, { count, lastMs: nowMs })
  return count > maxLoggedOfSeries
}

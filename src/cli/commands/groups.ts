import {
  type DescribedMember,
  deleteGroup,
  describeGroup,
  type GroupDescription,
  type GroupLag,
  type GroupOffset,
  groupByTopic,
  lagProblemsOf,
  listGroupLags,
  listGroups,
  RequestRefusedError,
} from '../../client/engine/index.ts'
import { counted, partitionName, type TopicPartition } from '../../foundation/base/index.ts'
import { type ClusterCommandOptions, withCluster } from '../connection/connect.ts'
import { exitCodes } from '../exit.ts'
import { agoText, confirmed, note, show, table } from '../terminal/output.ts'
import { printable } from '../terminal/table.ts'

export type GroupsOptions = ClusterCommandOptions

export async function list(options: GroupsOptions): Promise<void> {
  await withCluster(options, async (cluster) => {
    const groups = await listGroupLags(cluster)
    for (const problem of lagProblemsOf(groups)) note(`Warning: ${printable(problem)}`)
    await show(options, groups, () => {
      if (groups.length === 0) return 'No groups\n'
      const hasTypes = groups.some(({ type }) => type !== 'classic')
      return table(
        [
          { title: 'GROUP', value: (group) => group.groupId },
          { title: 'STATE', value: (group) => group.state || null },
          { title: 'PROTOCOL', value: (group) => group.protocolType || null },
          { title: 'LAG', value: lagCell, isRight: true },
          ...(hasTypes ? [{ title: 'TYPE', value: (group: GroupLag) => group.type }] : []),
        ],
        groups,
      )
    })
  })
}

/** A plus marks a lower bound. */
function lagCell({ lag, uncommittedPartitions }: GroupLag): string | null {
  return lag === null ? null : `${lag}${uncommittedPartitions > 0 ? '+' : ''}`
}

/** These groups, or all. */
export async function describe(ids: readonly string[], options: GroupsOptions): Promise<void> {
  await withCluster(options, async (cluster) => {
    const groups: GroupDescription[] = []
    const wanted = ids.length > 0 ? ids : (await listGroups(cluster)).map(({ groupId }) => groupId)
    for (const id of wanted) {
      const group = await describeGroup(cluster, id)
      if (group.state !== 'Dead' || group.offsets.length > 0) groups.push(group)
      else {
        note(`rookery: There is no group ${id}`)
        process.exitCode = exitCodes.error
      }
    }
    // Loaded only here, because it needs the broker's codec of group records.
    const { findCommitTimes } = await import('../records/commit-times.ts')
    const times = await findCommitTimes(
      cluster,
      groups.filter(({ type }) => type !== 'share'),
    )
    const timed = groups.map((group) => ({
      ...group,
      offsets: group.offsets.map((each) => ({ ...each, commitTimestamp: times.get(each) ?? null })),
    }))
    await show(options, timed, () =>
      groups.length === 0 && ids.length === 0 ? 'No groups\n' : timed.map(describedText).join('\n'),
    )
  })
}

export interface DeleteOptions extends GroupsOptions {
  readonly yes?: boolean
}

export async function remove(ids: readonly string[], options: DeleteOptions): Promise<void> {
  const question = `Delete ${counted(ids.length, 'group')} with all offsets (${ids.join(', ')})?`
  if (options.yes !== true && !(await confirmed(question))) return
  await withCluster(options, async (cluster) => {
    const queues = (await listGroups(cluster, { type: 'share' })).filter(({ groupId }) => ids.includes(groupId))
    const deleted: { readonly groupId: string; readonly error?: string }[] = []
    for (const groupId of ids) {
      try {
        await deleteGroup(cluster, groupId)
        deleted.push({ groupId })
      } catch (error) {
        if (!(error instanceof RequestRefusedError)) throw error
        deleted.push({ groupId, error: error.message })
        note(`rookery: ${printable(error.message)}`)
        process.exitCode = exitCodes.error
      }
    }
    const done = deleted.filter(({ error }) => error === undefined)
    await show(options, deleted, () => done.map(({ groupId }) => `Group ${printable(groupId)} deleted\n`).join(''))
    if (queues.some((queue) => done.some(({ groupId }) => groupId === queue.groupId)))
      note(
        "A share group's topics keep their jobs, also the finished ones, so its next worker must pass from. Unique jobs that it then skips keep their ids held. To end the jobs that wait and free their ids, use `rookery queues clear`",
      )
  })
}

interface TimedGroup extends GroupDescription {
  readonly offsets: readonly (GroupOffset & { readonly commitTimestamp: number | null })[]
}

/** The sum is a lower bound if it leaves out partitions. */
function lagText({ type, offsets, uncommittedPartitions }: GroupDescription): string {
  const lag = offsets.reduce((sum, each) => sum + (each.lag ?? 0), 0)
  const unknown = offsets.filter((each) => each.committedOffset !== null && each.lag === null).length
  const position = type === 'share' ? 'a start offset' : 'a commit'
  const omitted = [
    ...(uncommittedPartitions > 0 ? [`${counted(uncommittedPartitions, 'partition')} without ${position}`] : []),
    ...(unknown > 0 ? [`${counted(unknown, 'partition')} without an end offset`] : []),
  ]
  return omitted.length === 0 ? `lag ${lag}` : `lag at least ${lag} (${omitted.join(', ')})`
}

function describedText(group: TimedGroup): string {
  const { groupId, type, state, assignor, coordinator, members, offsets, groupEpoch, assignmentEpoch } = group
  const { protocolType } = group
  const hasPartitions = protocolType === undefined || offsets.length > 0
  const facts = [
    state,
    ...(protocolType === undefined ? [] : [`protocol ${protocolType}`]),
    ...(hasPartitions ? [lagText(group)] : []),
    counted(members.length, 'member'),
    ...(assignor === '' ? [] : [`assignor ${assignor}`]),
    ...(type === 'classic' ? [] : [`type ${type}`, `group epoch ${groupEpoch}`, `assignment epoch ${assignmentEpoch}`]),
  ]
  const head = `${printable(groupId)}: ${printable(facts.join(', '))}, coordinator ${printable(coordinator)}\n`
  if (type === 'share') return `${head}${startOffsetsText(offsets)}${membersText(group)}`
  const clients = new Map(members.map((member) => [member.memberId, `${member.clientId}@${member.host}`]))
  const offsetTable = table(
    [
      { title: 'TOPIC', value: (each) => each.topic },
      { title: 'PARTITION', value: (each) => each.partition },
      { title: 'COMMITTED', value: (each) => each.committedOffset },
      { title: 'END OFFSET', value: (each) => each.endOffset },
      { title: 'LAG', value: (each) => each.lag },
      { title: 'CLIENT', value: (each) => (each.memberId === null ? null : (clients.get(each.memberId) ?? null)) },
      { title: 'MEMBER', value: (each) => each.memberId },
      { title: 'LAST COMMIT', value: (each) => agoText(each.commitTimestamp) },
    ],
    offsets,
  )
  const offsetsText = offsets.length === 0 ? 'No committed offsets or assigned partitions\n' : offsetTable
  if (type === 'consumer') return `${head}${offsetsText}${membersText(group)}`
  if (protocolType !== undefined) {
    const lines = [...clients].map(([memberId, client]) => `Member ${printable(memberId)} is ${printable(client)}\n`)
    return `${head}${hasPartitions ? offsetTable : ''}${lines.join('')}`
  }
  const idle = members.filter((member) => member.partitions.length === 0)
  const idleLines = idle.map(({ memberId }) => `Member ${printable(memberId)} has no assigned partitions\n`)
  return `${head}${offsetsText}${idleLines.join('')}`
}

function startOffsetsText(offsets: readonly GroupOffset[]): string {
  if (offsets.length === 0) return 'No start offsets or assigned partitions\n'
  return table(
    [
      { title: 'TOPIC', value: (each) => each.topic },
      { title: 'PARTITION', value: (each) => each.partition },
      { title: 'START OFFSET', value: (each) => each.committedOffset },
      { title: 'END OFFSET', value: (each) => each.endOffset },
      { title: 'LAG', value: (each) => each.lag },
    ],
    offsets,
  )
}

/** The members of a group whose partitions the broker assigns. */
function membersText({ type, members }: GroupDescription): string {
  if (members.length === 0) return ''
  const target = { title: 'TARGET', value: (each: DescribedMember) => partitionsText(each.targetPartitions ?? []) }
  const memberTable = table(
    [
      { title: 'MEMBER', value: (each) => each.memberId },
      { title: 'CLIENT', value: (each) => `${each.clientId}@${each.host}${each.isClassic ? ' (classic)' : ''}` },
      { title: 'EPOCH', value: (each) => each.memberEpoch },
      { title: 'PARTITIONS', value: (each) => partitionsText(each.partitions) },
      ...(type === 'consumer' ? [target] : []),
    ],
    members,
  )
  const waits = members.filter((each) => each.holdsUpRebalance).map(waitText)
  return `\n${memberTable}${waits.join('')}`
}

function waitText({ memberId, clientId, host, partitions, targetPartitions }: DescribedMember): string {
  const kept = new Set(targetPartitions?.map(partitionName))
  const held = partitionsText(partitions.filter((topicPartition) => !kept.has(partitionName(topicPartition))))
  const action = held === null ? 'send a heartbeat' : `release ${held}`
  return `${printable(`The rebalance waits for member ${memberId} (${clientId}@${host}) to ${action}`)}\n`
}

/** `orders:0,1 refunds:2` */
function partitionsText(topicPartitions: readonly TopicPartition[]): string | null {
  const topics = groupByTopic(topicPartitions).map(([topic, numbers]) => `${topic}:${numbers}`)
  return topics.join(' ') || null
}

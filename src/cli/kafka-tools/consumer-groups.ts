import type { Command } from 'commander'
import {
  type Cluster,
  deleteGroup,
  describeGroup,
  type GroupDescription,
  groupByTopic,
  listGroups,
  RequestRefusedError,
} from '../../client/engine/index.ts'
import { addressText, type TopicPartition } from '../../foundation/base/index.ts'
import { ErrorCode } from '../../foundation/protocol/index.ts'
import { UsageError } from '../exit.ts'
import { note } from '../terminal/output.ts'
import { deleteOffsets, type OffsetOptions, parseDateTime, parseDuration, resetOffsets } from './group-offsets.ts'
import { printTable } from './group-table.ts'
import { exactlyOne, integer, printLines, repeated, type ToolOptions, toolCommand, withToolCluster } from './tool.ts'

interface Options extends ToolOptions, OffsetOptions {
  readonly group?: readonly string[]
  readonly state?: string | true
  readonly type?: string | true
  readonly members?: boolean
  readonly verbose?: boolean
}

/** As in Kafka, a missing or active group is reported on the standard output, with exit code 0. */
export function command(): Command {
  return toolCommand('List, describe and delete consumer groups, and reset their offsets')
    .option('--list', 'list groups')
    .option('--describe', 'show offsets and lag')
    .option('--delete', 'delete groups')
    .option('--reset-offsets', 'move the offsets of inactive groups')
    .option('--delete-offsets', 'remove the offsets of topics')
    .option('--group <id>', 'a group', repeated)
    .option('--all-groups', 'every group')
    .option('--topic <name[:0,1]>', 'a topic, or some of its partitions', repeated)
    .option('--all-topics', 'every topic with a committed offset')
    .option('--offsets', 'describe offsets (the default)')
    .option('--members', 'describe members')
    .option('--verbose', 'with --members or --state, show partitions and epochs')
    .option('--state [states]', 'describe the state, or list groups in these states')
    .option('--type [types]', 'list groups of these types: classic, consumer')
    .option('--to-earliest', 'reset to the first offset')
    .option('--to-latest', 'reset to the end')
    .option('--to-current', 'reset to the committed offset')
    .option('--to-offset <offset>', 'reset to this offset', integer)
    .option('--to-datetime <time>', 'reset to a time such as 2026-01-31T12:00:00.000', parseDateTime)
    .option('--by-duration <duration>', 'reset to a time ago, such as PT1H', parseDuration)
    .option('--shift-by <count>', 'move by this many records', integer)
    .option('--dry-run', 'only show the new offsets (the default)')
    .option('--execute', 'commit the new offsets')
    .option('--export', 'print the new offsets as CSV')
    .option('--timeout <ms>', 'ignored')
    .action(run)
}

async function run(options: Options): Promise<void> {
  const action = exactlyOne(options, ['list', 'describe', 'delete', 'resetOffsets', 'deleteOffsets'])
  if (action === 'list') return await withToolCluster(options, (cluster) => list(cluster, options))
  if (options.type !== undefined) throw new UsageError('--type needs --list')
  exactlyOne(options, ['group', 'allGroups'])
  const actions = { describe, delete: remove, resetOffsets, deleteOffsets }
  await withToolCluster(options, async (cluster) => {
    const groupIds = options.group ?? (await consumerGroups(cluster)).map(({ groupId }) => groupId)
    await actions[action](cluster, groupIds, options)
  })
}

/** Leaves out share groups, and the groups of Kafka Connect and schema registries. */
async function consumerGroups(cluster: Cluster) {
  return (await listGroups(cluster)).filter(({ protocolType }) => protocolType === 'consumer' || protocolType === '')
}

async function list(cluster: Cluster, { state, type }: Options): Promise<void> {
  const isSelected = (value: string, list: string | true = true) =>
    list === true ||
    list
      .toLowerCase()
      .split(/\s*,\s*/)
      .includes(value.toLowerCase())
  if (typeof type === 'string' && !/^(classic|consumer)(\s*,\s*(classic|consumer))*$/i.test(type)) {
    throw new UsageError(`--type ${type}: expected classic, consumer or both`)
  }
  const groups = await consumerGroups(cluster)
  if (state === undefined && type === undefined) return await printLines(groups.map(({ groupId }) => groupId))
  const columns = (groupId: string, ofType: string, ofState: string) => [
    groupId,
    ...(type === undefined ? [] : [ofType]),
    ...(state === undefined ? [] : [ofState]),
  ]
  const rows = groups
    .filter((group) => isSelected(group.state, state) && isSelected(group.type, type))
    .map((group) => columns(group.groupId, group.type === 'consumer' ? 'Consumer' : 'Classic', group.state))
  await printTable(columns('GROUP', 'TYPE', 'STATE'), rows, [])
}

async function describe(cluster: Cluster, groupIds: readonly string[], options: Options): Promise<void> {
  for (const groupId of groupIds) {
    const group = await describeGroup(cluster, groupId)
    if (group.state === 'Dead' || group.type === 'share') {
      const reason = exceptions.get(ErrorCode.GROUP_ID_NOT_FOUND)
      await printLines(['', `Error: Executing consumer group command failed due to ${reason}`])
      continue
    }
    if (group.state === 'Empty') note(`\nConsumer group '${groupId}' has no active members.`)
    else if (group.state !== 'Stable') note(`\nWarning: Consumer group '${groupId}' is rebalancing.`)
    if (options.state !== undefined) await printState(cluster, group, options)
    else if (options.members) await printMembers(group, options)
    else await printOffsets(group)
  }
}

async function printOffsets({ groupId, offsets, members }: GroupDescription): Promise<void> {
  const rows = offsets.map(({ topic, partition, committedOffset, endOffset, lag, memberId }) => {
    const member = members.find((each) => each.memberId === memberId)
    return [
      groupId,
      topic,
      partition,
      committedOffset,
      endOffset,
      lag,
      memberId,
      member && `/${member.host}`,
      member?.clientId,
    ]
  })
  const titles = 'GROUP TOPIC PARTITION CURRENT-OFFSET LOG-END-OFFSET LAG CONSUMER-ID HOST CLIENT-ID'.split(' ')
  if (rows.length > 0) await printTable(titles, rows)
}

async function printMembers(
  { groupId, members, assignmentEpoch }: GroupDescription,
  { verbose }: Options,
): Promise<void> {
  const titles = ['GROUP', 'CONSUMER-ID', 'HOST', 'CLIENT-ID', '#PARTITIONS']
  if (verbose) titles.push('CURRENT-EPOCH', 'CURRENT-ASSIGNMENT', 'TARGET-EPOCH', 'TARGET-ASSIGNMENT')
  const showsProtocols = verbose && new Set(members.map(({ isClassic }) => isClassic)).size > 1
  if (showsProtocols) titles.push('UPGRADED')
  const textOf = (topicPartitions: readonly TopicPartition[]) =>
    groupByTopic(topicPartitions)
      .map(([topic, numbers]) => `${topic}:${numbers}`)
      .join(';')
  const rows = members.map(({ memberId, host, clientId, partitions, memberEpoch, targetPartitions, isClassic }) => [
    groupId,
    memberId,
    `/${host}`,
    clientId,
    partitions.length,
    ...(verbose
      ? [memberEpoch, textOf(partitions), assignmentEpoch, targetPartitions && textOf(targetPartitions)]
      : []),
    ...(showsProtocols ? [String(!isClassic)] : []),
  ])
  await printTable(titles, rows)
}

async function printState(cluster: Cluster, group: GroupDescription, { verbose }: Options): Promise<void> {
  const { groupId, coordinator, assignor, state, members, groupEpoch, assignmentEpoch } = group
  const broker = (await cluster.refresh([])).brokers.find((each) => addressText(each) === coordinator)
  const hasEpochs = verbose && groupEpoch !== null
  const [epochTitles, epochs] = hasEpochs
    ? [
        ['GROUP-EPOCH', 'TARGET-ASSIGNMENT-EPOCH'],
        [groupEpoch, assignmentEpoch],
      ]
    : [[], []]
  await printTable(
    ['GROUP', 'COORDINATOR (ID)', 'ASSIGNMENT-STRATEGY', 'STATE', ...epochTitles, '#MEMBERS'],
    [[groupId, `${coordinator}  (${broker?.nodeId ?? '-'})`, assignor, state, ...epochs, members.length]],
  )
}

/** Scripts search for these names, since the exit code tells nothing. */
const exceptions: ReadonlyMap<number, string> = new Map([
  [
    ErrorCode.GROUP_ID_NOT_FOUND,
    'org.apache.kafka.common.errors.GroupIdNotFoundException: The group id does not exist.',
  ],
  [ErrorCode.NON_EMPTY_GROUP, 'org.apache.kafka.common.errors.GroupNotEmptyException: The group is not empty.'],
])

async function remove(cluster: Cluster, groupIds: readonly string[]): Promise<void> {
  const deleted: string[] = []
  const failures: string[] = []
  for (const groupId of groupIds) {
    try {
      await deleteGroup(cluster, groupId)
      deleted.push(`'${groupId}'`)
    } catch (error) {
      if (!(error instanceof RequestRefusedError)) throw error
      failures.push(
        `* Group '${groupId}' could not be deleted due to: ${exceptions.get(error.errorCode) ?? error.message}`,
      )
    }
  }
  const names = deleted.join(', ')
  if (failures.length === 0)
    return await printLines([`Deletion of requested consumer groups (${names}) was successful.`])
  await printLines(['', 'Error: Deletion of some consumer groups failed:', ...failures])
  if (deleted.length > 0) await printLines(['', `These consumer groups were deleted successfully: ${names}`])
}

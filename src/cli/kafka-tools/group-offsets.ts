import { InvalidArgumentError } from 'commander'
import {
  applyReset,
  type Cluster,
  describeGroup,
  expectNoError,
  type From,
  type OffsetReset,
  planReset,
  shiftedReset,
} from '../../client/engine/index.ts'
import { listText, partitionName } from '../../foundation/base/index.ts'
import { apis } from '../../foundation/protocol/index.ts'
import { UsageError } from '../exit.ts'
import { note } from '../terminal/output.ts'
import { printTable, type Row } from './group-table.ts'
import { exactlyOne, printLines, required } from './tool.ts'

export interface OffsetOptions {
  readonly topic?: readonly string[]
  readonly toLatest?: boolean
  readonly toCurrent?: boolean
  readonly toOffset?: number
  /** Milliseconds since 1970. */
  readonly toDatetime?: number
  /** Milliseconds. */
  readonly byDuration?: number
  readonly shiftBy?: number
  readonly dryRun?: boolean
  readonly execute?: boolean
  readonly export?: boolean
}

/** As in Kafka, a time without a zone is UTC. */
export function parseDateTime(text: string): number {
  try {
    const { epochMilliseconds } = Temporal.Instant.from(/T[\d:.]+$/.test(text) ? `${text}Z` : text)
    if (epochMilliseconds >= 0) return epochMilliseconds
  } catch {
    // Reported below.
  }
  throw new InvalidArgumentError('Expected a time that the calendar has, such as 2026-01-31T12:00:00.000.')
}

/** Milliseconds of an ISO 8601 duration. */
export function parseDuration(text: string): number {
  const match = /^P(?=.*\d)(?:(\d+)D)?(?:T(?:(\d+)H)?(?:(\d+)M)?(?:(\d+(?:\.\d+)?)S)?)?$/i.exec(text)
  if (match === null) throw new InvalidArgumentError('Expected a duration such as P1DT2H30M.')
  return [86_400_000, 3_600_000, 60_000, 1000].reduce(
    (sum, unitMs, i) => sum + Math.round(unitMs * Number(match[i + 1] ?? 0)),
    0,
  )
}

export async function resetOffsets(
  cluster: Cluster,
  groupIds: readonly string[],
  options: OffsetOptions,
): Promise<void> {
  exactlyOne(options, ['topic', 'allTopics'])
  exactlyOne(options, ['toEarliest', 'toLatest', 'toCurrent', 'toOffset', 'toDatetime', 'byDuration', 'shiftBy'])
  if (options.execute || options.dryRun) exactlyOne(options, ['execute', 'dryRun'])
  else note('WARN: No action will be performed as the --execute option is missing.')
  const rows: Row[] = []
  try {
    for (const groupId of groupIds) {
      const resets = await resetGroup(cluster, groupId, options)
      for (const { topic, partition, newOffset } of resets) rows.push([groupId, topic, partition, newOffset])
    }
  } catch (error) {
    // A second run of `--shift-by` would shift these groups again.
    const done = [...new Set(rows.map(([groupId]) => `group ${groupId}`))]
    if (options.execute && done.length > 0)
      note(`rookery: Already reset the offsets of ${listText(done)}. Leave those out if you run the command again`)
    throw error
  }
  if (options.export)
    await printLines([
      ...rows.map((row) =>
        row
          .slice(groupIds.length === 1 ? 1 : 0)
          .map(csvField)
          .join(','),
      ),
      '',
    ])
  else await printTable(['GROUP', 'TOPIC', 'PARTITION', 'NEW-OFFSET'], rows)
}

/** Returns nothing for a group that has members. */
async function resetGroup(cluster: Cluster, groupId: string, options: OffsetOptions): Promise<readonly OffsetReset[]> {
  const { state, type } = await describeGroup(cluster, groupId)
  if (type === 'share') throw new UsageError(`Group ${groupId} is a share group: use rookery groups reset-offsets`)
  if (state !== 'Empty' && state !== 'Dead') {
    await printLines([
      '',
      `Error: Assignments can only be reset if the group '${groupId}' is inactive, but the current state is ${state}.`,
    ])
    return []
  }
  const resets = await plan(cluster, groupId, options)
  if (options.execute) await applyReset(cluster, groupId, resets, { isShift: options.shiftBy !== undefined })
  return resets
}

/** RFC 4180. */
function csvField(cell: Row[number]): string {
  const text = String(cell)
  return /[",\s]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text
}

async function plan(cluster: Cluster, groupId: string, options: OffsetOptions): Promise<readonly OffsetReset[]> {
  const topics = await selectPartitions(cluster, options.topic ?? [])
  const all = await planReset(
    cluster,
    groupId,
    topics.map(({ name }) => name),
    { all: targetOf(options, cluster.platform.clock.now()) },
  )
  const resets = all.filter(
    ({ topic, partition }) =>
      topics.length === 0 || topics.some(({ name, numbers }) => name === topic && numbers.includes(partition)),
  )
  return options.toCurrent || options.shiftBy !== undefined
    ? resets.map((reset) => shifted(reset, options.shiftBy ?? 0))
    : resets
}

function targetOf({ toLatest, toOffset, toDatetime, byDuration }: OffsetOptions, nowMs: number): From {
  if (toOffset !== undefined) return { kind: 'offset', offset: toOffset }
  if (toDatetime !== undefined) return { kind: 'time', timestamp: toDatetime }
  if (byDuration !== undefined) return { kind: 'time', timestamp: Math.max(0, nowMs - byDuration) }
  return { kind: toLatest ? 'latest' : 'beginning' }
}

function shifted(toBeginning: OffsetReset, count: number): OffsetReset {
  if (toBeginning.committedOffset === null && count !== 0) {
    throw new UsageError(`Cannot shift the offset of ${partitionName(toBeginning)}: none is committed`)
  }
  return shiftedReset(toBeginning, count)
}

export async function deleteOffsets(
  cluster: Cluster,
  groupIds: readonly string[],
  options: OffsetOptions,
): Promise<void> {
  const selected = await selectPartitions(cluster, required(options.topic, 'topic'))
  const topics = selected.map(({ name, numbers }) => ({
    name,
    partitions: numbers.map((partitionIndex) => ({ partitionIndex })),
  }))
  for (const groupId of groupIds) {
    const rows = await cluster.retrying(async () => {
      const response = await (await cluster.coordinatorOf(groupId)).call(apis.OffsetDelete, { groupId, topics })
      expectNoError(`Group ${groupId}`, response.errorCode)
      return response.topics.flatMap(({ name, partitions }) =>
        partitions.map(({ partitionIndex, errorCode }) => {
          expectNoError(`Offset of ${name}-${partitionIndex}`, errorCode)
          return [name, partitionIndex, 'Successful']
        }),
      )
    })
    await printTable(['TOPIC', 'PARTITION', 'STATUS'], rows, [
      `Request succeeded for deleting offsets from group ${groupId}.`,
      '',
    ])
  }
}

/** The partitions that texts such as `orders` and `orders:0,2` name. */
async function selectPartitions(cluster: Cluster, texts: readonly string[]) {
  return await Promise.all(
    texts.map(async (text) => {
      const [name = '', list] = text.split(':')
      const existing = (await cluster.topic(name)).partitions.map(({ partition }) => String(partition))
      const wanted = list?.split(',') ?? existing
      if (wanted.every((each) => existing.includes(each))) return { name, numbers: wanted.map(Number) }
      throw new UsageError(`--topic ${text}: expected partitions 0 to ${existing.length - 1}`)
    }),
  )
}

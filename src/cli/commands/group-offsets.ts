import {
  applyReset,
  type Cluster,
  checkResetEnds,
  describeMembership,
  type Froms,
  isShareGroup,
  type OffsetReset,
  parseResetTarget,
  planCopy,
  planReset,
  shiftedReset,
} from '../../client/engine/index.ts'
import { requireNoSkippedJobs, requireNotAhead, requireRenamable } from '../../client/jobs/index.ts'
import { counted, isTimeInSeconds, suggested } from '../../foundation/base/index.ts'
import { type ClusterCommandOptions, withCluster } from '../connection/connect.ts'
import { UsageError } from '../exit.ts'
import { note, show, table } from '../terminal/output.ts'

export interface CopyOptions extends ClusterCommandOptions {
  readonly topic?: readonly string[]
  readonly execute?: boolean
  readonly force?: boolean
}

export interface ResetOptions extends CopyOptions {
  readonly to?: string
  readonly shiftBy?: number
  /** All when left out. */
  readonly partition?: readonly number[]
}

/** Shows the group's new offsets, and commits them only on request. */
export async function resetOffsets(groupId: string, options: ResetOptions): Promise<void> {
  const { shiftBy, partition: only } = options
  const to = targetOf(options)
  await withCluster(options, async (cluster) => {
    const all = await planReset(cluster, groupId, options.topic ?? [], to)
    if (all.length === 0) {
      throw new UsageError(`Group ${groupId} has no committed offsets: use --topic to select the topics`)
    }
    const missing = only?.find((number) => !all.some(({ partition }) => partition === number))
    if (missing !== undefined) throw new UsageError(`Partition ${missing} is not among the selected partitions`)
    const selected = all.filter(({ partition }) => only?.includes(partition) ?? true)
    const resets = shiftBy === undefined ? selected : shifted(groupId, selected, shiftBy)
    const beyond = checkResetEnds(to, resets)
    if (beyond !== undefined) note(`rookery: ${beyond}`)
    await showAndCommit(cluster, groupId, resets, options)
  })
}

function targetOf({ to, shiftBy }: ResetOptions): Froms {
  if (isTimeInSeconds(shiftBy ?? 0))
    throw new UsageError(`--shift-by ${shiftBy} looks like a time: use --to with a date`)
  if (shiftBy !== undefined) return { all: { kind: 'beginning' } } // as `shiftedReset` needs it
  if (to === undefined) throw new UsageError('No new offsets given: use --to or --shift-by')
  return parseResetTarget('--to', to, Date.now())
}

function shifted(groupId: string, toBeginning: readonly OffsetReset[], count: number): OffsetReset[] {
  const committed = toBeginning.filter(({ committedOffset }) => committedOffset !== null)
  if (committed.length === 0) throw new UsageError(`Group ${groupId} has no committed offsets there to shift`)
  const skipped = toBeginning.length - committed.length
  if (skipped > 0) note(`rookery: Skipped ${counted(skipped, 'partition')} without a committed offset`)
  return committed.map((reset) => shiftedReset(reset, count))
}

/** Shows the offsets of `source` beside those of `target`, and commits them for `target` only on request. */
export async function copyOffsets(source: string, target: string, options: CopyOptions): Promise<void> {
  if (source === target) throw new UsageError(`Group ${source} is both the source and the target`)
  await withCluster(options, async (cluster) => {
    const copies = await planCopy(cluster, source, target, options.topic ?? [])
    const missing = options.topic?.find((name) => !copies.some(({ topic }) => topic === name))
    if (missing !== undefined) throw new UsageError(`Group ${source} has no committed offsets in topic ${missing}`)
    if (copies.length === 0) throw new UsageError(`Group ${source} has no committed offsets`)
    // A consumer group that exists already takes the offsets as commits.
    const { type, state } = await describeMembership(cluster, target)
    const asShareGroup = (type === 'share' || state === 'Dead') && (await isShareGroup(cluster, source))
    if (asShareGroup) {
      await requireRenamable(cluster, source, [...new Set(copies.map(({ topic }) => topic))])
      await requireNotAhead(cluster, target, copies)
    }
    await showAndCommit(cluster, target, copies, { ...options, asShareGroup })
    if (asShareGroup && options.execute)
      note(
        `The pause, the limits and the failed jobs stay with the old group. It keeps the topics' records on disk until you run \`${suggested`rookery groups delete ${source}`}\``,
      )
  })
}

async function showAndCommit(
  cluster: Cluster,
  groupId: string,
  offsets: readonly OffsetReset[],
  options: CopyOptions & Pick<ResetOptions, 'shiftBy'> & { readonly asShareGroup?: boolean },
): Promise<void> {
  const executed = options.execute === true
  // Where the target of a rename has not begun, it passes only jobs that the old group has finished.
  const moves = options.asShareGroup ? offsets.filter(({ committedOffset }) => committedOffset !== null) : offsets
  if (options.force !== true) await requireNoSkippedJobs(cluster, groupId, moves)
  if (executed) await applyReset(cluster, groupId, offsets, { ...options, isShift: options.shiftBy !== undefined })
  await show(options, { groupId, executed, offsets }, () =>
    table(
      [
        { title: 'TOPIC', value: (each) => each.topic },
        { title: 'PARTITION', value: (each) => each.partition },
        { title: 'COMMITTED', value: (each) => each.committedOffset },
        { title: executed ? 'NEW OFFSET' : 'WOULD BE', value: (each) => each.newOffset },
        { title: 'LAG', value: (each) => each.lag },
      ],
      offsets,
    ),
  )
  if (!executed) note('Nothing was changed; --execute sets these offsets')
}

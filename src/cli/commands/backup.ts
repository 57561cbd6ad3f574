import type { Address } from '../../client/engine/index.ts'
import { counted, partitionName } from '../../foundation/base/index.ts'
import { createRealPlatform } from '../../foundation/platform/index.ts'
import {
  Backup,
  type BackupResult,
  type Restoration,
  restore as restoreBackup,
  verifyBackup,
} from '../../operations/backup/index.ts'
import { type ClusterCommandOptions, withCluster } from '../connection/connect.ts'
import { runCopyJob } from '../copying/copy-job.ts'
import { linesOf, listed, pausedLines, timeOption } from '../copying/mirror-text.ts'
import { type StoreOptions, withPrivateStore, withStore } from '../copying/store.ts'
import { exitCodes, UsageError } from '../exit.ts'
import { note, type OutputOptions, Progress, show, sizeText, table, timeText, write } from '../terminal/output.ts'
import { printableJson } from '../terminal/table.ts'

export interface CreateOptions extends ClusterCommandOptions, StoreOptions {
  readonly to: string
  readonly follow?: boolean
  /** These two are in milliseconds. */
  readonly interval?: number
  readonly keep?: number
  readonly shortenKeep?: boolean
  readonly acceptLoss?: boolean
  readonly metrics?: Address
}

const defaultIntervalMs = 5 * 60_000

export async function create(topics: readonly string[], options: CreateOptions): Promise<void> {
  const { follow, metrics, interval: intervalMs = defaultIntervalMs, keep: keepMs } = options
  const { shortenKeep: shortensKeep, acceptLoss: acceptsLoss } = options
  if (shortensKeep === true && keepMs === undefined) throw new UsageError('--shorten-keep needs --keep')
  if (follow !== true && options.interval !== undefined) throw new UsageError('--interval needs --follow')
  if (intervalMs === 0) throw new UsageError('--interval 0: expected 1s or more')
  const report = (result: BackupResult) => {
    const { length: failed } = result.failedTopics
    const topicCount = `${failed > 0 ? `only ${result.topics.length} of ` : ''}${counted(result.topics.length + failed, 'topic')}`
    const contents = `${topicCount} and ${counted(result.groups, 'group')}`
    const text = `Backed up ${contents} as of ${timeText(result.timeMs)}; ${sizeText(result.newBytes)} were new`
    for (const { name, reason } of result.failedTopics) note(`Topic ${name} was not backed up. ${reason}`)
    for (const { name, reason, mayBePurged } of result.lostPartitions)
      note(
        `${name} has lost records in the cluster${mayBePurged ? ', unless they were deleted on purpose' : ''}. ${reason}`,
      )
    if (result.expiryError !== null) note(`Old objects were not deleted. ${result.expiryError}`)
    const hasLoss = result.lostPartitions.some(({ mayBePurged }) => !mayBePurged)
    if (follow !== true && (failed > 0 || hasLoss || result.expiryError !== null)) process.exitCode = exitCodes.error
    return write(`${options.json === true ? printableJson(result) : text}\n`)
  }
  await withPrivateStore(options.to, options, (store) =>
    withCluster(options, async (source) => {
      const backup = await Backup.open({ source, store, topics, keepMs, shortensKeep, acceptsLoss, onNotice: note })
      const job = {
        kind: 'backup',
        follower: backup.follower,
        metrics,
        problems: () => backup.problems,
        snapshotTimeMs: () => backup.newestTimeMs,
      } as const
      if (follow === true) await runCopyJob(job, () => backup.follow(intervalMs, (result) => void report(result)))
      else await report(await runCopyJob(job, () => backup.once()))
    }),
  )
}

export interface ReadOptions extends OutputOptions, StoreOptions {
  readonly from: string
  readonly until?: string
  readonly clusterId?: string
}

function selectionOf(topics: readonly string[], { until, clusterId }: ReadOptions) {
  return { topics, clusterId, untilMs: timeOption('--until', until) }
}

export async function verify(topics: readonly string[], options: ReadOptions): Promise<void> {
  const selection = selectionOf(topics, options)
  const progress = new Progress()
  const found = await withStore(options.from, options, (store) =>
    verifyBackup({ ...selection, store, nowMs: Date.now() }, createRealPlatform().timers, (done, total) =>
      progress.show(() => `${sizeText(done)} verified`, done / total),
    ),
  )
  progress.clear()
  const contents = `${counted(found.topics, 'topic')}, ${sizeText(found.bytes)} in ${counted(found.slices, 'slice')}`
  const verdict = found.problems.length === 0 ? 'is intact' : `has ${counted(found.problems.length, 'problem')}`
  const advice = found.isNewestIntact
    ? 'The newest snapshot is intact. A restore to an earlier time may need --skip-damaged'
    : 'Move the damaged objects out of this location and run a backup: it copies again what the cluster still has. Without the cluster, use `rookery restore --skip-damaged`'
  const summary = `The backup of ${timeText(found.timeMs)} ${verdict}: ${contents}`
  await show(options, found, () =>
    linesOf([...found.leftOut, ...found.problems, summary, ...(found.problems.length > 0 ? [advice] : [])]),
  )
  if (found.problems.length > 0) process.exitCode = exitCodes.error
}

export interface RestoreOptions extends ReadOptions, ClusterCommandOptions {
  readonly verify: boolean
  readonly keepRecords?: boolean
  readonly skipDamaged?: boolean
}

export async function restore(topics: readonly string[], options: RestoreOptions): Promise<void> {
  const selection = selectionOf(topics, options)
  const bars = { verified: new Progress(), restored: new Progress() }
  const restored = await withStore(options.from, options, (store) =>
    withCluster(options, (target) =>
      restoreBackup({
        ...selection,
        store,
        target,
        verifies: options.verify,
        skipsDamaged: options.skipDamaged,
        keepsRecords: options.keepRecords === true,
        onNotice: note,
        onProgress: (step, done, total) => bars[step].show(() => `${sizeText(done)} ${step}`, done / total),
      }),
    ),
  )
  bars.restored.clear()
  await show(options, restored, () => restorationText(restored))
}

/** A schedule topic and its queue end at different moments. */
const heldIdsText =
  'A unique job from the last moments may hold its id without being in its queue. queue.forget(id) frees it'

function restorationText(restoration: Restoration): string {
  const { partitions, abortedTransactions, groups, missingUsers, pausedTopics, leftOut } = restoration
  const remarks = [
    ...listed('Users to create, since a backup has no passwords', missingUsers),
    ...leftOut,
    ...pausedLines(pausedTopics),
    ...(pausedTopics.length === 0 ? [] : [heldIdsText]),
  ]
  if (partitions.length === 0) return linesOf(['Nothing was left to be restored', ...remarks])
  const rows = table(
    [
      { title: 'PARTITION', value: partitionName },
      { title: 'FIRST OFFSET', value: (each) => each.startOffset },
      { title: 'END OFFSET', value: (each) => each.endOffset },
      { title: 'LAST RECORD', value: ({ lastTimeMs }) => (lastTimeMs === null ? null : timeText(lastTimeMs)) },
    ],
    partitions,
  )
  return `${rows}\n${linesOf([
    'Partitions end at different moments, so a transaction near the end may be restored in part',
    ...abortedTransactions.map(
      (each) => `Aborted a transaction that was open in ${partitionName(each)} from offset ${each.startOffset}`,
    ),
    ...listed('Groups with their offsets', groups.copied),
    ...listed('Groups that had members here, and keep their own offsets', groups.leftAlone),
    ...remarks,
  ])}`
}

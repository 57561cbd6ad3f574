import type { Address, Cluster } from '../../client/engine/index.ts'
import { counted, dashed } from '../../foundation/base/index.ts'
import {
  checkMove,
  copyBack,
  copyOnce,
  defaultFindings,
  deletingDefaults,
  findingText,
  finishMove,
  forceFinish,
  forcePromotion,
  isProblem,
  Mirror,
  MirrorError,
  type MirrorOptions,
  mirrorStatus,
  promote as promoteMirror,
} from '../../operations/mirror/index.ts'
import { type ClusterCommandOptions, withCluster } from '../connection/connect.ts'
import { withOtherCluster } from '../connection/other-cluster.ts'
import { progressOf, runCopyJob } from '../copying/copy-job.ts'
import { backText, checkText, finishText, promotionText, statusText, timeOption } from '../copying/mirror-text.ts'
import { exitCodes, UsageError } from '../exit.ts'
import { confirmed, note, Progress, show, write } from '../terminal/output.ts'

export interface SourceOptions extends ClusterCommandOptions {
  readonly from?: string
  readonly fromConfig?: string
}

export interface RunOptions extends SourceOptions {
  readonly acls?: boolean
  readonly defaults?: boolean
  readonly quotas?: boolean
  readonly skipDeleted?: boolean
  readonly adopt?: boolean
  readonly metrics?: Address
}

type Clusters = Pick<MirrorOptions, 'source' | 'target'>

const jsonIntervalMs = 5000

function withClusters<T>(options: SourceOptions, work: (clusters: Clusters) => Promise<T>): Promise<T> {
  const other = { flag: '--from', servers: options.from, configFile: options.fromConfig, timeout: options.timeout }
  return withOtherCluster(other, (source) => withCluster(options, (target) => work({ source, target })))
}

/** Runs `work` with an open mirror, which shows its progress and stops at Ctrl-C. */
function withMirror<T>(
  options: RunOptions,
  selection: Pick<MirrorOptions, 'topics' | 'optionalTopics' | 'overrides' | 'sinceMs'>,
  work: (mirror: Mirror, clusters: Clusters) => Promise<T>,
): Promise<T> {
  const { acls, quotas, defaults, adopt: adopts, skipDeleted: skipsDeleted } = options
  return withClusters(options, async (clusters) => {
    const mirror = await Mirror.open({
      ...clusters,
      ...selection,
      acls,
      quotas,
      defaults,
      adopts,
      skipsDeleted,
      onNotice: note,
    })
    const job = {
      kind: 'mirror',
      follower: mirror.follower,
      metrics: options.metrics,
      problems: () => mirror.problems,
      blocked: () => mirror.blockedPartitions,
    } as const
    return await runCopyJob(job, () => work(mirror, clusters))
  })
}

export async function check(topics: readonly string[], options: SourceOptions): Promise<void> {
  const found = await withClusters(options, (clusters) => checkMove(clusters, topics))
  await show(options, found, () => checkText(found))
  if (found.findings.some(isProblem)) process.exitCode = exitCodes.error
}

export async function run(topics: readonly string[], options: RunOptions): Promise<void> {
  await withMirror(options, { topics }, async (mirror, clusters) => {
    mirror.report(await defaultFindings(clusters, mirror.pairs))
    const count = new Set(mirror.follower.partitions.map(({ topic }) => topic)).size
    note(`Following ${counted(count, 'topic')}. \`rookery mirror status\` shows the lag`)
    const report = () =>
      void write(
        `${JSON.stringify({ time: new Date().toISOString(), ...progressOf(mirror.follower, mirror.blockedPartitions) })}\n`,
      )
    const timer = options.json === true ? setInterval(report, jsonIntervalMs) : undefined
    try {
      await mirror.run()
    } finally {
      clearInterval(timer)
    }
    if (options.json === true) report()
    note(mirror.isPromoted ? 'All topics are promoted' : 'Stopped. The same command goes on from here')
  })
}

export interface StatusOptions extends SourceOptions {
  readonly maxLag?: number
}

export async function status(topics: readonly string[], options: StatusOptions): Promise<void> {
  const found = await withClusters(options, ({ source, target }) => mirrorStatus(source, target, topics))
  await show(options, found, () => statusText(found))
  const { maxLag = Number.POSITIVE_INFINITY } = options
  const isLate = ({ lag, state }: (typeof found.topics)[number]) =>
    state !== 'deleted' && (lag ?? Number.MAX_VALUE) > maxLag
  if (found.topics.some((topic) => topic.problems.length > 0 || isLate(topic))) process.exitCode = exitCodes.error
}

export interface PromoteOptions extends RunOptions {
  /** In seconds. */
  readonly wait: number
  readonly ignoreGroup?: readonly string[]
  readonly force?: boolean
  readonly yes?: boolean
}

export async function promote(topics: readonly string[], options: PromoteOptions): Promise<void> {
  if (options.force === true) return await force(topics, options)
  const { ignoreGroup: ignoredGroups, skipDeleted: skipsDeleted } = options
  if (options.yes !== true && options.defaults !== true && !(await acceptsDefaults(topics, options))) return
  const promotion = await withMirror(options, { topics }, (mirror, clusters) =>
    promoteMirror(mirror, { ...clusters, ignoredGroups, skipsDeleted }, waitingUpTo(options.wait)),
  )
  await show(options, promotion, () => promotionText(promotion, 'promoted'))
}

/** Asks at a terminal if a default of the target would delete more than the source's. */
async function acceptsDefaults(topics: readonly string[], options: SourceOptions): Promise<boolean> {
  const findings = await withClusters(options, (clusters) => deletingDefaults(clusters, topics))
  for (const finding of findings) note(findingText(finding))
  return findings.length === 0 || (await confirmed('Promote with these defaults?'))
}

async function force(topics: readonly string[], options: PromoteOptions): Promise<void> {
  const unusable = (['acls', 'quotas', 'defaults', 'adopt', 'skipDeleted', 'ignoreGroup'] as const).find(
    (name) => options[name] !== undefined,
  )
  if (unusable !== undefined)
    throw new UsageError(`--${dashed(unusable)} needs the source, and --force does not ask it`)
  await withCluster(options, async (target: Cluster) => {
    const question = 'Records that were not copied yet stay in the source. Promote without them?'
    if (options.yes !== true && !(await confirmed(question))) return
    const promotion = await forcePromotion(target, topics)
    await show(options, promotion, () => promotionText(promotion, 'promoted'))
  })
}

/** Reports each reason to wait once, and gives up after `seconds`. */
function waitingUpTo(seconds: number): (reason: string) => void {
  const told = new Set<string>()
  let sinceMs: number | undefined
  return (reason) => {
    sinceMs ??= performance.now()
    if (performance.now() - sinceMs > seconds * 1000) {
      const passing = reason.startsWith('Group ') ? '. --ignore-group skips a group that uses none of the topics' : ''
      throw new MirrorError(
        `${reason} after ${seconds} s (--wait). Stop the applications, and run this again${passing}`,
      )
    }
    if (!told.has(reason)) note(`Waiting: ${reason}`)
    told.add(reason)
  }
}

export interface CopyOptions extends RunOptions {
  readonly since?: string
}

export async function copy(topics: readonly string[], options: CopyOptions): Promise<void> {
  const selection = {
    topics,
    optionalTopics: ['_schemas'],
    // A copy of old records would expire at once.
    overrides: new Map([['retention.ms', '-1']]),
    sinceMs: timeOption('--since', options.since),
  }
  const copied = await withMirror(options, selection, (mirror, clusters) => {
    for (const { name } of mirror.pairs.filter(({ relation }) => relation === 'promoted')) {
      note(`Topic ${name} was copied before. To copy it anew, delete it here, with all that was written to it since`)
    }
    return copyOnce(mirror, clusters)
  })
  await show(options, copied, () => promotionText(copied, 'copied'))
  if (copied.unfinishedTopics.length > 0) process.exitCode = exitCodes.error
}

export interface BackOptions extends ClusterCommandOptions {
  readonly to?: string
  readonly toConfig?: string
  readonly ignoreGroup?: readonly string[]
  readonly keepLate?: boolean
  /** In seconds. */
  readonly wait: number
}

export async function back(topics: readonly string[], options: BackOptions): Promise<void> {
  const other = { flag: '--to', servers: options.to, configFile: options.toConfig, timeout: options.timeout }
  const progress = new Progress()
  const onProgress = (done: number, total: number) => progress.show(() => `${done} of ${total} offsets`, done / total)
  const result = await withOtherCluster(other, (source) =>
    withCluster(options, (target) =>
      copyBack({
        source,
        target,
        topics,
        ignoredGroups: options.ignoreGroup,
        keepsLate: options.keepLate,
        onBusy: waitingUpTo(options.wait),
        onNotice: note,
        onProgress,
      }),
    ),
  )
  progress.clear()
  await show(options, result, () => backText(result))
}

export interface FinishOptions extends SourceOptions {
  readonly ignoreGroup?: readonly string[]
  readonly appendLate?: boolean
  readonly force?: boolean
  readonly yes?: boolean
}

export async function finish(topics: readonly string[], options: FinishOptions): Promise<void> {
  const { force = false, appendLate = false } = options
  if (force && appendLate)
    throw new UsageError('--append-late keeps late records, and --force gives them up: choose one')
  const question = 'Records that reached the source after the promotion stay there. Finish without them?'
  if (force && options.yes !== true && !(await confirmed(question))) return
  const finished =
    force && (options.from ?? options.fromConfig) === undefined
      ? await withCluster(options, (target) => forceFinish(target, topics))
      : await withClusters(options, (clusters) =>
          force
            ? forceFinish(clusters.target, topics, clusters.source)
            : finishMove(clusters, topics, { appendsLate: appendLate, ignoredGroups: options.ignoreGroup }),
        )
  await show(options, finished, () => finishText(finished))
}

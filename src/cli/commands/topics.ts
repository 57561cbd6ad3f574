import {
  alterConfigsUnlessOpeningCopy,
  type Cluster,
  type ConfigChange,
  createPartitions,
  createTopics,
  deleteTopics,
  describeTopic,
  findRetentionHolders,
  matchingTopics,
  RequestRefusedError,
  settingsWarnings,
  sizesForListing,
  type TopicDescription,
  type TopicOutcome,
  totalBytes,
  UnknownTopicError,
} from '../../client/engine/index.ts'
import { counted, listText, nameText, nearestOf, RookeryError } from '../../foundation/base/index.ts'
import { ErrorCode } from '../../foundation/protocol/index.ts'
import { confirmedDespite } from '../cluster-changes/stopped-writes.ts'
import { type ClusterCommandOptions, withCluster } from '../connection/connect.ts'
import { exitCodes, UsageError } from '../exit.ts'
import { parseSettings } from '../settings.ts'
import { confirmed, note, show, sizeColumn, sizeText, table } from '../terminal/output.ts'
import { printable } from '../terminal/table.ts'

type TopicsOptions = ClusterCommandOptions

export interface ListOptions extends TopicsOptions {
  readonly internal?: boolean
  /** The command line was `topics NAME`, without `list`. */
  readonly isShorthand?: boolean
}

/** Lists the topics that match the names and patterns, or all. */
export async function list(patterns: readonly string[], options: ListOptions): Promise<void> {
  await withCluster(options, async (cluster) => {
    const all = await cluster.allTopics()
    const wanted = patterns.length === 0 ? undefined : new Set(await matchingTopics(cluster, patterns))
    for (const name of wanted ?? [])
      if (!all.some((topic) => topic.name === name))
        await refuseUnknown(cluster, name, options.isShorthand === true && name === patterns[0])
    const sizes = await sizesForListing(cluster, null)
    const topics = all
      .filter((topic) => wanted?.has(topic.name) ?? (options.internal === true || !topic.isInternal))
      .map(({ name, partitions, isInternal }) => ({
        name,
        partitions: partitions.length,
        replicas: partitions[0]?.replicas.length ?? 0,
        sizeBytes: totalBytes(
          partitions.map(({ partition, isr }) => sizes.ofWholePartition({ topic: name, partition }, isr)),
        ),
        ...(options.internal === true ? { internal: isInternal } : {}),
      }))
    await show(options, topics, () => {
      if (topics.length === 0) return 'No topics\n'
      return table(
        [
          { title: 'TOPIC', value: (topic) => topic.name },
          { title: 'PARTITIONS', value: (topic) => topic.partitions },
          { title: 'REPLICAS', value: (topic) => topic.replicas },
          sizeColumn('SIZE', (topic: (typeof topics)[number]) => topic.sizeBytes),
        ],
        topics,
      )
    })
  })
}

const subcommands = ['list', 'create', 'describe', 'alter', 'delete', 'delete-records']

/** `topics crate` is parsed as `topics list crate`, so the error points out a mistyped command. */
async function refuseUnknown(cluster: Cluster, name: string, mayBeCommand: boolean): Promise<void> {
  const command = nearestOf(name, subcommands)
  if (command !== undefined) throw new UsageError(`There is no topic ${name}. Did you mean \`topics ${command}\`?`)
  try {
    await cluster.topic(name)
  } catch (error) {
    if (mayBeCommand && error instanceof UnknownTopicError) {
      error.message += `\nIf you meant a command: \`topics\` has ${listText(subcommands)}`
    }
    throw error
  }
}

export interface CreateOptions extends TopicsOptions {
  readonly partitions?: number
  readonly replicationFactor?: number
  /** `key=value` texts. */
  readonly config?: readonly string[]
  readonly ifNotExists?: boolean
}

export async function create(names: readonly string[], options: CreateOptions): Promise<void> {
  const { partitions = -1, replicationFactor = -1 } = options
  const configs = Object.fromEntries(parseSettings('--config', options.config))
  await withCluster(options, async (cluster) => {
    const topics = names.map((name) => ({ name, partitions, replicationFactor, configs }))
    const created = await createTopics(cluster, topics)
    const tolerated = options.ifNotExists === true ? ErrorCode.TOPIC_ALREADY_EXISTS : undefined
    await showOutcomes(cluster, options, created, tolerated, ({ name, partitions: count }) => {
      return `Topic ${printable(name)} created${count > 0 ? ` with ${counted(count, 'partition')}` : ''}`
    })
  })
}

export interface AlterOptions extends TopicsOptions {
  /** The number of partitions afterwards. */
  readonly partitions?: number
  /** `key=value` texts. */
  readonly config?: readonly string[]
  readonly deleteConfig?: readonly string[]
  readonly yes?: boolean
}

/** Adds partitions first. If that fails for a topic, its settings stay unchanged too. */
export async function alter(names: readonly string[], options: AlterOptions): Promise<void> {
  const { partitions, deleteConfig = [] } = options
  const changes: readonly ConfigChange[] = [
    ...[...parseSettings('--config', options.config)].map(
      ([key, value]) => ({ operation: 'set', key, value }) as const,
    ),
    ...deleteConfig.map((key) => ({ operation: 'delete', key, value: null }) as const),
  ]
  if (partitions === undefined && changes.length === 0) {
    throw new UsageError('Nothing to change: use --partitions, --replication-factor, --config or --delete-config')
  }
  await withCluster(options, async (cluster) => {
    const resources = names.map((name) => ({ kind: 'topic', name }) as const)
    if (!(await confirmedDespite(() => settingsWarnings(cluster, resources, changes), options))) return
    if (partitions !== undefined && !(await confirmedDespite(() => limitWarnings(cluster, names), options))) return
    const outcomes: TopicOutcome[] = []
    const enlarged =
      partitions === undefined
        ? names.map((name) => ({ name, error: undefined }))
        : await createPartitions(cluster, names, partitions)
    for (const { name, error } of enlarged) {
      const unchanged = error !== undefined || changes.length === 0
      outcomes.push({
        name,
        error: unchanged
          ? error
          : await alterConfigsUnlessOpeningCopy(cluster, { kind: 'topic', name }, changes, false),
      })
    }
    const result = partitions === undefined ? '' : `: ${counted(partitions, 'partition')}`
    await showOutcomes(cluster, options, outcomes, undefined, ({ name }) => `Topic ${printable(name)} altered${result}`)
  })
}

/** A check that fails says nothing: the change itself reports a missing topic, and most topics are no queues. */
async function limitWarnings(cluster: Cluster, names: readonly string[]) {
  const { limitWarningsOf } = await import('../../client/jobs/index.ts')
  const findAll = (brief: Cluster) =>
    Promise.all(
      names.map((name) =>
        limitWarningsOf(brief, name).catch((error: unknown) =>
          error instanceof RookeryError ? [] : Promise.reject(error),
        ),
      ),
    )
  return (await cluster.withTimeout(3000, findAll)).flat().map((text) => ({ text, isLoss: false }))
}

export interface DeleteOptions extends TopicsOptions {
  readonly yes?: boolean
  readonly ifExists?: boolean
  readonly force?: boolean
}

export async function remove(names: readonly string[], options: DeleteOptions): Promise<void> {
  const question = `Delete ${counted(names.length, 'topic')} with all records (${names.join(', ')})?`
  if (options.yes !== true && !(await confirmed(question))) return
  await withCluster(options, async (cluster) => {
    await refuseInternalTopics(cluster, names)
    // Loaded late, so that the other commands on topics start sooner.
    const { requireNoJobsInTopics } = await import('../../client/jobs/index.ts')
    if (options.force !== true) await requireNoJobsInTopics(cluster, names)
    const deleted = await deleteTopics(cluster, names)
    const tolerated = options.ifExists === true ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION : undefined
    await showOutcomes(cluster, options, deleted, tolerated, ({ name }) => `Topic ${printable(name)} deleted`)
  })
}

/** Kafka would delete them, and every group would lose its offsets. Only a teardown of all topics loses nothing by that. */
async function refuseInternalTopics(cluster: Cluster, names: readonly string[]): Promise<void> {
  const { isInternalTopic } = await import('../../foundation/config/index.ts')
  const internal = names.find(isInternalTopic)
  if (internal === undefined) return
  const named = new Set(names)
  if ((await cluster.allTopics()).every(({ name, isInternal }) => isInternal || named.has(name))) return
  throw new UsageError(
    `${internal} holds the state of all groups or transactions, so it cannot be deleted while other topics stay. Delete the groups instead`,
  )
}

export interface DescribeOptions extends TopicsOptions {
  readonly all?: boolean
}

/** Describes the topics that match the names and patterns, or all except internal ones. */
export async function describe(patterns: readonly string[], options: DescribeOptions): Promise<void> {
  await withCluster(options, async (cluster) => {
    const topics: TopicDescription[] = []
    for (const name of await matchingTopics(cluster, patterns.length === 0 ? ['*'] : patterns)) {
      topics.push(await describeTopic(cluster, name, { allConfigs: options.all === true }))
    }
    const topicPartitions = topics.flatMap(({ name, partitions }) =>
      partitions.map(({ partition }) => ({ topic: name, partition })),
    )
    const sizes = await sizesForListing(cluster, topicPartitions)
    const holders = await findRetentionHolders(cluster, topics)
    const sized = topics.map((topic): SizedTopic => {
      const placeOf = ({ partition }: { partition: number }) => ({ topic: topic.name, partition })
      const isTiered = topic.partitions.some((each) => sizes.inStore(placeOf(each)) !== undefined)
      const partitions = topic.partitions.map((each) => ({
        ...each,
        sizeBytes: sizes.ofWholePartition(placeOf(each), each.isr),
        ...(isTiered && { remoteSizeBytes: sizes.inStore(placeOf(each)) ?? null }),
      }))
      return {
        ...topic,
        ...(holders.has(topic.name) && { heldBy: holders.get(topic.name)! }),
        partitions,
        sizeBytes: totalBytes(partitions.map(({ sizeBytes }) => sizeBytes)),
        ...(isTiered && { remoteSizeBytes: totalBytes(partitions.map((each) => each.remoteSizeBytes ?? null)) }),
      }
    })
    await show(options, sized, () => sized.map(describedText).join('\n'))
  })
}

/** Sizes count one replica of each partition. They are null if no broker reports them. */
interface Sizes {
  readonly sizeBytes: number | null
  /** In the object store; only for a tiered topic. */
  readonly remoteSizeBytes?: number | null
}

interface SizedTopic extends TopicDescription, Sizes {
  /** The share groups that keep records beyond `retention.ms`, if any. */
  readonly heldBy?: readonly (string | null)[]
  readonly partitions: readonly (TopicDescription['partitions'][number] & Sizes)[]
}

function describedText({
  name,
  partitions,
  configs,
  configSources,
  sizeBytes,
  remoteSizeBytes,
  heldBy = [],
}: SizedTopic): string {
  const records = partitions.reduce((sum, { firstOffset, endOffset }) => sum + (endOffset ?? 0) - (firstOffset ?? 0), 0)
  const settings = Object.entries(configs).map(([key, value]) => {
    const source = configSources[key]
    return `  ${key}=${value ?? '(hidden)'}${source === 'topic' ? '' : ` (${source})`}\n`
  })
  const isTiered = remoteSizeBytes !== undefined
  const local = sizeBytes === null ? '' : `, ${sizeText(sizeBytes)}${isTiered ? ' local' : ''}`
  const size = typeof remoteSizeBytes === 'number' ? `${local}, ${sizeText(remoteSizeBytes)} remote` : local
  const head = `${printable(name)}: ${counted(partitions.length, 'partition')}, offsets span ${counted(records, 'record')}${size}\n`
  const columns = [
    { title: 'PARTITION', value: (each: (typeof partitions)[number]) => each.partition },
    { title: 'LEADER', value: (each: (typeof partitions)[number]) => (each.leader < 0 ? null : each.leader) },
    { title: 'REPLICAS', value: (each: (typeof partitions)[number]) => each.replicas.join(',') },
    { title: 'ISR', value: (each: (typeof partitions)[number]) => each.isr.join(',') },
    { title: 'STATE', value: stateOf },
    { title: 'FIRST OFFSET', value: (each: (typeof partitions)[number]) => each.firstOffset },
    { title: 'END OFFSET', value: (each: (typeof partitions)[number]) => each.endOffset },
    sizeColumn(isTiered ? 'LOCAL' : 'SIZE', (each: (typeof partitions)[number]) => each.sizeBytes),
    ...(isTiered ? [sizeColumn('REMOTE', (each: (typeof partitions)[number]) => each.remoteSizeBytes ?? null)] : []),
  ]
  const errors = partitions.flatMap(({ error }) => (error === null ? [] : [`${error}\n`]))
  const holds = heldBy.map(
    (groupId) =>
      `${groupId === null ? 'A share group' : `Share group ${nameText(groupId)}`} keeps its unfinished records beyond retention.ms\n`,
  )
  return `${head}${settings.map(printableLine).join('')}${table(columns, partitions)}${[...errors, ...holds].map(printableLine).join('')}`
}

function stateOf({ leader, replicas, isr, isUnderReplicated, error }: TopicDescription['partitions'][number]): string {
  if (leader < 0) return 'offline'
  if (error !== null) return 'failed'
  if (isUnderReplicated) return 'under-replicated'
  return isr.length < replicas.length ? 'reassigning' : 'ok'
}

/** Prints one line for each successful topic. Failures go to the standard error and set the exit code. */
async function showOutcomes<Outcome extends TopicOutcome>(
  cluster: Cluster,
  options: TopicsOptions,
  outcomes: readonly Outcome[],
  tolerated: number | undefined,
  asText: (outcome: Outcome) => string,
): Promise<void> {
  const results: { readonly name: string; readonly error?: string }[] = []
  for (const { name, error } of outcomes) {
    const errorCode = error instanceof RequestRefusedError ? error.errorCode : undefined
    if (error === undefined || (tolerated !== undefined && errorCode === tolerated)) results.push({ name })
    else if (errorCode !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) results.push({ name, error: error.message })
    else results.push({ name, error: (await cluster.unknownTopic(name)).message })
  }
  const done = outcomes.filter((outcome) => outcome.error === undefined)
  await show(options, results, () => done.map((outcome) => `${asText(outcome)}\n`).join(''))
  for (const { error } of results) {
    if (error === undefined) continue
    note(`rookery: ${error}`)
    process.exitCode = exitCodes.error
  }
}

function printableLine(line: string): string {
  return `${printable(line.slice(0, -1))}\n`
}

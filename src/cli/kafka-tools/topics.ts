import type { Command } from 'commander'
import {
  type Cluster,
  createPartitions,
  createTopics,
  deleteTopics,
  describeConfigs,
  expectNoError,
  findUnderReplicated,
  type TopicOutcome,
} from '../../client/engine/index.ts'
import { messageOf } from '../../foundation/base/index.ts'
import { apis, ErrorCode } from '../../foundation/protocol/index.ts'
import { UsageError } from '../exit.ts'
import { parseSettings } from '../settings.ts'
import { note } from '../terminal/output.ts'
import {
  exactlyOne,
  integer,
  printLines,
  repeated,
  required,
  type ToolOptions,
  toolCommand,
  topicPattern,
  withToolCluster,
} from './tool.ts'

interface Options extends ToolOptions {
  readonly topic?: string
  readonly partitions?: number
  readonly replicationFactor?: number
  readonly replicaAssignment?: readonly (readonly number[])[]
  readonly config?: readonly string[]
  readonly ifExists?: boolean
  readonly ifNotExists?: boolean
  readonly excludeInternal?: boolean
  readonly topicsWithOverrides?: boolean
}

export function command(): Command {
  return toolCommand('Create, delete, describe or change topics')
    .option('--list', 'list topics')
    .option('--create', 'create a topic')
    .option('--describe', 'show partitions and settings')
    .option('--alter', 'add partitions')
    .option('--delete', 'delete topics')
    .option('--topic <name>', 'a topic; a regular expression, except with --create')
    .option('--partitions <count>', 'number of partitions', integer)
    .option('--replication-factor <count>', 'replicas of each partition', integer)
    .option('--replica-assignment <1:2,2:3>', 'brokers of each partition of a new topic', parseAssignment)
    .option('--config <key=value>', 'a setting of a new topic', repeated)
    .option('--if-exists', 'succeed if the topic is missing')
    .option('--if-not-exists', 'succeed if the topic exists')
    .option('--exclude-internal', 'leave out internal topics')
    .option('--topics-with-overrides', 'describe only topics with settings that are not the default')
    .option('--under-replicated-partitions', 'describe only partitions with a replica out of sync')
    .option('--unavailable-partitions', 'describe only partitions without a leader')
    .option('--under-min-isr-partitions', 'describe only partitions below min.insync.replicas')
    .option('--at-min-isr-partitions', 'describe only partitions at min.insync.replicas')
    .action(run)
}

function parseAssignment(text: string): number[][] {
  return text.split(',').map((replicas) => replicas.split(':').map((id) => integer(id.trim())))
}

async function run(options: Options): Promise<void> {
  const action = exactlyOne(options, ['list', 'describe', 'create', 'alter', 'delete'])
  if (action !== 'list' && action !== 'describe') required(options.topic, 'topic')
  if (action !== 'create' && (options.config ?? options.replicationFactor ?? options.replicaAssignment) !== undefined) {
    throw new UsageError(
      '--config, --replication-factor and --replica-assignment need --create; kafka-configs changes settings',
    )
  }
  const actions = { list, describe, create, alter, delete: remove }
  try {
    await withToolCluster(options, (cluster) => actions[action](cluster, options))
  } catch (error) {
    await printLines([`Error while executing topic command : ${messageOf(error)}`])
    throw error
  }
}

async function list(cluster: Cluster, options: Options): Promise<void> {
  await printLines([(await selectTopics(cluster, { ...options, ifExists: true })).join('\n')])
}

async function create(cluster: Cluster, options: Options): Promise<void> {
  const name = required(options.topic, 'topic')
  const { partitions = -1, replicationFactor = -1, replicaAssignment: assignment = [] } = options
  const configs = Object.fromEntries(parseSettings('--config', options.config))
  const outcomes = await createTopics(cluster, [{ name, partitions, replicationFactor, assignment, configs }])
  if (outcomes[0]?.error?.errorCode === ErrorCode.TOPIC_ALREADY_EXISTS) {
    if (options.ifNotExists) return
    // Scripts search for this name.
    note(`org.apache.kafka.common.errors.TopicExistsException: Topic '${name}' already exists.`)
  }
  expectSuccess(outcomes)
  await printLines([`Created topic ${name}.`])
}

async function alter(cluster: Cluster, options: Options): Promise<void> {
  const count = required(options.partitions, 'partitions')
  expectSuccess(await createPartitions(cluster, await selectTopics(cluster, options), count))
}

async function remove(cluster: Cluster, options: Options): Promise<void> {
  const names = await selectTopics(cluster, options)
  const { requireNoJobsInTopics } = await import('../../client/jobs/index.ts')
  await requireNoJobsInTopics(cluster, names)
  expectSuccess(await deleteTopics(cluster, names))
}

function expectSuccess(outcomes: readonly TopicOutcome[]): void {
  for (const { error } of outcomes) if (error !== undefined) throw error
}

async function selectTopics(cluster: Cluster, { topic, ifExists, excludeInternal }: Options): Promise<string[]> {
  const pattern = topicPattern(topic ?? '.*')
  const found = (await cluster.allTopics()).filter(
    ({ name, isInternal }) => pattern.test(name) && !(excludeInternal && isInternal),
  )
  if (found.length === 0 && topic !== undefined && !ifExists)
    throw new UsageError(`Topic '${topic}' does not exist as expected`)
  return found.map(({ name }) => name)
}

type Partition = Awaited<ReturnType<typeof describePartitions>>[number]

const partitionFilters: Readonly<
  Record<string, (partition: Partition, minIsr: number, isUnderReplicated: boolean) => boolean>
> = {
  underReplicatedPartitions: (_partition, _minIsr, isUnderReplicated) => isUnderReplicated,
  unavailablePartitions: ({ leaderId }) => leaderId < 0,
  underMinIsrPartitions: ({ leaderId, isrNodes }, minIsr) => leaderId < 0 || isrNodes.length < minIsr,
  atMinIsrPartitions: ({ isrNodes }, minIsr) => isrNodes.length === minIsr,
}

async function describe(cluster: Cluster, options: Options): Promise<void> {
  const filters = Object.entries(partitionFilters).flatMap(([flag, filter]) => (flag in options ? [filter] : []))
  const underReplicated = await findUnderReplicated(
    cluster,
    'underReplicatedPartitions' in options ? await cluster.allTopics() : [],
  )
  for (const name of await selectTopics(cluster, options)) {
    const partitions = await describePartitions(cluster, name)
    const configs = await describeConfigs(cluster, { kind: 'topic', name })
    const overrides = configs.filter(({ source }) => source !== 'default').map(({ key, value }) => `${key}=${value}`)
    const { topicId, replicaNodes } = partitions[0]!
    const counts = `PartitionCount: ${partitions.length}\tReplicationFactor: ${replicaNodes.length}`
    const heading = `Topic: ${name}\tTopicId: ${topicId}\t${counts}\tConfigs: ${overrides}`
    const minIsr = Number(configs.find(({ key }) => key === 'min.insync.replicas')?.value)
    const lineOf = (partition: Partition) => partitionLine(name, partition)
    const isWanted = (each: Partition) =>
      filters.some((filter) => filter(each, minIsr, underReplicated.has(`${name}-${each.partitionIndex}`)))
    if (filters.length > 0) await printLines(partitions.filter(isWanted).map(lineOf))
    else if (!options.topicsWithOverrides) await printLines([heading, ...partitions.map(lineOf)])
    else if (overrides.length > 0) await printLines([heading])
  }
}

/** Unlike Metadata, this API tells the eligible leader replicas. It answers in pages. */
async function describePartitions(cluster: Cluster, name: string) {
  const connection = await cluster.any()
  const request = { topics: [{ name }], responsePartitionLimit: 2000 }
  const pages = [await connection.call(apis.DescribeTopicPartitions, { ...request, cursor: null })]
  for (const { nextCursor: cursor } of pages) {
    if (cursor !== null) pages.push(await connection.call(apis.DescribeTopicPartitions, { ...request, cursor }))
  }
  return pages
    .flatMap(({ topics }) => topics)
    .flatMap(({ errorCode, topicId, partitions }) => {
      expectNoError(`Topic ${name}`, errorCode)
      return partitions.map((partition) => ({ ...partition, topicId }))
    })
}

function partitionLine(topic: string, partition: Partition): string {
  const fields = {
    Topic: topic,
    Partition: partition.partitionIndex,
    Leader: partition.leaderId < 0 ? 'none' : partition.leaderId,
    Replicas: partition.replicaNodes,
    Isr: partition.isrNodes,
    Elr: partition.eligibleLeaderReplicas ?? 'N/A',
    LastKnownElr: partition.lastKnownElr ?? 'N/A',
  }
  return Object.entries(fields)
    .map(([title, value]) => `\t${title}: ${value}`)
    .join('')
}

import { type Command, Option } from 'commander'
import {
  type Cluster,
  type FetchedRecord,
  Fetcher,
  type FetcherHandlers,
  GroupReader,
  headerTexts,
  parseFrom,
  startingOffsets,
} from '../../client/engine/index.ts'
import { partitionName, type TopicPartition } from '../../foundation/base/index.ts'
import { UsageError } from '../exit.ts'
import { type Properties, readProperties } from '../settings.ts'
import { isTerminal, note, whenReaderIsGone, write } from '../terminal/output.ts'
import { printableLines } from '../terminal/table.ts'
import { IdleLimit } from './idle-limit.ts'
import {
  exactlyOne,
  integer,
  isOn,
  repeated,
  required,
  selectTopics,
  type ToolOptions,
  toolCommand,
  withToolCluster,
} from './tool.ts'

interface Options extends ToolOptions {
  readonly topic?: string
  readonly include?: string
  readonly partition?: number
  readonly offset?: string
  readonly fromBeginning?: boolean
  readonly group?: string
  readonly maxMessages?: number
  readonly timeoutMs?: number
  readonly formatterConfig?: string
  readonly formatterProperty?: readonly string[]
}

const stringDeserializer = 'org.apache.kafka.common.serialization.StringDeserializer'

export function command(): Command {
  const formatters = ['org.apache.kafka.tools.consumer.DefaultMessageFormatter', 'kafka.tools.DefaultMessageFormatter']
  return toolCommand('Print the records of topics', {
    'consumer.config': 'command-config',
    'consumer-property': 'command-property',
    property: 'formatter-property',
    whitelist: 'include',
  })
    .option('--topic <name>', 'the topic to read')
    .option('--include <regex>', 'the topics to read')
    .addOption(
      new Option('--partition <number>', 'read only this partition').argParser(integer).conflicts(['group', 'include']),
    )
    .addOption(
      new Option('--offset <offset>', 'a number, earliest or latest; needs --partition').conflicts('fromBeginning'),
    )
    .option('--from-beginning', 'start at the first record, unless the group has an offset')
    .option('--group <id>', 'read as a member of this group')
    .option('--max-messages <count>', 'exit after this many records', integer)
    .option('--timeout-ms <ms>', 'exit when no record arrives for this long', integer)
    .addOption(new Option('--isolation-level <level>').choices(['read_uncommitted', 'read_committed']))
    .option('--formatter-property <key=value>', 'print.key, print.offset, key.separator and the like', repeated)
    .option('--formatter-config <file>', 'properties file with formatter properties')
    .addOption(new Option('--formatter <class>').choices(formatters))
    .addOption(new Option('--key-deserializer <class>').choices([stringDeserializer]))
    .addOption(new Option('--value-deserializer <class>').choices([stringDeserializer]))
    .option('--skip-message-on-error', 'ignored')
    .action(async (options: Options) => {
      exactlyOne(options, ['topic', 'include'])
      if (options.offset !== undefined) required(options.partition, 'partition')
      await withToolCluster(options, (cluster, client) => consume(cluster, client, options))
    })
}

async function consume(cluster: Cluster, client: Properties, options: Options): Promise<void> {
  const format = formatterOf(await readProperties(options.formatterConfig, options.formatterProperty))
  const { maxMessages = -1, timeoutMs = -1 } = options
  const maxCount = maxMessages < 0 ? Number.POSITIVE_INFINITY : maxMessages
  let count = 0
  const idleLimit = new IdleLimit(timeoutMs)
  const reader = await createReader(cluster, client, options, {
    onOutOfRange: (topicPartition, offset, next) =>
      note(`Offset ${offset} is out of range for ${partitionName(topicPartition)}: reading from ${next}`),
    onRecords: async (records) => {
      const taken = records.slice(0, maxCount - count)
      count += taken.length
      if (count >= maxCount) reader.stop()
      // Time spent on a slow reader of the output is not idle time.
      idleLimit.pause()
      const bytes = Buffer.concat(taken.flatMap(format))
      await write(isTerminal() ? printableLines(bytes.toString()) : bytes)
      idleLimit.restart()
      return taken.length
    },
  })
  if (reader instanceof GroupReader) whenReaderIsGone(() => reader.abandon())
  try {
    if (maxCount > 0) await idleLimit.run(cluster, reader)
  } finally {
    note(`Processed a total of ${count} messages`)
  }
}

async function createReader(
  cluster: Cluster,
  client: Properties,
  options: Options,
  handlers: FetcherHandlers,
): Promise<Fetcher | GroupReader> {
  const start = options.offset ?? (options.fromBeginning ? 'earliest' : client.get('auto.offset.reset')) ?? 'latest'
  const from = parseFrom(start.trim().toLowerCase(), Date.now())
  if (from === undefined) throw new UsageError(`Offset ${start}: expected a number, earliest or latest`)
  const topics = await selectTopics(cluster, options)
  const groupId = options.group ?? client.get('group.id')?.trim()
  if (groupId !== undefined && options.partition === undefined) {
    const commits = isOn(client, 'enable.auto.commit', true)
    return new GroupReader(cluster, {
      groupId,
      topics: topics.map(({ name }) => name),
      from,
      untilEnd: false,
      commits,
      handlers,
    })
  }
  const topicPartitions: TopicPartition[] = topics
    .flatMap(({ name, partitions }) => partitions.map(({ partition }) => ({ topic: name, partition })))
    .filter(({ partition }) => partition === (options.partition ?? partition))
  if (topicPartitions.length === 0) throw new UsageError(`${options.topic} has no partition ${options.partition}`)
  const starts = (await startingOffsets(cluster, topicPartitions, from)).map((range) => ({
    ...range,
    nextOffset: Math.min(range.nextOffset, range.endOffset),
    endOffset: Number.POSITIVE_INFINITY,
  }))
  return new Fetcher(cluster, starts, handlers)
}

/** Kafka's DefaultMessageFormatter. Returns the pieces of a record's line. */
function formatterOf(properties: Properties): (record: FetchedRecord) => Buffer[] {
  for (const [key, value] of properties) {
    if (key.endsWith('.deserializer') && value.trim() !== stringDeserializer) {
      throw new UsageError(`${key}=${value}: expected ${stringDeserializer}`)
    }
  }
  const nullText = properties.get('null.literal') ?? 'null'
  const headersText = ({ headers }: FetchedRecord) =>
    headerTexts(headers, ({ key, value }) => `${key}:${value ?? nullText}`).join(
      properties.get('headers.separator') ?? ',',
    )
  const fields: Record<string, (record: FetchedRecord) => string | Buffer> = {
    timestamp: ({ timestamp, hasLogAppendTime }) => `${hasLogAppendTime ? 'LogAppendTime' : 'CreateTime'}:${timestamp}`,
    partition: ({ partition }) => `Partition:${partition}`,
    offset: ({ offset }) => `Offset:${offset}`,
    headers: (record) => headersText(record) || 'NO_HEADERS',
    key: ({ key }) => key ?? nullText,
    value: ({ value }) => value ?? nullText,
  }
  const printed = Object.entries(fields).filter(([name]) => isOn(properties, `print.${name}`, name === 'value'))
  const separator = Buffer.from(properties.get('key.separator') ?? '\t')
  const lineEnd = Buffer.from(properties.get('line.separator') ?? '\n')
  return (record) =>
    printed.flatMap(([, field], index) => [
      Buffer.from(field(record)),
      index < printed.length - 1 ? separator : lineEnd,
    ])
}

import { type Command, Option } from 'commander'
import { type Cluster, TopicWriter } from '../../client/engine/index.ts'
import type { RecordInput } from '../../foundation/protocol/index.ts'
import { UsageError } from '../exit.ts'
import { type Properties, readProperties } from '../settings.ts'
import { type InputLine, openLineInput, readLines } from '../terminal/line-input.ts'
import { isTerminal, write } from '../terminal/output.ts'
import { codecs, producerSettings } from './producer-settings.ts'
import { isOn, repeated, type ToolOptions, toolCommand, withToolCluster } from './tool.ts'

interface Options extends ToolOptions {
  readonly topic: string
  readonly compressionCodec?: string
  readonly requestRequiredAcks?: string
  readonly readerConfig?: string
  readonly readerProperty?: readonly string[]
}

/** These tune Java's producer and do not change the records. */
const tuningFlags = [
  'batch-size',
  'max-block-ms',
  'max-memory-bytes',
  'max-partition-memory-bytes',
  'message-send-max-retries',
  'metadata-expiry-ms',
  'request-timeout-ms',
  'retry-backoff-ms',
  'socket-buffer-size',
  'timeout',
]

export function command(): Command {
  const tool = toolCommand('Write each line of the standard input as a record', {
    'broker-list': 'bootstrap-server',
    'producer.config': 'command-config',
    'producer-property': 'command-property',
    property: 'reader-property',
  })
    .requiredOption('--topic <name>', 'the topic to write to')
    .addOption(new Option('--compression-codec [codec]', codecs.join(', ')).preset('gzip'))
    .option('--request-required-acks <acks>', 'all, -1, 0 or 1')
    .option(
      '--reader-property <key=value>',
      'parse.key, key.separator, parse.headers, null.marker and the like',
      repeated,
    )
    .option('--reader-config <file>', 'properties file with reader properties')
    .option('--sync', 'ignored')
  for (const flag of tuningFlags) tool.option(`--${flag} <number>`, 'ignored')
  return tool.action((options: Options) =>
    withToolCluster(options, (cluster, client) => produce(cluster, client, options)),
  )
}

async function produce(cluster: Cluster, client: Properties, options: Options): Promise<void> {
  const reader = await readProperties(options.readerConfig, options.readerProperty)
  const { topic, compressionCodec, requestRequiredAcks } = options
  const producer = await TopicWriter.open(cluster, {
    topic,
    ...producerSettings(client, compressionCodec, requestRequiredAcks),
  })
  const prompt = () => (process.stdin.isTTY && isTerminal() ? write('>') : undefined)
  await prompt()
  for await (const lines of readLines(await openLineInput(undefined))) {
    try {
      for (const line of lines) producer.add({ ...parseLine(line, reader), timestamp: cluster.platform.clock.now() })
    } finally {
      // As in Kafka, the lines before a bad one are written.
      await producer.flush()
    }
    await prompt()
  }
}

/** Kafka's line format: optional headers, an optional key, then the value. */
function parseLine({ bytes, location }: InputLine, reader: Properties): Omit<RecordInput, 'timestamp'> {
  const marker = reader.get('null.marker')
  const orNull = (part: Buffer | null) => (marker !== undefined && part?.toString() === marker ? null : part)
  const split = (text: Buffer, property: string, byDefault: string): [Buffer | null, Buffer] => {
    const separator = reader.get(property) ?? byDefault
    const at = text.indexOf(separator)
    if (at >= 0) return [text.subarray(0, at), text.subarray(at + Buffer.byteLength(separator))]
    if (isOn(reader, 'ignore.error')) return [null, text]
    throw new UsageError(`${location} has no ${property} ${JSON.stringify(separator)}`)
  }
  const [headerPart, rest] = isOn(reader, 'parse.headers') ? split(bytes, 'headers.delimiter', '\t') : [null, bytes]
  const [key, value] = isOn(reader, 'parse.key') ? split(rest, 'key.separator', '\t') : [null, rest]
  const pairs =
    orNull(headerPart)
      ?.toString()
      .split(new RegExp(reader.get('headers.separator') ?? ',')) ?? []
  const headers = pairs.map((pair) => {
    const [name, content] = split(Buffer.from(pair), 'headers.key.separator', ':')
    return name === null ? { key: pair, value: null } : { key: name.toString(), value: orNull(content) }
  })
  return { key: orNull(key), value: orNull(value), headers }
}

import { setTimeout as sleep } from 'node:timers/promises'
import { Command, InvalidArgumentError } from 'commander'
import { type Cluster, ClusterUnreachableError } from '../../client/engine/index.ts'
import { dashed, messageOf } from '../../foundation/base/index.ts'
import { withCluster } from '../connection/connect.ts'
import { UsageError } from '../exit.ts'
import { type Properties, readProperties } from '../settings.ts'
import { isTerminal, note, write } from '../terminal/output.ts'
import { printableLines } from '../terminal/table.ts'

export interface ToolOptions {
  readonly bootstrapServer?: string
  readonly isolationLevel?: string
  readonly commandConfig?: string
  readonly commandProperty?: readonly string[]
}

/** A command with the flags that all tools share. `olderFlags` maps flags of earlier Kafka versions to today's. */
export function toolCommand(description: string, olderFlags: Readonly<Record<string, string>> = {}): Command {
  const command = new Command()
    .description(description)
    .exitOverride()
    .allowExcessArguments()
    .option('--bootstrap-server <host:port>', 'brokers to connect to (required)')
    .option('--command-config <file>', 'properties file with client settings')
    .option('--command-property <key=value>', 'a client setting', repeated)
  for (const [older, current] of Object.entries(olderFlags)) {
    command.option(`--${older} <value>`, `older name of --${current}`)
    command.on(`option:${older}`, (value: string) => command.parseOptions([`--${current}`, value]))
  }
  return command
}

export function repeated(value: string, earlier: readonly string[] = []): readonly string[] {
  return [...earlier, value]
}

export function integer(text: string): number {
  if (!/^[+-]?\d{1,15}$/.test(text)) throw new InvalidArgumentError('Expected a whole number.')
  return Number(text)
}

export function required<T>(value: T | undefined, flag: string): T {
  if (value === undefined) throw new UsageError(`Missing required argument "[${flag}]"`)
  return value
}

/** The one of `names` that is given. Throws `UsageError` for none or several. */
export function exactlyOne<const Name extends string>(options: object, names: readonly Name[]): Name {
  const given = names.filter((name) => name in options)
  if (given.length === 1) return given[0]!
  const flags = names.map((name) => `--${dashed(name)}`)
  throw new UsageError(`Command must include exactly one of ${flags.join(', ')}`)
}

/** Kafka's topic filter: a regular expression for the whole name, in which a comma means "or". */
export function topicPattern(text: string): RegExp {
  try {
    return new RegExp(`^(?:${text.replace(/ |^["']+|["']+$/g, '').replaceAll(',', '|')})$`)
  } catch (error) {
    throw new UsageError(`${text} is an invalid regex: ${messageOf(error)}`)
  }
}

/** The topics of a consumer's --topic or --include. */
export async function selectTopics(
  cluster: Cluster,
  { topic, include = '' }: { readonly topic?: string; readonly include?: string },
) {
  if (topic !== undefined) return [await cluster.topic(topic, { create: true })]
  const pattern = topicPattern(include)
  const topics = (await cluster.allTopics()).filter(({ name, isInternal }) => !isInternal && pattern.test(name))
  if (topics.length === 0) throw new UsageError(`--include ${include} matches no topic`)
  return topics
}

export function isOn(properties: Properties, key: string, byDefault = false): boolean {
  return (properties.get(key)?.trim().toLowerCase() ?? String(byDefault)) === 'true'
}

export async function printLines(lines: readonly string[]): Promise<void> {
  const text = lines.map((line) => `${line}\n`).join('')
  await write(isTerminal() ? printableLines(text) : text)
}

/** Runs `work` with the cluster and the client settings. Waits for a broker as Kafka's tools do: init containers rely on it. */
export async function withToolCluster(
  options: ToolOptions,
  work: (cluster: Cluster, client: Properties) => Promise<void>,
  { waits = true, takesServersFromSettings = false } = {},
): Promise<void> {
  const commandConfig = options.commandConfig ?? (process.env.ROOKERY_COMMAND_CONFIG || undefined)
  const client = await readProperties(commandConfig, options.commandProperty)
  const servers = options.bootstrapServer ?? (takesServersFromSettings ? client.get('bootstrap.servers') : undefined)
  const bootstrapServer = required(servers, 'bootstrap-server').replace(/[\w-]+:\/\//g, '')
  const level = options.isolationLevel ?? client.get('isolation.level')?.trim()
  const isolation = level === 'read_committed' ? level : 'read_uncommitted'
  const timeoutMs = Number(client.get('default.api.timeout.ms')) || 60_000
  const deadlineMs = performance.now() + timeoutMs
  const connection = {
    bootstrapServer,
    commandConfig,
    clientProperties: client,
    isolation,
    timeout: timeoutMs / 1000,
  } as const
  let mayRetry = waits
  for (let attempt = 0; ; attempt++) {
    try {
      return await withCluster(connection, (cluster) => {
        mayRetry = false
        return work(cluster, client)
      })
    } catch (error) {
      if (!mayRetry || !(error instanceof ClusterUnreachableError) || performance.now() > deadlineMs) throw error
      if (attempt === 0) note(`Waiting for a broker at ${bootstrapServer}`)
      await sleep(250)
    }
  }
}

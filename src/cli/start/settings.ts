import type { NodeOptions } from '../../broker/node/index.ts'
import { isLoopback } from '../../foundation/base/index.ts'
import {
  bitnamiUsers,
  ConfigError,
  type ConfigInput,
  type ConfigProblem,
  type ParsedConfig,
} from '../../foundation/config/index.ts'
import type { Logger, LogLevel } from '../../foundation/telemetry/index.ts'
import { configInputOf, readSettingsFile, readTextFile } from '../local-files/settings-files.ts'

export interface StartOptions {
  readonly nodes?: number
  readonly threads?: number | 'auto'
  readonly port?: number
  readonly httpPort?: number
  /** True stands for the default port. */
  readonly schemaRegistry?: number | true
  readonly config?: string
  readonly override?: readonly string[]
  readonly topic?: readonly string[]
  readonly topicsFile?: string
  readonly user?: readonly string[]
  readonly usersFile?: string
  readonly check?: boolean
  readonly logLevel: LogLevel | 'silent'
  readonly logFormat?: 'human' | 'json'
  readonly version: string
}

export type CommandLineInput = ConfigInput & { readonly overrides: readonly string[] }

export interface Settings<Config> {
  readonly config: Config
  readonly topics: NonNullable<NodeOptions['topics']>
  readonly users: NonNullable<NodeOptions['users']>
}

/** Collects all problems before it reports any. `parse` gets the settings of the file, the environment and the flags. */
export async function readSettings<Config extends ParsedConfig>(
  options: StartOptions,
  parse: (input: CommandLineInput) => Config | Promise<Config>,
): Promise<Settings<Config>> {
  const problems: ConfigProblem[] = []
  const collect = async <T>(read: () => T | Promise<T>): Promise<T | undefined> => {
    try {
      return await read()
    } catch (error) {
      if (!(error instanceof ConfigError)) throw error
      problems.push(...error.problems)
      return undefined
    }
  }
  const { config: fileName, override = [], httpPort, threads, topicsFile, topic: topicTexts = [] } = options
  const overrides = [
    ...override,
    ...(httpPort === undefined ? [] : [`http.port=${httpPort}`]),
    ...(threads === undefined ? [] : [`data.threads=${threads}`]),
  ]
  const config = await collect(() => parse({ ...configInputOf(fileName), overrides }))
  // Loaded after `parse`, which may size libuv's pool: see thread-pool.ts.
  const { parseTopicList, parseTopicsFile, parseUser, parseUserLines, requireLoginFor } = await import(
    '../../broker/node/index.ts'
  )
  const topics = [
    ...((await collect(() => topicsFile && parseTopicsFile(readSettingsFile(topicsFile), topicsFile))) || []),
    ...((await collect(() => parseTopicList(process.env.ROOKERY_TOPICS ?? '', 'ROOKERY_TOPICS'))) ?? []),
    ...((await collect(() => topicTexts.flatMap((text) => parseTopicList(text, '--topic')))) ?? []),
  ]
  const { usersFile, user: userTexts = [] } = options
  const users = [
    ...(config?.saslListeners.size ? bitnamiUsers({ env: process.env, readFile: readTextFile }) : []),
    ...((await collect(() => usersFile && parseUserLines(readSettingsFile(usersFile), usersFile))) || []),
    ...((await collect(() => parseUserLines(process.env.ROOKERY_USERS ?? '', 'ROOKERY_USERS'))) ?? []),
    ...((await collect(() => userTexts.map((text) => parseUser(text, '--user')))) ?? []),
  ]
  await collect(() => config && requireLoginFor(users, config))
  if (config?.roles.broker === false && topics.length > 0) {
    const message = 'Topics cannot be declared on a node with process.roles=controller: declare them on a broker'
    problems.push({ key: 'process.roles', message })
  }
  if (config === undefined || problems.length > 0) throw new ConfigError(problems)
  return { config, topics: lastByName(topics), users: lastByName(users) }
}

/** The last declaration of a name wins, as with settings. */
function lastByName<T extends { readonly name: string }>(declared: readonly T[]): T[] {
  return [...new Map(declared.map((each) => [each.name, each])).values()]
}

/** Defaults for a node that `servesOnlyThisMachine`. Its consumers are restarted at every save, and no network resets their connections. */
export const laptopDefaults = { 'group.disconnected.member.grace.ms': 2000 }

/** True for a single node that listens only on loopback, and sends its clients there. Any other address may be a proxy's. */
export function servesOnlyThisMachine({ isAlone, listeners }: ParsedConfig): boolean {
  const isDirect = ({ host, port, advertisedHost, advertisedPort }: ParsedConfig['listeners'][number]) =>
    isLoopback(host) && isLoopback(advertisedHost ?? host) && (advertisedPort ?? port) === port
  return isAlone && listeners.every(isDirect)
}

export function logSettings(config: ParsedConfig, logger: Logger, format: 'human' | 'json'): void {
  const { unused, controllerListeners, isAlone } = config
  for (const warning of config.warnings) logger.warn({ warning }, 'check this setting')
  if (unused.length > 0 && format === 'json') {
    const advice = threadAdviceOf(config)
    logger.warn({ keys: unused, ...(advice && { advice }) }, 'these Kafka settings have no effect')
  }
  const isBehindProxy =
    isAlone && config.listeners.every(({ host }) => isLoopback(host)) && !servesOnlyThisMachine(config)
  if (isBehindProxy && config.values.groupDisconnectedMemberGraceMs < 0) {
    logger.info(
      { setting: 'group.disconnected.member.grace.ms=2000' },
      'a restarted consumer waits for its old session, because the advertised address may be a proxy; this setting shortens the wait',
    )
  }
  if (controllerListeners.length > 0 && isAlone) {
    const listeners = controllerListeners.map(({ name }) => name)
    logger.info(
      { listeners },
      'controller listener not opened: neither controller.quorum.bootstrap.servers nor controller.quorum.voters is set',
    )
  }
}

/** Call once the listeners are open. */
export function warnOfOpenListeners(config: ParsedConfig, logger: Logger): void {
  const listeners = openListenersOf(config)
  const advice = 'use a private network, or let rookery init set up a secured cluster'
  if (listeners.length > 0) logger.warn({ listeners, advice }, 'other machines can connect without a login')
}

/** The listeners beyond loopback that ask for neither a login nor a client certificate. */
function openListenersOf({ listeners, controllerListeners, isAlone, listenerTls }: ParsedConfig): string[] {
  return [...listeners, ...(isAlone ? [] : controllerListeners)]
    .filter(({ host, securityProtocol }) => !isLoopback(host) && !securityProtocol.startsWith('SASL_'))
    .map(({ name }) => name)
    .filter((name) => listenerTls.get(name)?.config.clientAuth !== 'required')
}

/** The banner's line about settings without effect, if there are any. */
export function ignoredBannerLines(config: ParsedConfig): string[] {
  if (config.unused.length === 0) return []
  const advice = threadAdviceOf(config)
  return [`  Ignored  ${config.unused.join(', ')}: Rookery does not use these settings${advice ? `; ${advice}` : ''}`]
}

/** Kafka's sample file sets these keys on any machine, so they say nothing about the number of threads that is wanted. */
function threadAdviceOf({ unused, entries, roles }: ParsedConfig): string | undefined {
  const setsKafkaThreads = unused.includes('num.network.threads') || unused.includes('num.io.threads')
  const isRelevant = setsKafkaThreads && roles.broker && entries.get('data.threads')?.source === 'default'
  return isRelevant ? 'to use more cores, set data.threads' : undefined
}

import { resolve } from 'node:path'
import type { RunningNode } from '../../broker/node/index.ts'
import { addressText } from '../../foundation/base/index.ts'
import { type ParsedConfig, parseConfig } from '../../foundation/config/index.ts'
import type { HttpListener } from '../../http/index.ts'
import { sizeThreadPool } from '../process/thread-pool.ts'
import { threadBannerLines, wantedThreadCount } from '../start/data-threads.ts'
import { httpBannerLines } from '../start/http.ts'
import { exitDespiteUnreadOutput, logStyleOf, openLog, withQuietQuorum } from '../start/log-output.ts'
import { portOverrides } from '../start/port.ts'
import { showRecovery } from '../start/recovery-progress.ts'
import { schemaRegistryBannerLines, schemaRegistryOverrides } from '../start/schema-registry.ts'
import {
  ignoredBannerLines,
  laptopDefaults,
  logSettings,
  readSettings,
  type StartOptions,
  servesOnlyThisMachine,
  warnOfOpenListeners,
} from '../start/settings.ts'
import { reportStartToSystemd } from '../start/systemd.ts'

/**
 * Runs a broker until a signal or an error ends it. Resolves when it has stopped cleanly, with the exit code set. Throws
 * `ConfigError` with everything that is wrong with settings and topics, or the error that kept it from starting.
 */
export async function start(options: StartOptions): Promise<void> {
  await serve(options).finally(exitDespiteUnreadOutput)
}

async function serve(options: StartOptions): Promise<void> {
  const settings = await readSettings(options, (input) => {
    const parsed = parseConfig(input)
    sizeThreadPool(wantedThreadCount(parsed))
    const ofFlags = [
      ...(options.port === undefined ? [] : portOverrides(parsed, options.port)),
      ...schemaRegistryOverrides(parsed, options.schemaRegistry),
    ]
    if (ofFlags.length === 0 && !servesOnlyThisMachine(parsed)) return parsed
    const defaults = { ...(servesOnlyThisMachine(parsed) && laptopDefaults), ...input.defaults }
    return parseConfig({ ...input, defaults, overrides: [...input.overrides, ...ofFlags] })
  })
  const { config } = settings
  if (options.check === true) return await (await import('../start/check.ts')).checkStart(settings)
  const style = logStyleOf(options)
  const logger = openLog(style)
  logSettings(config, logger, style.format)
  let isStarting = true
  let endProgress: (() => void) | undefined
  const { runNode } = await import('../start/run-node.ts') // only now that the pool has its size
  await runNode({
    ...settings,
    logger: style.format === 'human' ? withQuietQuorum(logger, () => isStarting) : logger,
    onStarting: (view) => {
      endProgress = showRecovery(view)
      void reportStartToSystemd(view, logger)
    },
    onServing: (node, http, threadCount) => {
      endProgress?.()
      isStarting = false
      warnOfOpenListeners(config, logger)
      if (style.format === 'human') process.stdout.write(banner(config, node, options.version, http, threadCount))
      else if (config.roles.broker) {
        logger.info(
          {
            bootstrapServers: node.bootstrapServers,
            folders: directoriesOf(config),
            http: http?.consoleUrl,
            schemaRegistry: node.schemaRegistryUrl,
            ...(threadCount > 1 && { dataThreads: threadCount }),
          },
          'serving',
        )
      }
    },
  }).finally(() => endProgress?.())
}

/** The summary that is printed for people after the start. */
function banner(
  config: ParsedConfig,
  node: Pick<RunningNode, 'bootstrapServers' | 'clusterId' | 'schemaRegistryUrl'>,
  version: string,
  http: HttpListener | undefined,
  threadCount: number,
): string {
  const { roles } = config
  const lines = [
    roles.broker
      ? `Rookery ${version} serves Kafka clients on ${node.bootstrapServers}`
      : `Rookery ${version} is a controller of the metadata quorum, and serves no clients`,
    `  Data     ${directoriesOf(config).join(', ')} (cluster ${node.clusterId})`,
    ...quorumLines(config),
    ...threadBannerLines(threadCount),
    ...schemaRegistryBannerLines([node.schemaRegistryUrl]),
    ...(http === undefined ? [] : httpBannerLines(http)),
    ...ignoredBannerLines(config),
    '  Stop     Ctrl-C',
  ]
  return `\n${lines.join('\n')}\n\n`
}

function quorumLines({ quorumVoters, quorumBootstrapServers, nodeId, roles, isAlone, values }: ParsedConfig): string[] {
  if (values.coordination === 'zookeeper')
    return [`  Cluster  broker ${nodeId}, coordinated by ZooKeeper at ${values.zookeeperConnect}`]
  if (isAlone) return []
  const voters = quorumVoters.map((voter) => `${voter.nodeId}@${addressText(voter)}`)
  const addresses = voters.length > 0 ? voters : quorumBootstrapServers.map(addressText)
  return [`  Quorum   ${roles.controller ? `node ${nodeId} of` : `broker ${nodeId}, led by`} ${addresses.join(', ')}`]
}

function directoriesOf(config: ParsedConfig): string[] {
  return config.logDirs.map((directory) => resolve(directory))
}

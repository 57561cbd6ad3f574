/** One node of a local cluster: the program of the processes that `NodeProcess` starts. */

import { createDeclaredTopics, type RunningNode } from '../../../broker/node/index.ts'
import { parseConfig } from '../../../foundation/config/index.ts'
import type { LogFields, Logger } from '../../../foundation/telemetry/index.ts'
import { configInputOf } from '../../local-files/settings-files.ts'
import { reportOf } from '../../terminal/error-report.ts'
import { note } from '../../terminal/output.ts'
import { exitDespiteUnreadOutput, openLog } from '../log-output.ts'
import { runNode } from '../run-node.ts'
import type { NodeMessage, StartMessage, SupervisorMessage } from './messages.ts'

/** People get one banner in place of each node's account of its start. After this time, the log explains the wait. */
const maxQuietStartMs = 30_000
/** One deleted topic would push the banner off the screen with these. */
const linesForEachReplica: ReadonlySet<string> = new Set(['partition deleted', 'partition directory removed'])

export async function runClusterNode(): Promise<void> {
  if (!process.connected) return
  const disconnected = new AbortController()
  const first = await new Promise<StartMessage | undefined>((resolve) => {
    process.once('message', resolve)
    process.once('disconnect', () => {
      disconnected.abort()
      resolve(undefined)
    })
    void send({ type: 'loaded' })
  })
  if (first !== undefined) await serve(first, disconnected.signal).catch(fail)
  if (process.connected) process.disconnect?.()
  exitDespiteUnreadOutput()
}

async function serve({ input, users, logStyle }: StartMessage, clusterStop: AbortSignal): Promise<void> {
  const config = parseConfig({ ...configInputOf(undefined), ...input })
  let isStarting = true
  setTimeout(() => (isStarting = false), maxQuietStartMs).unref()
  const isRoutine: RoutineTest = (level, part, message) => {
    if (logStyle.format !== 'human') return false
    if (linesForEachReplica.has(message)) return true
    // Nodes start and stop one by one, and warn of each other's absence.
    return clusterStop.aborted || (isStarting && (level === 'info' || part === 'peers'))
  }
  const logger = withoutRoutine(openLog(logStyle).child({ node: config.nodeId }), isRoutine)
  let running: RunningNode | undefined
  process.on('message', (message: SupervisorMessage) => {
    if (message.type === 'cluster-serving') isStarting = false
    else if (message.type === 'create-topics' && running !== undefined) {
      createDeclaredTopics(running.admin, message.topics, logger).then(
        () => send({ type: 'topics-created' }),
        (error: unknown) => (clusterStop.aborted ? undefined : fail(error)), // a stop interrupts the creation
      )
    }
  })
  await runNode({
    config,
    users,
    logger,
    clusterStop,
    onServing: (node, listener, threadCount) => {
      running = node
      const http = listener && { address: listener.address, port: listener.port, offReason: listener.offReason }
      const { clusterId, bootstrapServers, schemaRegistryUrl } = node
      void send({ type: 'serving', clusterId, bootstrapServers, schemaRegistryUrl, threadCount, http })
    },
  })
}

async function fail(error: unknown): Promise<void> {
  const report = reportOf(error)
  process.exitCode = report.exitCode
  if (!(await send({ type: 'failed', report }))) note(`rookery: ${report.text}`)
}

/** Resolves with false if the supervisor is gone. */
function send(message: NodeMessage): Promise<boolean> {
  return new Promise((resolve) => process.send?.(message, (error: Error | null) => resolve(error === null)))
}

type RoutineTest = (level: 'info' | 'warn', part: unknown, message: string) => boolean

/** Logs routine lines at debug level. */
function withoutRoutine(logger: Logger, isRoutine: RoutineTest, part?: unknown): Logger {
  const write = (level: 'info' | 'warn') => (fields: LogFields, message: string) =>
    logger[isRoutine(level, fields.part ?? part, message) ? 'debug' : level](fields, message)
  return {
    logLevels: logger.logLevels,
    child: (fields) => withoutRoutine(logger.child(fields), isRoutine, fields.part ?? part),
    debug: logger.debug.bind(logger),
    info: write('info'),
    warn: write('warn'),
    error: logger.error.bind(logger),
  }
}

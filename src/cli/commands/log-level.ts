import { alterConfigs, type Cluster, type ConfigChange, describeConfigs } from '../../client/engine/index.ts'
import { type ClusterCommandOptions, withCluster } from '../connection/connect.ts'
import { UsageError } from '../exit.ts'
import { note, show, table } from '../terminal/output.ts'

export interface LogLevelOptions extends ClusterCommandOptions {
  /** All live brokers when left out. */
  readonly broker?: readonly number[]
  readonly logger?: readonly string[]
  readonly reset?: boolean
}

/** Sets or resets levels if asked to, and shows the levels that result. */
export async function logLevel(level: string | undefined, options: LogLevelOptions): Promise<void> {
  const { logger: loggers, reset = false } = options
  if (level !== undefined && reset) throw new UsageError('--reset cannot be used with a level')
  await withCluster(options, async (cluster) => {
    await cluster.refresh([])
    const ids = [...new Set(options.broker ?? cluster.addresses.keys())].sort((left, right) => left - right)
    // All brokers are read first, so that a wrong id or logger changes none.
    const before = await Promise.all(ids.map((id) => levelsOf(cluster, id, loggers)))
    for (const { id, levels } of before) {
      const changes = changesOf(level, options, Object.keys(levels))
      if (changes.length === 0) continue
      const error = await alterConfigs(cluster, { kind: 'brokerLogger', name: String(id) }, changes, false)
      if (error !== undefined) throw error
    }
    const after =
      level === undefined && !reset ? before : await Promise.all(ids.map((id) => levelsOf(cluster, id, loggers)))
    const names = [...new Set(after.flatMap(({ levels }) => Object.keys(levels)))]
    const columns = after.map(({ id, levels }) => ({
      title: `BROKER ${id}`,
      value: (name: string) => levels[name] ?? null,
    }))
    await show(options, after, () =>
      names.length === 0
        ? 'No loggers\n'
        : table([{ title: 'LOGGER', value: (name: string) => name }, ...columns], names),
    )
    if (level !== undefined) note('The level holds until the broker restarts')
  })
}

function changesOf(
  level: string | undefined,
  { logger, reset }: LogLevelOptions,
  shown: readonly string[],
): ConfigChange[] {
  if (level !== undefined) {
    const value = level === 'silent' ? 'OFF' : level.toUpperCase()
    return [...new Set(logger ?? ['root'])].map((key) => ({ operation: 'set', key, value }))
  }
  if (reset !== true) return []
  const keys = logger === undefined ? shown.filter((name) => name !== 'root') : shown
  return keys.map((key) => ({ operation: 'delete', key, value: null }))
}

/** Kafka's level names by logger, `root` first. */
async function levelsOf(cluster: Cluster, id: number, only: readonly string[] | undefined) {
  const entries = await describeConfigs(cluster, { kind: 'brokerLogger', name: String(id) })
  const names = entries.map(({ key }) => key)
  const unknown = only?.find((name) => !names.includes(name))
  if (unknown !== undefined) {
    throw new UsageError(`Broker ${id} has no logger ${unknown}; \`rookery brokers log-level\` lists the loggers`)
  }
  const shown = entries
    .filter(({ key }) => only?.includes(key) ?? true)
    .sort((left, right) => Number(right.key === 'root') - Number(left.key === 'root'))
  return { id, levels: Object.fromEntries(shown.map(({ key, value }) => [key, value])) }
}

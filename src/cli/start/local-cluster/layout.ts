/** The settings, ports and directories of the nodes of `rookery start --nodes`. */
import { closeSync, existsSync, mkdirSync, openSync, writeSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { RookeryError } from '../../../foundation/base/index.ts'
import {
  ConfigError,
  type ConfigInput,
  type ConfigProblem,
  type ParsedConfig,
  parseConfig,
  parseProperties,
  readSources,
  type SchemaRegistryListener,
  schemaRegistryListenersKey,
  schemaRegistryUrlOf,
} from '../../../foundation/config/index.ts'
import { createRealPlatform, NetworkError, reservePort } from '../../../foundation/platform/index.ts'
import { UsageError } from '../../exit.ts'
import { readSettingsFile } from '../../local-files/settings-files.ts'
import { wantedThreadCount } from '../data-threads.ts'
import { schemaRegistryOverrides } from '../schema-registry.ts'
import type { CommandLineInput } from '../settings.ts'

const defaultPort = 9092
const defaultDirectory = 'data-cluster'
/** Lies beside the nodes' directories and holds their number, which fixes the voters for good. */
export const markerName = 'local-cluster.properties'

/** The supervisor sets these for each node. */
const reservedKeys = [
  'node.id',
  'broker.id',
  'process.roles',
  'listeners',
  'advertised.listeners',
  'controller.listener.names',
  'controller.quorum.voters',
  'controller.quorum.bootstrap.servers',
]

/** The part of `ConfigInput` that can be sent to another process. */
export type NodeInput = Pick<ConfigInput, 'file' | 'fileName' | 'overrides' | 'defaults'>

interface NodePorts {
  readonly client: number
  readonly controller: number
}

export interface NodeLayout {
  readonly id: number
  readonly ports: NodePorts
  readonly registries: readonly SchemaRegistryListener[]
  readonly input: NodeInput
}

/** The settings of node 1, and what differs between the nodes. */
export interface ClusterLayout extends ParsedConfig {
  readonly nodes: readonly NodeLayout[]
  /** Absolute paths of the directories that hold `node-1`, `node-2` and so on. The first has the marker file. */
  readonly directories: readonly string[]
  /** `http.port` as the user set it. The nodes themselves take free ports. */
  readonly consolePort: number | null
  /** Data threads of each node. With `auto`, the nodes divide the machine among them. */
  readonly threadCount: number
}

export class LocalClusterError extends RookeryError {
  override readonly code = 'LOCAL_CLUSTER_FAILED'
}

/** Changes nothing on disk. Throws `ConfigError`. */
export async function planCluster(
  input: CommandLineInput,
  count: number,
  port = defaultPort,
  schemaRegistry?: number | true,
): Promise<ClusterLayout> {
  const given = readSources(input, { problems: [], warnings: [] }) // `parseConfig` reports these below
  const problems: ConfigProblem[] = []
  for (const { key, text, location } of given.values()) {
    if (reservedKeys.includes(key)) {
      problems.push({ key, message: `${key} (${location}) cannot be used with --nodes, which sets it for each node` })
    } else if (key === 'coordination' && text.trim().toLowerCase() === 'zookeeper') {
      problems.push({ key, message: `coordination=zookeeper (${location}) cannot be used with --nodes` })
    }
  }
  const maxPort = 65_536 - 2 * count
  if (port > maxPort) {
    problems.push({ key: undefined, message: `--port must be at most ${maxPort} for ${count} nodes, got ${port}` })
  }
  if (problems.length > 0) throw new ConfigError(problems)

  const numbers = port === 0 ? await freePorts(2 * count) : Array.from({ length: 2 * count }, (_, i) => port + i)
  const ports = Array.from({ length: count }, (_, i) => ({ client: numbers[2 * i]!, controller: numbers[2 * i + 1]! }))
  const voters = ports.map(({ controller }, i) => `${i + 1}@localhost:${controller}`)
  // Clients and brokers share one listener, so the settings for the brokers' listener choose its name.
  const named = given.get('inter.broker.listener.name') ?? given.get('security.inter.broker.protocol')
  const listenerName = named?.text.trim() || 'PLAINTEXT'
  const logDirs = (given.get('log.dirs') ?? given.get('log.dir'))?.text ?? defaultDirectory
  const metadataLogDir = given.get('metadata.log.dir')?.text
  const inputOf = (id: number, ...lastOverrides: string[]): NodeInput => ({
    file: input.file,
    fileName: input.fileName,
    // This command has chosen the controller listener, which only this machine reaches.
    defaults: { ...defaultsFor(count), 'allow.open.controller.listener': true },
    overrides: [
      ...input.overrides,
      `node.id=${id}`,
      'process.roles=broker,controller',
      `listeners=${listenerName}://localhost:${ports[id - 1]!.client},CONTROLLER://localhost:${ports[id - 1]!.controller}`,
      'controller.listener.names=CONTROLLER',
      `controller.quorum.voters=${voters.join(',')}`,
      `log.dirs=${subdirectories(logDirs, id)}`,
      ...(metadataLogDir === undefined ? [] : [`metadata.log.dir=${subdirectories(metadataLogDir, id)}`]),
      ...lastOverrides,
    ],
  })
  const ofFlag = schemaRegistryOverrides(parseConfig({ ...input, ...inputOf(1) }), schemaRegistry)
  const first = parseConfig({ ...input, ...inputOf(1, ...ofFlag) })
  const registries = await registryListeners(first, count, numbers)
  const consolePort = first.values.httpPort
  const registryOf = (own: readonly SchemaRegistryListener[]) =>
    own.length === 0 ? [] : [`${schemaRegistryListenersKey}=${own.map(schemaRegistryUrlOf).join(',')}`]
  const httpPort = `http.port=${consolePort === -1 ? -1 : 0}`
  const threadCount = wantedThreadCount(first, count)
  const threads = first.values.dataThreads === 'auto' ? [`data.threads=${threadCount}`] : []
  return {
    ...first,
    nodes: ports.map((each, i) => ({
      id: i + 1,
      ports: each,
      registries: registries[i]!,
      input: inputOf(i + 1, httpPort, ...threads, ...registryOf(registries[i]!)),
    })),
    directories: [...new Set([...first.logDirs, first.metadataLogDir].map((path) => dirname(resolve(path))))],
    consolePort,
    threadCount,
  }
}

/** For each node, the listeners of its schema registry. Their ports follow those of node 1. */
async function registryListeners(
  first: ParsedConfig,
  count: number,
  kafkaPorts: readonly number[],
): Promise<SchemaRegistryListener[][]> {
  const byNode: SchemaRegistryListener[][] = Array.from({ length: count }, () => [])
  for (const listener of first.schemaRegistryListeners) {
    // Free ports are chosen here, so that a node keeps its port when it is started again.
    const ports =
      listener.port === 0
        ? (await freePorts(count + kafkaPorts.length)).filter((port) => !kafkaPorts.includes(port))
        : byNode.map((_, i) => listener.port + i)
    if (ports.some((port) => port > 65_535 || kafkaPorts.includes(port))) {
      const message = `The schema registry needs ${count} ports from ${listener.port} on that the nodes do not use for Kafka`
      throw new ConfigError([{ key: schemaRegistryListenersKey, message }])
    }
    for (const [i, own] of byNode.entries()) own.push({ ...listener, port: ports[i]! })
  }
  return byNode
}

/** From three nodes on, every topic stays writable when one node is lost. */
function defaultsFor(count: number): Record<string, number> {
  const replicas = Math.min(count, 3)
  return {
    'default.replication.factor': replicas,
    'min.insync.replicas': replicas - 1,
    'offsets.topic.replication.factor': replicas,
    'transaction.state.log.replication.factor': replicas,
    'transaction.state.log.min.isr': replicas - 1,
    'group.initial.rebalance.delay.ms': 0, // as on a single node
  }
}

function subdirectories(list: string, id: number): string {
  const parents = list.split(',').map((path) => path.trim())
  return parents.flatMap((path) => (path === '' ? [] : [`${path}/node-${id}`])).join(',')
}

function listenOn(port: number) {
  return createRealPlatform().network.listen({ host: 'localhost', port }, (socket) => socket.destroy())
}

/** The ports stay reserved until this process ends, since a node is down before its start and after a crash. */
async function freePorts(count: number): Promise<number[]> {
  const listeners = await Promise.all(
    Array.from({ length: count }, async () => listenOn((await reservePort())?.port ?? 0)),
  )
  const ports = listeners.map(({ port }) => port)
  await Promise.all(listeners.map((listener) => listener.close()))
  return ports
}

/** Finds a port that is in use before any node has written data. */
export async function checkPorts({ nodes }: ClusterLayout): Promise<void> {
  for (const { id, ports, registries } of nodes) {
    const registryPorts = registries.map(({ port }) => port)
    for (const port of [ports.client, ports.controller, ...registryPorts]) {
      try {
        await (await listenOn(port)).close()
      } catch (error) {
        if (!(error instanceof NetworkError)) throw error
        const reason = error.systemCode === 'EADDRINUSE' ? 'in use by another program' : error.systemCode
        const remedy = registryPorts.includes(port)
          ? `the schema registry needs ${nodes.length} ports in a row; --schema-registry PORT sets the first`
          : `${nodes.length} nodes need ${2 * nodes.length} ports in a row; --port sets the first`
        throw new LocalClusterError(`Node ${id} cannot listen on port ${port} (${reason}): ${remedy}`)
      }
    }
  }
}

/** Records the number of nodes. Throws `UsageError` if the directory holds a single node or a cluster of another size. */
export function claimDirectories({ nodes, directories }: ClusterLayout): void {
  const remedy = 'choose another directory with --override log.dirs=DIRECTORY'
  const ofSingleNode = directories.find((path) => existsSync(join(path, 'meta.properties')))
  if (ofSingleNode !== undefined) throw new UsageError(`${ofSingleNode} holds the data of a single node: ${remedy}`)
  const directory = directories[0]!
  const marker = join(directory, markerName)
  mkdirSync(directory, { recursive: true, mode: 0o770 })
  if (!existsSync(marker)) {
    const file = openSync(marker, 'wx') // never replaces a file, and follows no link
    writeSync(file, `# Written by rookery start --nodes\nnodes=${nodes.length}\n`)
    closeSync(file)
  }
  const recorded = [...parseProperties(readSettingsFile(marker))].find(({ key }) => key === 'nodes')?.text.trim()
  if (recorded !== undefined && recorded !== String(nodes.length)) {
    throw new UsageError(`${directory} holds a cluster of ${recorded} nodes: use --nodes ${recorded}, or ${remedy}`)
  }
}

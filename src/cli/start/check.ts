/** `rookery start --check`: finds what would keep a node from starting. It writes nothing, and takes no lock. */
import { constants, existsSync } from 'node:fs'
import { access } from 'node:fs/promises'
import { createServer, type Server } from 'node:net'
import { dirname, resolve, sep } from 'node:path'
import { checkCertificates } from '../../broker/node/index.ts'
import { checkControlPlaneStart } from '../../control-plane/coordination/index.ts'
import { addressText, isEveryAddress, isTrue, messageOf, RookeryError } from '../../foundation/base/index.ts'
import { ConfigError, type ParsedConfig } from '../../foundation/config/index.ts'
import { createRealPlatform, directoryLockHolder, FileError, type Platform } from '../../foundation/platform/index.ts'
import { readMetaProperties } from '../../storage/log/index.ts'
import { note, write } from '../terminal/output.ts'
import type { Settings } from './settings.ts'

/** The settings have been parsed already. Throws `ConfigError` with all other problems. */
export async function checkStart({ config, topics }: Settings<ParsedConfig>): Promise<void> {
  const platform = createRealPlatform()
  const holder = await directoryLockHolder(resolve(config.metadataLogDir)).catch(() => undefined)
  const ofDirectories = await directoryProblems(config, platform)
  const problems = [
    ...(await checkCertificates(config, platform).then(() => [], problemsOf)),
    ...(ofDirectories.length > 0 ? ofDirectories : await metadataProblems(config, platform)),
    ...topics.flatMap((topic) => topicProblems(topic, config)),
    ...(await portProblems(config, holder !== undefined)),
  ]
  for (const warning of config.warnings) note(`Warning: ${warning}`)
  if (config.unused.length > 0) note(`Warning: these Kafka settings have no effect: ${config.unused.join(', ')}`)
  if (problems.length > 0) throw new ConfigError(problems.map((message) => ({ key: undefined, message })))
  await write(`Node ${config.nodeId} can start${holder === undefined ? '' : ` once process ${holder} has stopped`}\n`)
}

/** The refusals of a declared topic that this node's settings decide. Others depend on the cluster's brokers and topics. */
function topicProblems(
  { name, replicationFactor, configs }: Settings<unknown>['topics'][number],
  config: ParsedConfig,
) {
  const problems: string[] = []
  if (config.isAlone && replicationFactor > 1)
    problems.push(`Declared topic ${name}: a single node cannot have ${replicationFactor} replicas`)
  if (isTrue(configs.get('remote.storage.enable')?.trim() ?? '') && !config.values.remoteLogStorageSystemEnable)
    problems.push(`Declared topic ${name}: remote.storage.enable=true needs remote.log.storage.system.enable=true`)
  return problems
}

function problemsOf(error: unknown): string[] {
  if (!(error instanceof RookeryError)) throw error
  return error instanceof ConfigError ? error.problems.map(({ message }) => message) : [error.message]
}

async function directoryProblems(config: ParsedConfig, { files }: Platform): Promise<string[]> {
  const problems: string[] = []
  const metadataDirectory = resolve(config.metadataLogDir)
  const logDirectories = config.logDirs.map((each) => resolve(each))
  let clusterId = config.values.clusterId
  for (const path of new Set([metadataDirectory, ...logDirectories])) {
    try {
      await access(nearestExisting(path), constants.W_OK | constants.X_OK)
      const meta = await readMetaProperties(files, path)
      if (meta === undefined) continue
      clusterId ??= meta.clusterId
      if (meta.clusterId !== clusterId) problems.push(`${path} has data of cluster ${meta.clusterId}, not ${clusterId}`)
      else if (meta.nodeId !== config.nodeId)
        problems.push(`${path} has data of node ${meta.nodeId}, but node.id is ${config.nodeId}`)
    } catch (error) {
      const problem = `${path} cannot be used: ${messageOf(error)}`
      // A node starts without one of several log directories.
      if (path !== metadataDirectory && logDirectories.length > 1) note(`Warning: ${problem}`)
      else problems.push(problem)
    }
  }
  return problems
}

async function metadataProblems(config: ParsedConfig, { files }: Platform): Promise<string[]> {
  const checkWritable = (path: string) => {
    const parent = dirname(path)
    // The start creates the data directories with their parents.
    const isCreated = [config.metadataLogDir, ...config.logDirs].some((each) => resolve(each).startsWith(parent + sep))
    return access(isCreated ? nearestExisting(parent) : parent, constants.W_OK).catch(
      (cause: NodeJS.ErrnoException) => {
        throw new FileError('write', path, cause.code ?? '', { cause })
      },
    )
  }
  return await checkControlPlaneStart(files, config, checkWritable).then((warning) => {
    if (warning !== undefined) note(`Warning: ${warning}`)
    return []
  }, problemsOf)
}

function nearestExisting(path: string): string {
  return existsSync(path) || path === dirname(path) ? path : nearestExisting(dirname(path))
}

/** A port that is in use is no problem while the node runs, because it is probably the node's own. */
async function portProblems(config: ParsedConfig, isRunning: boolean): Promise<string[]> {
  const { httpHost, httpPort } = config.values
  const addresses = [
    ...config.listeners,
    ...(config.isAlone ? [] : config.controllerListeners),
    ...config.schemaRegistryListeners,
    // A node does without a default HTTP port that is taken.
    ...(config.entries.get('http.port')?.source === 'default' ? [] : [{ host: httpHost, port: httpPort ?? 0 }]),
  ].filter(({ port }) => port > 0)
  const problems: string[] = []
  // As in a start, all are open at once.
  const opened: { readonly port: number; readonly server: Server }[] = []
  for (const [index, { host, port }] of addresses.entries()) {
    const outcome = await listen(host, port)
    const address = host === '::' ? `Port ${port}` : addressText({ host, port })
    const overlaps = (other: (typeof addresses)[number]) => other.port === port && sharesAddress(other.host, host)
    if (typeof outcome !== 'string') opened.push({ port, server: outcome })
    else if (outcome !== 'EADDRINUSE') problems.push(`${address} cannot be opened: ${outcome}`)
    else if (opened.some((each) => each.port === port) || addresses.slice(0, index).some(overlaps))
      problems.push(
        `${address} is given to two listeners: expected other ports in listeners, http.port and schema.registry.listeners`,
      )
    else if (!isRunning) problems.push(`${address} is in use by another program`)
  }
  await Promise.all(opened.map(({ server }) => new Promise((done) => server.close(done))))
  return problems
}

/** Beside the running node no port can be tried, so the hosts are compared. */
function sharesAddress(...hosts: [string, string]): boolean {
  const [left, right] = hosts.map((host) => (host === 'localhost' ? '127.0.0.1' : host))
  return left === right || hosts.includes('::') || (hosts.some(isEveryAddress) && !hosts.join().includes(':'))
}

/** Resolves with the error's code if it fails. */
function listen(host: string, port: number): Promise<Server | string> {
  return new Promise((done) => {
    const server = createServer((socket) => socket.destroy())
    server.once('error', (error: NodeJS.ErrnoException) => done(error.code ?? error.message))
    // Without a host, Node listens on every address also where IPv6 is off.
    server.listen(host === '::' ? { port } : { host, port }, () => done(server))
  })
}

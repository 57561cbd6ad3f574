/** `rookery start --check`: finds what would keep a node from starting. It writes nothing, and takes no lock. */
import { constants, existsSync } from 'node:fs'
import { access } from 'node:fs/promises'
import { createServer } from 'node:net'
import { dirname, resolve } from 'node:path'
import { addressText, messageOf, RookeryError } from '../../base/index.ts'
import { ConfigError, type ParsedConfig } from '../../config/index.ts'
import { readMetaProperties } from '../../log/index.ts'
import { checkCertificates } from '../../node/index.ts'
import { createRealPlatform, directoryLockHolder, type Platform } from '../../platform/index.ts'
import { note, write } from '../output.ts'

/** The settings have been parsed already. Throws `ConfigError` with all other problems. */
export async function checkStart(config: ParsedConfig): Promise<void> {
  const platform = createRealPlatform()
  const holder = await directoryLockHolder(resolve(config.metadataLogDir)).catch(() => undefined)
  const problems = [
    ...(await checkCertificates(config, platform).then(() => [], problemsOf)),
    ...(await directoryProblems(config, platform)),
    ...(await portProblems(config, holder !== undefined)),
  ]
  for (const warning of config.warnings) note(`Warning: ${warning}`)
  if (config.unused.length > 0) note(`Warning: these Kafka settings have no effect: ${config.unused.join(', ')}`)
  if (problems.length > 0) throw new ConfigError(problems.map((message) => ({ key: undefined, message })))
  await write(`Node ${config.nodeId} can start${holder === undefined ? '' : ` once process ${holder} has stopped`}\n`)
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
  for (const { host, port } of addresses) {
    const code = await listenFault(host, port)
    const address = host === '::' ? `Port ${port}` : addressText({ host, port })
    if (code === undefined || (code === 'EADDRINUSE' && isRunning)) continue
    problems.push(
      code === 'EADDRINUSE' ? `${address} is in use by another program` : `${address} cannot be opened: ${code}`,
    )
  }
  return problems
}

function listenFault(host: string, port: number): Promise<string | undefined> {
  return new Promise((done) => {
    const server = createServer((socket) => socket.destroy())
    server.once('error', (error: NodeJS.ErrnoException) => done(error.code ?? error.message))
    // Without a host, Node listens on every address also where IPv6 is off.
    server.listen(host === '::' ? { port } : { host, port }, () => server.close(() => done(undefined)))
  })
}

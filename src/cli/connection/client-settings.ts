import type { ClusterOptions } from '../../client/engine/index.ts'
import { createRealPlatform, loadTlsIdentity, TlsError } from '../../foundation/platform/index.ts'
import { UsageError } from '../exit.ts'
import { type Properties, readProperties } from '../settings.ts'

export interface TargetOptions {
  readonly bootstrapServer?: string | undefined
  /** A file with Kafka's client settings. */
  readonly commandConfig?: string | undefined
  /** The settings, if the caller has read them already. The file may be a pipe. */
  readonly clientProperties?: Properties
  /** True if the user has typed `--command-config`, and `bootstrapServer` is from KAFKA_BOOTSTRAP_SERVERS. */
  readonly mixesFileAndVariable?: boolean
}

export type Target = Pick<ClusterOptions, 'platform' | 'bootstrapServers' | 'clientId' | 'security'>

/** Finds out where and how a command connects. Throws `ConfigError`, `UsageError`. */
export async function targetOf(options: TargetOptions): Promise<Target> {
  const { bootstrapServer, commandConfig, clientProperties, mixesFileAndVariable } = options
  const real = createRealPlatform()
  const properties = clientProperties ?? (await readProperties(commandConfig || undefined))
  const settings = properties.size === 0 ? undefined : await parse(properties, commandConfig)
  const inFile = settings?.bootstrapServers?.replace(/[\w-]+:\/\//g, '')
  // A user who types `--command-config staging.properties` may have forgotten a variable that names production, so the file wins.
  const given = mixesFileAndVariable ? (inFile ?? bootstrapServer) : (bootstrapServer ?? inFile)
  const isInImage = given === undefined && Boolean(process.env.ROOKERY_IMAGE_LOG_DIRS)
  const own = isInImage ? (await import('./container-target.ts')).containerTarget(real.network) : undefined
  const addresses = given ?? own?.bootstrapServers ?? 'localhost:9092'
  const platform = own === undefined ? real : { ...real, network: own.network }
  try {
    const surroundings = { files: platform.files, nowMs: platform.clock.now(), listens: false }
    const identity = settings?.tls && (await loadTlsIdentity(settings.tls, surroundings))
    const security = { tls: identity && (() => identity), login: settings?.login }
    return { platform, bootstrapServers: addresses, clientId: settings?.clientId, security }
  } catch (error) {
    throw error instanceof TlsError ? new UsageError(error.message) : error
  }
}

/** The parser is loaded late, because most commands run without client settings. */
async function parse(properties: Properties, fileName: string | undefined) {
  const { parseClientSettings } = await import('../../foundation/config/index.ts')
  const { readTextFile } = await import('../local-files/settings-files.ts')
  return parseClientSettings(properties, { fileName, env: process.env, readFile: readTextFile })
}

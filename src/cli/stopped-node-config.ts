import { existsSync, readdirSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { metadataLogFolder, type ParsedConfig, parseConfig, parseProperties, readSources } from '../config/index.ts'
import { UsageError } from './exit.ts'
import { configInputOf } from './settings-files.ts'
import { markerName } from './start/local-cluster/layout.ts'

/**
 * The settings for a command that works on a stopped node's directories. The nodes of `rookery start --nodes` have no
 * settings file, so the marker file beside their directories stands for one. Throws `ConfigError` and `UsageError`.
 */
export function stoppedNodeConfig(fileName: string | undefined, overrides: readonly string[] = []): ParsedConfig {
  const input = { ...configInputOf(fileName), overrides }
  const isMarker =
    fileName !== undefined &&
    basename(fileName) === markerName &&
    [...parseProperties(input.file!)].some(({ key }) => key === 'nodes')
  if (!isMarker) return parseConfig(input)
  const rest = { ...configInputOf(undefined), overrides }
  const directory = dirname(fileName)
  const id = readSources(rest, { problems: [], warnings: [] }).get('node.id')?.text.trim() ?? onlySurvivorIn(directory)
  const own = [
    `node.id=${id}`,
    `log.dirs=${join(directory, `node-${id}`)}`,
    'process.roles=broker,controller',
    // The ports of the last start are in the metadata, and a listener on every address makes a rescue take them from there.
    'listeners=PLAINTEXT://localhost:0,CONTROLLER://0.0.0.0:0',
    'controller.listener.names=CONTROLLER',
  ]
  return parseConfig({ ...rest, overrides: [...own, ...overrides] })
}

function onlySurvivorIn(directory: string): string {
  const ids = readdirSync(directory)
    .filter((name) => existsSync(join(directory, name, metadataLogFolder)))
    .flatMap((name) => /^node-(\d+)$/.exec(name)?.[1] ?? [])
  if (ids.length === 1) return ids[0]!
  const found = ids.length === 0 ? 'no node' : `the nodes ${ids.join(', ')}`
  throw new UsageError(`${directory} has the metadata of ${found}: choose a node with --override node.id=ID`)
}

import { existsSync, readdirSync } from 'node:fs'
import { basename, dirname, isAbsolute, join } from 'node:path'
import {
  type ConfigInput,
  metadataLogDirectory,
  type ParsedConfig,
  parseConfig,
  parseProperties,
  readSources,
} from '../../foundation/config/index.ts'
import { UsageError } from '../exit.ts'
import { markerName } from '../start/local-cluster/layout.ts'
import { configInputOf } from './settings-files.ts'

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
  if (!isMarker) {
    enterNodeDirectory(input)
    return parseConfig(input)
  }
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
    'allow.open.controller.listener=true',
  ]
  return parseConfig({ ...rest, overrides: [...own, ...overrides] })
}

/**
 * A node's relative paths start at its working directory. That is usually where its settings file is, so this process
 * goes there if the node's files are there and not here.
 */
export function enterNodeDirectory(input: ConfigInput): void {
  if (input.fileName === undefined) return
  const settings = readSources(input, { problems: [], warnings: [] })
  const relativePaths = (...keys: readonly string[]) =>
    keys
      .flatMap((key) => settings.get(key)?.text.split(',') ?? [])
      .flatMap((path) => (isAbsolute(path.trim()) ? [] : path.trim() || []))
  const hasLogDirs = settings.has('log.dirs') || settings.has('log.dir')
  const directories = [...relativePaths('log.dirs', 'log.dir', 'metadata.log.dir'), ...(hasLogDirs ? [] : ['data'])]
  const data = directories.flatMap((path) => [join(path, 'meta.properties'), join(path, metadataLogDirectory)])
  // The data counts most, because the directory from which a node was installed has its certificates too.
  for (const signs of [data, relativePaths('node.mark.file'), relativePaths('ssl.keystore.location')]) {
    const isIn = (directory: string) => signs.some((path) => existsSync(join(directory, path)))
    if (isIn('.')) return
    if (!isIn(dirname(input.fileName))) continue
    process.chdir(dirname(input.fileName))
    return
  }
}

function onlySurvivorIn(directory: string): string {
  const ids = readdirSync(directory)
    .filter((name) => existsSync(join(directory, name, metadataLogDirectory)))
    .flatMap((name) => /^node-(\d+)$/.exec(name)?.[1] ?? [])
  if (ids.length === 1) return ids[0]!
  const found = ids.length === 0 ? 'no node' : `the nodes ${ids.join(', ')}`
  throw new UsageError(`${directory} has the metadata of ${found}: choose a node with --override node.id=ID`)
}

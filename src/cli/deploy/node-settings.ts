/** Merges and compares a node's settings files. Only the release on the host judges the values, with `start --check`. */
import { posix } from 'node:path'
import { isEveryAddress } from '../../foundation/base/index.ts'
import { isSecretBrokerKey, namesSecret } from '../../foundation/config/index.ts'
import { sharedSettingsFile } from '../init/cluster-plan.ts'
import { splitNodeProperties } from '../init/machine-files.ts'
import { entriesOf } from '../init/properties-text.ts'
import { nodeHome } from '../init/unit.ts'

export type Settings = ReadonlyMap<string, string>

export const bootstrapKey = 'controller.quorum.bootstrap.servers'
export const markKey = 'node.mark.file'

/** The last line of a key wins. A file that cannot be parsed has no settings. */
export function settingsOf(text: string): Settings {
  return new Map(entriesOf(text).map(({ key, value }) => [key, value]))
}

/**
 * Puts the settings for all nodes behind the lines that `rookery init` wrote, and before those that the operator has added
 * for this node. A directory of 0.9 also gets the mark file.
 */
export function mergedSettings(
  ownText: string,
  sharedText: string,
  ownName = 'node.properties',
  sharedName = sharedSettingsFile,
): { readonly settings: string; readonly locations: readonly string[] } {
  const [own = '', shared = ''] = [ownText, sharedText].map((text) => `${text.replace(/\r\n?/g, '\n').trimEnd()}\n`)
  const linesOf = (text: string, name: string) =>
    text
      .split('\n')
      .slice(0, -1)
      .map((line, index) => ({ line, location: `${name} line ${index + 1}` }))
  const ownLines = linesOf(own, ownName)
  const { generatedEnd, added } = splitNodeProperties(own)
  const sharedSettings = settingsOf(shared)
  // An added line among the generated ones is repeated, so that it wins too.
  const repeated = added.filter(({ key, start }) => start < generatedEnd && sharedSettings.has(key))
  const parts = [
    ownLines.slice(0, generatedEnd),
    settingsOf(own).has(markKey) ? [] : [{ line: `${markKey}=has-run`, location: ownName }],
    // A malformed file is passed on too, so that the check names its problem.
    /^\s*[^#!\s]/m.test(shared) ? linesOf(shared, sharedName) : [],
    repeated.flatMap(({ start, end }) => ownLines.slice(start, end)),
    ownLines.slice(generatedEnd),
  ]
  const lines = parts.flatMap((part, index) =>
    part.length === 0
      ? []
      : [...withoutOverridden(part, parts.slice(index + 1).flat()), { line: '', location: ownName }],
  )
  return { settings: lines.map(({ line }) => line).join('\n'), locations: lines.map(({ location }) => location) }
}

interface MergedLine {
  readonly line: string
  readonly location: string
}

/** Turns the lines that a later part overrides into comments. The node would take such a repeat for a mistake. */
function withoutOverridden(part: readonly MergedLine[], later: readonly MergedLine[]): MergedLine[] {
  const textOf = (lines: readonly MergedLine[]) => lines.map(({ line }) => `${line}\n`).join('')
  const overriding = settingsOf(textOf(later))
  const overridden = entriesOf(textOf(part)).filter(({ key }) => overriding.has(key))
  return part.map((each, index) =>
    overridden.some(({ start, end }) => index >= start && index < end) ? { ...each, line: `# ${each.line}` } : each,
  )
}

export function changedKeys(before: Settings, after: Settings): string[] {
  return [...new Set([...before.keys(), ...after.keys()])].filter((key) => before.get(key) !== after.get(key))
}

/** Lines as in a diff. They show no secret. */
export function differenceLines(keys: readonly string[], before: Settings, after: Settings): string[] {
  const line = (sign: string, key: string, settings: Settings) =>
    settings.has(key) ? [`${sign} ${shownSetting(key, settings.get(key)!)}`] : []
  return keys.flatMap((key) => [...line('-', key, before), ...line('+', key, after)])
}

/** With a backslash too few, a part of a secret becomes an unknown key or its value. With one too many, it joins another value. */
function shownSetting(key: string, value: string): string {
  if (!isSecretBrokerKey(key) && !namesSecret(key) && !/(password|secret|user_\w+|\.config|\.key)\s*[=:]/.test(value))
    return `${key}=${value}`
  return shownKey(key) === key ? `${key}=(hidden)` : shownKey(key)
}

export function shownKey(key: string): string {
  return /^[\w-]+(\.[\w-]+)+$|^listeners$/.test(key) ? key : '(a line that is no setting)'
}

/** Absolute paths, the metadata directory first. */
export function directoriesOf(settings: Settings): string[] {
  const logDirs = listOf(settings.get('log.dirs') || settings.get('log.dir') || 'data')
  const paths = [settings.get('metadata.log.dir') || (logDirs[0] ?? 'data'), ...logDirs]
  return [...new Set(paths.map((path) => posix.resolve(nodeHome, path)))]
}

export function portsOf(settings: Settings): number[] {
  const listeners = ['listeners', 'schema.registry.listeners'].flatMap((key) => listOf(settings.get(key) ?? ''))
  const ports = [...listeners.map((each) => Number(/:(\d+)\/?$/.exec(each)?.[1])), healthAddressOf(settings).port]
  return ports.filter((port) => port > 0)
}

/** The address of the health checks, on the node's own machine. The port is NaN if the settings have none. */
export function healthAddressOf(settings: Settings): { readonly host: string; readonly port: number } {
  const host = settings.get('http.host') ?? ''
  return { host: host === '' || isEveryAddress(host) ? 'localhost' : host, port: Number(settings.get('http.port')) }
}

/** `host:port` of an advertised listener: the named one, or the first. */
export function advertisedAddressOf(settings: Settings, name = ''): string | undefined {
  const listener = listOf(settings.get('advertised.listeners') ?? '').find((each) => each.startsWith(name))
  return listener?.replace(/^.*:\/\//, '')
}

export function listOf(text: string): string[] {
  return text.split(',').flatMap((item) => item.trim() || [])
}

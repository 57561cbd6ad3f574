/** Merges and compares a node's settings files. Only the release on the host judges the values, with `start --check`. */
import { posix } from 'node:path'
import { isEveryAddress } from '../../base/index.ts'
import { namesSecret, parseProperties } from '../../config/index.ts'
import { splitNodeProperties } from '../init/machine-files.ts'
import { nodeHome } from '../init/unit.ts'

export type Settings = ReadonlyMap<string, string>

export const bootstrapKey = 'controller.quorum.bootstrap.servers'
export const markKey = 'node.mark.file'

/** The last line of a key wins. A file that cannot be parsed has no settings. */
export function settingsOf(text: string): Settings {
  try {
    return new Map(parseProperties(text).map(({ key, text }) => [key, text.trim()]))
  } catch {
    return new Map()
  }
}

/**
 * Puts the settings for all nodes behind the lines that `rookery init` wrote, and before those that the operator has added
 * for this node. A folder of 0.9 also gets the mark file.
 */
export function mergedSettings(ownText: string, sharedText: string): string {
  const [own = '', shared = ''] = [ownText, sharedText].map((text) => `${text.replace(/\r\n?/g, '\n').trimEnd()}\n`)
  const { generated, added } = splitNodeProperties(own)
  const parts = [
    generated,
    settingsOf(own).has(markKey) ? '' : `${markKey}=has-run\n`,
    // A malformed file is passed on too, so that the check names its fault.
    /^\s*[^#!\s]/m.test(shared) ? shared : '',
    added,
  ]
  return parts.filter((part) => part !== '').join('\n')
}

export function changedKeys(before: Settings, after: Settings): string[] {
  return [...new Set([...before.keys(), ...after.keys()])].filter((key) => before.get(key) !== after.get(key))
}

/** Lines as in a diff. They show no secret. */
export function differenceLines(keys: readonly string[], before: Settings, after: Settings): string[] {
  const line = (sign: string, key: string, settings: Settings) =>
    settings.has(key) ? [`${sign} ${key}=${namesSecret(key) ? '(hidden)' : settings.get(key)}`] : []
  return keys.flatMap((key) => [...line('-', key, before), ...line('+', key, after)])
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

function listOf(text: string): string[] {
  return text.split(',').flatMap((item) => item.trim() || [])
}

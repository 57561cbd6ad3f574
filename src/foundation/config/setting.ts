import type { TextPart } from '../platform/index.ts'
import type { ConfigProblem } from './config-error.ts'

/** Sources of a value, from the weakest to the strongest. */
export type SettingSource = 'default' | 'file' | 'environment' | 'override'

/** The text that one source gives for one key. */
export interface Setting {
  readonly key: string
  readonly text: string
  readonly source: SettingSource
  /** For messages: `server.properties line 12`, `ROOKERY_LOG_DIRS`. */
  readonly location: string
  /** Set if the text came from files, so that renewed certificates and their passwords can be read again. */
  readonly parts?: readonly TextPart[]
}

export type Environment = Readonly<Record<string, string | undefined>>

/** Collected while the settings are read. A problem prevents the start; a warning does not. */
export interface Findings {
  readonly problems: ConfigProblem[]
  readonly warnings: string[]
}

/** The trimmed elements of a comma-separated setting; empty if it is not set. */
export function elementsOf(setting: Setting | undefined): string[] {
  return (setting?.text ?? '')
    .split(',')
    .map((element) => element.trim())
    .filter((element) => element !== '')
}

/** The security protocol of each listener, by name, before the settings are validated. Both are in capitals. */
export function protocolsOf(settings: ReadonlyMap<string, Setting>): ReadonlyMap<string, string> {
  const partsOf = (key: string) =>
    elementsOf(settings.get(key)).map((each) =>
      each
        .toUpperCase()
        .split(':')
        .map((part) => part.trim()),
    )
  const mapped = new Map(partsOf('listener.security.protocol.map').map(([name, protocol]) => [name, protocol]))
  return new Map(partsOf('listeners').map(([name = '']) => [name, mapped.get(name) ?? name]))
}

import { messageOf, splitSetting } from '../base/index.ts'
import { applyBitnamiSecurity } from './compat/bitnami-security.ts'
import { hasLaxDefault } from './compat/guarding-keys.ts'
import { applyImageDefaults, imageVariable } from './compat/image-defaults.ts'
import { isKnownKey, withoutListener } from './compat/undeclared-keys.ts'
import { type ConfigProblem, shortened } from './config-error.ts'
import { readEnvironment } from './environment.ts'
import { brokerKeyByName } from './keys/broker-keys.ts'
import { type Property, parseProperties } from './properties.ts'
import type { Environment, Findings, Setting } from './setting.ts'

/** A value as a program writes it; lists are joined with commas. */
export type SettingValue = string | number | bigint | boolean | readonly string[]

export interface ConfigInput {
  /** The text of a `server.properties` file, in the syntax of java.util.Properties. */
  readonly file?: string | undefined
  /** The file's name in messages; defaults to 'server.properties'. */
  readonly fileName?: string | undefined
  /** `ROOKERY_LOG_DIRS`, `KAFKA_CFG_LOG_DIRS` and `KAFKA_LOG_DIRS` set `log.dirs`. */
  readonly env?: Environment | undefined
  /** This machine's name. A node of a cluster advertises it for an advertised listener without a host. */
  readonly hostName?: string | undefined
  /** Reads a file for a config provider; throws if it cannot. `comments` is for `decodeTextFile`. */
  readonly readFile?: ((path: string, comments?: RegExp) => string) | undefined
  /** `key=value` texts of a command line (a later one wins), or values by key of a program. */
  readonly overrides?: readonly string[] | Readonly<Record<string, SettingValue>> | undefined
  /** Weaker than everything else that is set, but stronger than the built-in defaults. */
  readonly defaults?: Readonly<Record<string, SettingValue>> | undefined
  /** OAUTHBEARER without an address of keys accepts unsigned tokens. Anyone can make those, so no setting turns this on. */
  readonly allowsUnsignedTokens?: boolean | undefined
}

/** The setting of the strongest source for each key. */
export function readSources(input: ConfigInput, { problems, warnings }: Findings): Map<string, Setting> {
  const settings = new Map<string, Setting>()
  const add = (setting: Setting) => settings.set(setting.key, setting)
  for (const [key, value] of Object.entries(input.defaults ?? {})) {
    add({ key, text: String(value), source: 'default', location: 'the defaults' })
  }
  const { file = '', fileName = 'server.properties' } = input
  const properties = readFile(file, fileName, problems)
  for (const { line, ...property } of properties) {
    add({ ...property, source: 'file', location: `${fileName} line ${line}` })
  }
  for (const setting of readEnvironment(input.env ?? {}, { problems, warnings })) add(setting)
  readOverrides(input.overrides ?? [], add, problems)
  for (const [key, lines] of Map.groupBy(properties, ({ key }) => key)) {
    if (settings.get(key)?.source === 'file') reviewRepeats(lines, fileName, { problems, warnings })
  }
  const imageLogDirs = input.env?.[imageVariable]
  if (imageLogDirs) applyImageDefaults(settings, imageLogDirs, { problems, warnings })
  applyBitnamiSecurity(settings, input, problems)
  return settings
}

function readFile(text: string, fileName: string, problems: ConfigProblem[]): readonly Property[] {
  try {
    return parseProperties(text)
  } catch (error) {
    problems.push({ key: undefined, message: `${fileName} is not a valid properties file: ${messageOf(error)}` })
    return []
  }
}

/**
 * The last line of a key wins, and scripts rely on that when they append to Kafka's sample file. But whoever puts a year's
 * retention at the top of that file has overlooked its own line, which would bring back the 7 days.
 */
function reviewRepeats(lines: readonly Property[], fileName: string, { problems, warnings }: Findings): void {
  const { key, text, line } = lines.at(-1)!
  const lost = lines.findLast((each) => each.text.trim() !== text.trim())
  if (lost === undefined || (!isKnownKey(key) && !brokerKeyByName.has(key))) return
  const declared = brokerKeyByName.get(withoutListener(key))
  const isDefault = [declared?.defaultText, declared?.kafkaDefaultText].includes(text.trim().toLowerCase())
  const subject = `${key} is set in ${fileName} line ${lost.line} and again in ${fileName} line ${line}`
  if (hasLaxDefault(key) && isDefault) {
    problems.push({ key, message: `${subject}, which would bring back the default. Remove one of the lines` })
  } else warnings.push(`${subject}; the later line counts`)
}

function readOverrides(
  overrides: NonNullable<ConfigInput['overrides']>,
  add: (setting: Setting) => void,
  problems: ConfigProblem[],
): void {
  if (!isTexts(overrides)) {
    for (const [key, value] of Object.entries(overrides)) {
      add({ key, text: String(value), source: 'override', location: 'the overrides' })
    }
    return
  }
  for (const override of overrides) {
    const setting = splitSetting(override)
    if ('malformed' in setting) {
      problems.push({ key: undefined, message: `--override ${shortened(setting.malformed)}: expected key=value` })
    } else {
      add({ key: setting.key, text: setting.value, source: 'override', location: '--override' })
    }
  }
}

function isTexts(overrides: NonNullable<ConfigInput['overrides']>): overrides is readonly string[] {
  return Array.isArray(overrides)
}

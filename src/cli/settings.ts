import { splitSetting } from '../foundation/base/index.ts'
import { UsageError } from './exit.ts'

/** Values by key, of texts such as `retention.ms=1000`. Throws `UsageError`, which names `option`, for any other text. */
export function parseSettings(option: string, texts: readonly string[] = []): ReadonlyMap<string, string> {
  return new Map(
    texts.map((text) => {
      const setting = splitSetting(text)
      if ('malformed' in setting) throw new UsageError(`${option} ${setting.malformed}: expected key=value`)
      return [setting.key, setting.value]
    }),
  )
}

export type Properties = ReadonlyMap<string, string>

/** The first line of a generated file for librdkafka, whose format differs from Java's in this. */
export const literalValuesComment = '# For librdkafka: a backslash in a value is an ordinary character.'

/** The properties of a file, overridden by `key=value` texts. Throws `ConfigError`, `UsageError`. */
export async function readProperties(path: string | undefined, texts?: readonly string[]): Promise<Properties> {
  const given = parseSettings('Property', texts)
  if (path === undefined) return given
  const { parseProperties } = await import('../foundation/config/index.ts')
  const { readSettingsFile } = await import('./local-files/settings-files.ts')
  const saved = readSettingsFile(path)
  const content = saved.startsWith(literalValuesComment) ? saved.replaceAll('\\', '\\\\') : saved
  try {
    return new Map([...parseProperties(content).map(({ key, text }) => [key, text] as const), ...given])
  } catch {
    // The parser's message would quote the line, which may hold a password.
    throw new UsageError(`${path} has a \\u without four hexadecimal digits: write a backslash as \\\\`)
  }
}

/** Finds and changes settings in the text of a properties file, however it is typed. */
import { escapeValue } from 'properties-file/escape'
import { parseProperties } from '../../foundation/config/index.ts'

export interface Entry {
  readonly key: string
  readonly value: string
  /** Indexes of lines. The end is exclusive. */
  readonly start: number
  readonly end: number
}

/** Each line keeps its line break. */
export function linesOf(text: string): string[] {
  return text.split(/(?<=\n|\r(?!\n))/)
}

/** A file that cannot be parsed has none. */
export function entriesOf(text: string): Entry[] {
  const lines = linesOf(text)
  try {
    return parseProperties(text).map(({ key, text, line }) => {
      let end = line
      while (end < lines.length && /(?<!\\)(\\\\)*\\[\r\n]+$/.test(lines[end - 1]!)) end++
      return { key, value: text.trim(), start: line - 1, end }
    })
  } catch {
    return []
  }
}

/** The last line of a key wins. */
export function settingIn(text: string, key: string): string | undefined {
  return entriesOf(text).findLast((entry) => entry.key === key)?.value
}

/** Replaces the key's last line, or adds one at the end. All other lines stay as they are. */
export function withSetting(text: string, key: string, value: string): string {
  const entry = entriesOf(text).findLast((each) => each.key === key)
  if (entry?.value === value) return text
  const lineBreak = /\r\n?|\n/.exec(text)?.[0] ?? '\n'
  const line = `${key}=${escapeValue(value).replace(/\\([=:#!])/g, '$1')}${lineBreak}`
  if (entry === undefined) return text.trimEnd() + lineBreak + lineBreak + line
  return linesOf(text)
    .toSpliced(entry.start, entry.end - entry.start, line)
    .join('')
}

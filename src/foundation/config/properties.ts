import { createRequire } from 'node:module'
import type * as Parser from 'properties-file/parser'

export interface Property {
  readonly key: string
  readonly text: string
  readonly line: number
}

/** Parses the syntax of java.util.Properties. Throws only for a `\u` without four hexadecimal digits. */
export function parseProperties(text: string): Property[] {
  if (text === '') return []
  // Loaded late, because most starts read no file.
  const { Properties, PropertiesNodeType } = createRequire(import.meta.url)('properties-file/parser') as typeof Parser
  return new Properties(text).nodes.flatMap((node) =>
    node.type === PropertiesNodeType.PROPERTY
      ? [{ key: node.key, text: node.value, line: node.startingLineNumber }]
      : [],
  )
}

/** Applies the escapes and line continuations of a properties file. Other line breaks stay, and so does a malformed `\u`. */
export function unescapeValue(text: string): string {
  return text.replace(/\\(?:\r?\n[ \t]*|(u[\da-fA-F]{4}|[^u]))/g, (sequence, escaped?: string) =>
    escaped === undefined ? '' : parseProperties(`key=${sequence}`)[0]!.text,
  )
}

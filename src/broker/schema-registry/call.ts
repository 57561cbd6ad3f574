import { isObject, messageOf } from '../../foundation/base/index.ts'
import type { StoredFields } from '../../foundation/schemas/topic/index.ts'
import type { Access } from './access.ts'
import { quoted, RegistryError } from './errors.ts'
import type { SchemaWork } from './schema-work.ts'
import type { SchemaStore } from './store.ts'

/** One request, as its handler gets it. */
export interface Call {
  /** The variable parts of the path, decoded. */
  readonly params: Readonly<Partial<Record<'subject' | 'version' | 'id' | 'guid', string>>>
  readonly query: Query
  readonly body: StoredFields
  readonly access: Access
  readonly store: Omit<SchemaStore, 'change'>
  /** Changes the store, and logs who did. */
  readonly change: SchemaStore['change']
  /** Throws `RegistryError` if the memory budget refuses this client `bytes` of new schemas or settings. */
  readonly admit: (bytes: number) => void
  readonly work: SchemaWork
  readonly clusterId: string
}

/** The result is sent as JSON, unless it is a `TextBody`. Throws `RegistryError`. */
export type Handler = (call: Call) => unknown

/** A response body that is sent as it is. An iterable is sent as fast as the client reads. */
export class TextBody {
  readonly text: string | Iterable<string>

  constructor(text: string | Iterable<string>) {
    this.text = text
  }
}

export class Query {
  readonly #params: URLSearchParams

  constructor(search: string) {
    this.#params = new URLSearchParams(search)
  }

  text(name: string): string | undefined {
    return this.#params.get(name) || undefined
  }

  all(name: string): string[] {
    return this.#params.getAll(name)
  }

  /** Any case is accepted, because Python's client sends `False`. */
  flag(name: string): boolean {
    const text = this.text(name) ?? 'false'
    if (/^(?:true|false)$/i.test(text)) return text.toLowerCase() === 'true'
    throw new RegistryError('bad-request', `${name} must be true or false, got ${quoted(text)}`)
  }

  /** The part of a list that `offset` and `limit` ask for. A limit of 0 or less is no limit. */
  page<T>(list: readonly T[]): readonly T[] {
    const offset = Math.max(0, this.#integer('offset') ?? 0)
    const limit = this.#integer('limit') ?? -1
    return list.slice(offset, limit <= 0 ? undefined : offset + limit)
  }

  #integer(name: string): number | undefined {
    const text = this.text(name)
    if (text === undefined) return undefined
    if (/^-?\d{1,10}$/.test(text)) return Number(text)
    throw new RegistryError('bad-request', `${name} must be a whole number, got ${quoted(text)}`)
  }
}

export function parseBody(bytes: Buffer): StoredFields {
  let body: unknown
  try {
    body = JSON.parse(new TextDecoder().decode(bytes)) // drops a byte order mark
  } catch (error) {
    throw new RegistryError('bad-request', `The body is not JSON: ${messageOf(error)}`)
  }
  if (isObject(body)) return body
  throw new RegistryError('bad-request', `The body must be a JSON object, got ${quoted(body)}`)
}

/** Removes the name of the default context. Throws for another context. */
export function subjectNamed(text: string): string {
  const subject = text.startsWith(':.:') ? text.slice(3) : text
  if (subject !== '' && !subject.startsWith(':.')) return subject
  throw new RegistryError('invalid-subject', `Subject ${quoted(text)} names a context, and Rookery has no contexts`)
}

/** The subject of the path, after checking the client's permission on it. */
export function subjectOf({ params, access }: Call, operation: Parameters<Access['require']>[0]): string {
  const subject = subjectNamed(params.subject!)
  access.require(operation, subject)
  return subject
}

/** Ids and versions have 32 bits. */
export const maxNumber: number = 2 ** 31 - 1

export function versionOf({ params: { version = '' } }: Call): number | 'latest' {
  if (version === '-1' || version.toLowerCase() === 'latest') return 'latest'
  if (/^\d{1,10}$/.test(version) && Number(version) >= 1 && Number(version) <= maxNumber) return Number(version)
  throw new RegistryError('invalid-version', `The version must be 1 to ${maxNumber} or latest, got ${quoted(version)}`)
}

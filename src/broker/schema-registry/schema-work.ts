import { hash } from 'node:crypto'
import { LRUCache } from 'lru-cache'
import type { HeapAccount } from '../../foundation/platform/index.ts'
import type { ParsedSchema, SchemaEngine, SchemaSource, SchemaTaskResult } from '../../foundation/schemas/index.ts'
import type { SchemaState, SchemaVersion } from '../../foundation/schemas/topic/index.ts'
import { RegistryError } from './errors.ts'

/** Characters of all cached results. */
const maxCachedLength = 16 * 1024 * 1024
const entryOverheadLength = 200

type Identities = WeakMap<SchemaVersion, { readonly full: string; readonly bare: string } | null>
type Result = SchemaTaskResult<unknown>

/**
 * The engine with a cache. Many clients send the same schema when they start, and a write that lost a race must be
 * decided again at once.
 */
export class SchemaWork {
  readonly #engine: SchemaEngine
  readonly #account: HeapAccount
  readonly #onLostOptions: (entry: SchemaVersion) => void
  readonly #results = new LRUCache<string, Result>({
    maxSize: maxCachedLength,
    sizeCalculation: (result) => JSON.stringify(result).length + entryOverheadLength,
  })
  readonly #running = new Map<string, Promise<Result>>()
  /** Without and with normalization. Null if the stored text does not parse. */
  readonly #identities: readonly Identities[] = [new WeakMap(), new WeakMap()]

  /** `account` counts the cache. `onLostOptions` gets a version that has matched although it lacks custom options. */
  constructor(engine: SchemaEngine, account: HeapAccount, onLostOptions: (entry: SchemaVersion) => void) {
    this.#onLostOptions = onLostOptions
    this.#account = account
    this.#engine = engine
  }

  /** Throws `RegistryError`. A schema that only fails the checks of a new one is returned, with that error as `refusal`. */
  async parse(source: SchemaSource, normalize: boolean): Promise<ParsedSchema & { readonly refusal?: RegistryError }> {
    const strict = await this.#parse(source, normalize, false)
    if (strict.ok) return strict.value
    const refusal = new RegistryError('invalid-schema', `Invalid schema: ${strict.message}`)
    const lenient = await this.#parse(source, normalize, true)
    if (!lenient.ok) throw refusal
    return { ...lenient.value, refusal }
  }

  /** Throws `RegistryError` if `source` has a flaw that `previous` lacks. */
  async requireNoNewFlaw(source: SchemaSource, previous: SchemaSource): Promise<void> {
    const run = () => this.#engine.parse({ source, normalize: false, previous })
    valueOrThrow(await this.#cached(['flaws', source, previous], run), 'Invalid schema')
  }

  /** Throws `RegistryError`. */
  async serialize(source: SchemaSource): Promise<string> {
    const result = await this.#cached(['serialize', source], () => this.#engine.serialize({ source }))
    return valueOrThrow(result, 'The schema has no descriptor')
  }

  /** Throws `RegistryError` with `problem` at the start of its message. */
  async incompatibilities(reader: SchemaSource, writer: SchemaSource, problem: string): Promise<readonly string[]> {
    const run = () => this.#engine.incompatibilities({ reader, writer })
    return valueOrThrow(await this.#cached(['incompatibilities', reader, writer], run), problem)
  }

  /**
   * The last of `entries` with the identity of `parsed`. A stored text is parsed once, and only if no text is equal.
   *
   * Releases up to 0.7.0 dropped the custom options of a Protobuf descriptor, so a descriptor also matches its file without
   * them. With `mayAddOptions` that ends once a version of the file is known to have kept its options: others are then new.
   */
  async findSame(
    state: SchemaState,
    entries: readonly SchemaVersion[],
    parsed: ParsedSchema,
    normalize: boolean,
    mayAddOptions: boolean,
  ): Promise<SchemaVersion | undefined> {
    const equal = entries.findLast(({ text }) => text === parsed.storedText)
    if (equal !== undefined) return equal
    const identities = this.#identities[Number(normalize)]!
    for (const entry of entries.toReversed()) {
      if (!identities.has(entry)) {
        const result = await this.#parse(state.sourceOf(entry), normalize, true)
        const stored = result.ok ? result.value : null
        identities.set(entry, stored && { full: stored.identity, bare: stored.bareIdentity ?? stored.identity })
      }
      if (identities.get(entry)?.full === parsed.identity) return entry
    }
    if (!parsed.isFromDescriptor) return undefined
    const sameFile = entries.filter((entry) => identities.get(entry)?.bare === parsed.bareIdentity)
    if (mayAddOptions && sameFile.some(({ otherFields }) => otherFields?.keepsOptions)) return undefined
    const bare = sameFile.findLast((entry) => identities.get(entry)?.full === parsed.bareIdentity)
    if (bare !== undefined) this.#onLostOptions(bare)
    return bare
  }

  #parse(source: SchemaSource, normalize: boolean, lenient: boolean): Promise<SchemaTaskResult<ParsedSchema>> {
    return this.#cached(['parse', source, normalize, lenient], () => this.#engine.parse({ source, normalize, lenient }))
  }

  async #cached<T>(input: unknown, run: () => Promise<SchemaTaskResult<T>>): Promise<SchemaTaskResult<T>> {
    const key = digestOf(JSON.stringify(input))
    const known = this.#results.get(key) ?? this.#running.get(key)
    if (known !== undefined) return (await known) as SchemaTaskResult<T>
    const running = run()
    this.#running.set(key, running)
    const result = await running.finally(() => this.#running.delete(key))
    this.#results.set(key, result)
    this.#account.set(this.#results.calculatedSize)
    return result
  }
}

function digestOf(text: string): string {
  return hash('sha256', text, 'base64')
}

function valueOrThrow<T>(result: SchemaTaskResult<T>, problem: string): T {
  if (result.ok) return result.value
  throw new RegistryError('invalid-schema', `${problem}: ${result.message}`)
}

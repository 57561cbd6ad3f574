import { type ApiMessage, ErrorCode, errorName } from '../../foundation/protocol/index.ts'
import type { Counter, Metrics } from '../../foundation/telemetry/index.ts'
import type { Fields } from './access/access.ts'

/** The fields with error codes in a response, or in one element of its lists. */
interface ErrorFields {
  readonly codes: readonly string[]
  readonly lists: readonly { readonly name: string; readonly errorFields: ErrorFields }[]
}

/** The error codes inside an encoded element of a response. */
export type ErrorCounts = readonly { readonly code: number; readonly count: number }[]

/** By fields and version. */
const knownErrorFields = new WeakMap<ApiMessage['fields'], ErrorFields[]>()

/** Counts the requests and error codes of one API, under Kafka's names. */
export class ApiMetrics {
  readonly #metrics: Metrics
  readonly #name: string
  readonly #response: ApiMessage
  /** By version. */
  readonly #requests: Counter[] = []
  readonly #errors = new Map<number, Counter>()

  constructor(metrics: Metrics, name: string, response: ApiMessage) {
    this.#metrics = metrics
    this.#name = name
    this.#response = response
  }

  countRequest(version: number): void {
    this.#requests[version] ??= this.#metrics.counter(`RequestsPerSec,request=${this.#name},version=${version}`)
    this.#requests[version].value++
  }

  /** As in Kafka, every code in the response counts, NONE included. */
  countErrors(version: number, body: Fields): void {
    // A series must exist before its first increment, or an alert on its rate misses that one.
    if (this.#errors.size === 0) this.#counterOf(ErrorCode.UNKNOWN_SERVER_ERROR)
    visitErrors(errorFieldsIn(this.#response.fields, version), body, this.#count)
  }

  readonly #count = (code: number, count: number): void => {
    this.#counterOf(code).value += count
  }

  #counterOf(code: number): Counter {
    let counter = this.#errors.get(code)
    if (counter === undefined) {
      counter = this.#metrics.counter(`ErrorsPerSec,request=${this.#name},error=${errorName(code)}`)
      this.#errors.set(code, counter)
    }
    return counter
  }
}

export function errorCountsOf(fields: ApiMessage['fields'], version: number, element: Fields): ErrorCounts {
  const counts = new Map<number, number>()
  visitErrors(errorFieldsIn(fields, version), element, (code, count) =>
    counts.set(code, (counts.get(code) ?? 0) + count),
  )
  return [...counts].map(([code, count]) => ({ code, count }))
}

function visitErrors({ codes, lists }: ErrorFields, body: Fields, visit: (code: number, count: number) => void): void {
  if (body.errorCounts !== undefined) {
    for (const { code, count } of body.errorCounts as ErrorCounts) visit(code, count)
    return
  }
  // This runs for each element of each response, and iterators would be most of its cost.
  for (let i = 0; i < codes.length; i++) visit((body[codes[i]!] as number | undefined) ?? ErrorCode.NONE, 1)
  for (let i = 0; i < lists.length; i++) {
    const { name, errorFields } = lists[i]!
    const elements = body[name]
    if (!Array.isArray(elements)) continue
    for (let at = 0; at < elements.length; at++) visitErrors(errorFields, elements[at], visit)
  }
}

function errorFieldsIn(fields: ApiMessage['fields'], version: number): ErrorFields {
  const byVersion = knownErrorFields.getOrInsertComputed(fields, () => [])
  byVersion[version] ??= findErrorFields(fields, version)
  return byVersion[version]
}

function findErrorFields(fields: ApiMessage['fields'], version: number): ErrorFields {
  const present = Object.entries(fields).filter(
    ([, { versions }]) => versions.min <= version && version <= versions.max,
  )
  return {
    codes: present.map(([name]) => name).filter((name) => /errorCode$/i.test(name)),
    lists: present
      .map(([name, field]) => ({ name, errorFields: findErrorFields(field.fields, version) }))
      .filter(({ errorFields }) => errorFields.codes.length + errorFields.lists.length > 0),
  }
}

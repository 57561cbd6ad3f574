import { UsageError } from '../../../foundation/base/index.ts'
import type { DecodedRecord } from './decoding.ts'
import { FieldSyntaxError, parseColumns, parseFilter } from './field-query.ts'
import type { Input } from './input.ts'
import { everyItem, type FieldPath, hasFields, valuesAt } from './json-fields.ts'

/** Each condition and each column takes one pass over a value, on the broker's event loop. */
const maxValueLength = 1024 * 1024
const maxCellLength = 200

/** The fields of values that one search filters on (`where`) and shows (`columns`). */
export class RecordFields {
  /** The filter met a value that is too large, or that names a schema and cannot be decoded. */
  hasSkipped = false
  readonly #filter: ((json: string) => boolean) | undefined
  readonly #columns: readonly FieldPath[]

  constructor(input: Input) {
    const where = input.text('where', '').trim()
    try {
      this.#filter = where === '' ? undefined : parseFilter(where)
      this.#columns = parseColumns(input.text('columns', ''))
    } catch (cause) {
      throw cause instanceof FieldSyntaxError ? new UsageError(cause.message, { cause }) : cause
    }
  }

  matches(record: DecodedRecord): boolean {
    if (this.#filter === undefined) return true
    const json = jsonOf(record)
    if (json === undefined) this.hasSkipped = true
    return json !== undefined && hasFields(json) && this.#filter(json)
  }

  /** JSON text for each column, or null if the value lacks the field. Undefined without columns or without fields. */
  cellsOf(record: DecodedRecord): (string | null)[] | undefined {
    const json = this.#columns.length === 0 ? undefined : jsonOf(record)
    if (json === undefined || !hasFields(json)) return undefined
    return this.#columns.map((path) => {
      const values = valuesAt(json, path).slice(0, maxCellLength)
      if (values.length === 0) return null
      const cell = path.includes(everyItem) ? `[${values.join()}]` : values.at(-1)!
      // A slice would keep the whole text in memory.
      return structuredClone(cell.length > maxCellLength ? `${cell.slice(0, maxCellLength)}…` : cell)
    })
  }
}

function jsonOf({ value, decoded }: DecodedRecord): string | undefined {
  if (decoded?.value?.problem !== undefined) return undefined
  const json = decoded?.value?.json ?? value ?? ''
  return json.length > maxValueLength ? undefined : json.toString()
}

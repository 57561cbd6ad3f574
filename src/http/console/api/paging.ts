import type { Input } from './input.ts'

export interface Page<Row> {
  readonly rows: readonly Row[]
  /** From 0. */
  readonly page: number
  readonly pageSize: number
  /** Rows on all pages. */
  readonly total: number
}

/** The requested page, or the last one if the list has become shorter. */
export function pageOf<Row>(all: readonly Row[], input: Input, pageSize = 50): Page<Row> {
  const lastPage = Math.max(0, Math.ceil(all.length / pageSize) - 1)
  const page = input.has('page') ? Math.min(input.number('page'), lastPage) : 0
  return { rows: all.slice(page * pageSize, (page + 1) * pageSize), page, pageSize, total: all.length }
}

export function nameFilter(input: Input): (name: string) => boolean {
  const part = input.text('filter', '').trim().toLowerCase()
  return (name) => name.toLowerCase().includes(part)
}

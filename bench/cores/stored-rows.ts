import { readStoredList, writeResults } from '../results.ts'
import type { Cell, Runs } from '../throughput/cells.ts'

/** One load, as it is stored. The runs of its brokers were taken in turn. */
export interface CoresRow extends Omit<Cell, 'column' | 'brokers'> {
  readonly loadProcesses: number
  /** Rookery with one thread comes first. */
  readonly brokers: readonly BrokerRuns[]
}

export interface BrokerRuns extends Runs {
  /** Rookery's `data.threads`; left out for Kafka. */
  readonly threads?: number | undefined
  /** Resident memory before the first load. */
  readonly idleMegabytes: number
}

/** No rows if the file doesn't exist. */
export function readCoresRows(path: string): CoresRow[] {
  return readStoredList(path, 'coresRows')
}

/** Adds a row to the file, in place of a stored one of the same load. */
export function storeCoresRow(path: string, row: CoresRow): void {
  const byName = new Map([...readCoresRows(path), row].map((each) => [each.row, each]))
  writeResults(path, { coresRows: [...byName.values()] })
}

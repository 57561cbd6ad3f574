import { diskUses } from './disk-types.ts'

const fields = [
  'begunPieces',
  'endedPieces',
  /** Bytes of all pieces of background work. */
  'pieceBytes',
  /** The same by kind. */
  ...diskUses,
  /** Time for which background work waited because of the commits. */
  'heldMs',
  /** Time for which the disk limited the producers. */
  'limitMs',
  'begunCommits',
  'endedCommits',
  'commitMs',
  'commitBytes',
  /** Commits that had no piece ahead of them. */
  'aloneCommits',
  'aloneMs',
  /** No total: see `DiskMeter`. It is 0 on a thread without commits. */
  'fastestCommitMs',
] as const

/** Totals since the start of the process. */
export type DiskTotals = Record<(typeof fields)[number], number>

const columns = Object.fromEntries(fields.map((field, column) => [field, column])) as Readonly<DiskTotals>

/** Memory for the tallies of all log directories, which the threads of a broker share. */
export function createDiskTable(directoryCount: number, threadCount: number): Float64Array {
  return new Float64Array(new SharedArrayBuffer(8 * fields.length * directoryCount * threadCount))
}

/**
 * Counts the work of one disk over all threads, so that a thread with a backlog's reader sees the commits of the others.
 * Each thread writes only its own row. A sum may lack a change that is under way, which the next sum has.
 */
export class DiskTally {
  readonly #rows: Float64Array
  readonly #ownRowAt: number

  /** `table` is from `createDiskTable`. Without it, this thread is the only one. */
  constructor(shared?: { table: Float64Array; directory: number; thread: number; threadCount: number }) {
    const length = fields.length * (shared?.threadCount ?? 1)
    this.#rows =
      shared?.table.subarray(shared.directory * length, (shared.directory + 1) * length) ?? new Float64Array(length)
    this.#ownRowAt = fields.length * (shared?.thread ?? 0)
  }

  add(field: keyof DiskTotals, amount = 1): void {
    this.#rows[this.#ownRowAt + columns[field]]! += amount
  }

  /** The latency of the disk without a queue; 0 before the first commit that ran alone. */
  get fastestCommitMs(): number {
    let fastestMs = 0
    for (let at = columns.fastestCommitMs; at < this.#rows.length; at += fields.length) {
      const ms = this.#rows[at]!
      if (ms > 0 && (fastestMs === 0 || ms < fastestMs)) fastestMs = ms
    }
    return fastestMs
  }

  set fastestCommitMs(ms: number) {
    this.#rows[this.#ownRowAt + columns.fastestCommitMs] = ms
  }

  total(field: keyof DiskTotals): number {
    let total = 0
    for (let at = columns[field]; at < this.#rows.length; at += fields.length) total += this.#rows[at]!
    return total
  }

  /** Returns a function that tells how much each total has grown since its last call. */
  follow(): () => DiskTotals {
    const last = Object.fromEntries(fields.map((field) => [field, this.total(field)])) as DiskTotals
    return () => {
      const grown = { ...last }
      for (const field of fields) {
        grown[field] = this.total(field) - last[field]
        last[field] += grown[field]
      }
      return grown
    }
  }
}

import { chosenRows } from '../flags.ts'
import type { ProduceLoad } from '../load/load.ts'
import { syncModes } from '../rig/side-by-side.ts'
import { type ColumnName, columnNames, columns } from './columns.ts'
import {
  committing,
  fetching,
  producing,
  producingBeside,
  producingWithCatchUp,
  producingWithGroup,
  type Workload,
} from './workloads.ts'

export interface Case {
  readonly name: string
  readonly workload: Workload
  /** Runs without `--full`, and is published. */
  readonly isMain: boolean
  /** Runs in `npm run compare:throughput`, and is published. */
  readonly isCompared?: boolean
  /** It writes nothing, so syncs make no difference. */
  readonly isRead?: boolean
  readonly nodeCount: 1 | 3
  readonly runSeconds: number
  /** The figure that is compared. */
  readonly shown: string
  /** The processor time that is shown beside it. It falls during a warm-up. */
  readonly cost: string
  readonly alsoShown?: readonly string[]
  readonly needs?: 'tls'
  /** Each cluster has the machine to itself, and a long warm-up. So three JVMs can be measured on two cores. */
  readonly runsAlone?: boolean
  /** The load, if the floor can serve it. */
  readonly floor?: { readonly partitions: number; readonly produce: ProduceLoad }
}

const pipelined = { acks: -1, connections: 4, inFlight: 5 }
/** A producer that spreads keys over many partitions sends many small batches in each request. */
const keyed = { ...pipelined, recordBytes: 1024, batchBytes: 1, isKeyed: true, partitionsPerRequest: 100 }
const large = { ...pipelined, recordBytes: 1024, batchBytes: 128 * 1024 }
const single = { acks: -1, connections: 1, inFlight: 1, recordBytes: 100, batchBytes: 1 }
/** Many instances of a service, each of which awaits one record at a time. `connections` go to each node. */
const awaiting = (connections: number) => ({ ...single, recordBytes: 200, connections })
const json = { ...pipelined, recordBytes: 300, batchBytes: 64 * 1024, isJson: true }
const largeJson = { ...json, batchBytes: 500_000 }
/** The backlog that awaiting producers leave: a batch for each record. */
const singleRecords = { recordBytes: 200, batchBytes: 1, partitionsPerRequest: 12 }
/** A client that never batches, and hardly waits for responses. */
const careless = { ...single, clientId: 'careless', connections: 4, inFlight: 500 }

const other = { isMain: false, nodeCount: 1, runSeconds: 6, shown: 'records/s', cost: 'CPU µs/record' } as const
/** In a shorter run, a broker that does not sync would only fill the page cache. */
const main = { ...other, isMain: true, isCompared: true, runSeconds: 60 }
const compared = { ...other, isCompared: true }

const read = { ...compared, isRead: true, shown: 'MB/s', cost: 'CPU s/GB' }

function withFloor(partitions: number, produce: ProduceLoad) {
  return { workload: producing(partitions, produce), floor: { partitions, produce } }
}

/** Batches of the sizes at which a log chooses between the journal and a sync of its own segment. */
const syncCases = [32, 128, 512].flatMap((kibibytes) =>
  [1, 12, 100].map((partitions) => ({
    ...other,
    name: `journal or own sync: ${kibibytes} KiB × ${partitions} partitions`,
    workload: producing(partitions, { ...large, batchBytes: kibibytes * 1024 }),
  })),
)

/** The most important cases come first, so that an interrupted run has stored them. */
export const cases: readonly Case[] = [
  { ...main, name: 'keyed, 100 partitions', ...withFloor(100, keyed) },
  { ...main, name: '1 KiB in 128 KiB batches', ...withFloor(16, large) },
  {
    ...main,
    name: '10 B in 128 KiB batches',
    isCompared: false,
    workload: producing(16, { ...large, recordBytes: 10 }),
  },
  { ...main, name: 'one 100 B record at a time', workload: producing(1, single) },
  { ...compared, name: '96 producers that each await a record', workload: producing(12, awaiting(96)) },
  { ...compared, name: 'JSON with lz4', workload: producing(12, { ...json, codec: 'lz4' }) },
  { ...compared, name: 'JSON with zstd', workload: producing(12, { ...json, codec: 'zstd' }) },
  {
    ...compared,
    name: 'an application beside a careless client',
    alsoShown: ['ms p99', 'careless records/s'],
    workload: producingBeside(12, awaiting(4), careless),
  },
  { ...read, name: 'fetch from files', workload: fetching(8, 250e6) },
  { ...read, name: 'fetch of single records', workload: fetching(12, 60e6, { shape: singleRecords }) },
  { ...read, name: 'fetch over TLS', needs: 'tls', workload: fetching(8, 250e6, { overTls: true }) },
  { ...compared, name: '3 replicas, large batches', nodeCount: 3, workload: producing(12, large) },
  { ...other, name: 'JSON in 500 kB batches, lz4', workload: producing(12, { ...largeJson, codec: 'lz4' }) },
  { ...other, name: 'JSON in 500 kB batches, zstd', workload: producing(12, { ...largeJson, codec: 'zstd' }) },
  { ...other, name: 'JSON with headers, lz4', workload: producing(12, { ...json, isTraced: true, codec: 'lz4' }) },
  {
    ...other,
    name: '3 replicas over TLS, 96 producers, a group reading',
    nodeCount: 3,
    needs: 'tls',
    runsAlone: true,
    workload: producingWithGroup(12, awaiting(32), { overTls: true }),
  },
  { ...other, name: '3 replicas, 96 awaiting producers', nodeCount: 3, workload: producing(12, awaiting(32)) },
  { ...other, name: 'keyed, 1,000 partitions', ...withFloor(1000, keyed) },
  {
    ...other,
    name: '100 B in 16 KiB batches',
    ...withFloor(16, { ...pipelined, recordBytes: 100, batchBytes: 16 * 1024 }),
  },
  { ...other, name: '1 KiB over TLS', needs: 'tls', workload: producing(16, large, { overTls: true }) },
  { ...other, name: '3 replicas, keyed, a group reading', nodeCount: 3, workload: producingWithGroup(100, keyed) },
  { ...other, name: 'offset commits', shown: 'commits/s', cost: 'CPU µs/commit', workload: committing(32, 8) },
  { ...other, name: 'keyed, a consumer catching up from disk', workload: producingWithCatchUp(100, keyed) },
  { ...other, name: '100 B, acks=-1, 1 partition', workload: producing(1, { ...large, recordBytes: 100 }) },
  ...syncCases,
  { ...other, name: '1.2 KB batches', workload: producing(1, { ...single, batchBytes: 1200, inFlight: 20 }) },
]

export interface Choice {
  readonly row: Case
  readonly columns: readonly ColumnName[]
}

/**
 * The cells that `--rows` and `--columns` name; all when they are left out. A text of `--rows` may end with Rookery's
 * sync mode, as in 'offset commits, no sync'. Throws `UsageError` for a text that matches nothing.
 */
export function chooseCells(wantedRows: string | undefined, wantedColumns: string | undefined): Choice[] {
  const names = chosenRows(
    cases.flatMap(({ name }) => syncModes.map((mode) => `${name}, ${mode}`)),
    wantedRows,
  )
  const allowed = chosenRows(columnNames, wantedColumns, { separator: /[|,]/, noun: 'column', option: 'columns' })
  return cases
    .map((row) => ({
      row,
      columns: columnNames.filter(
        (name) =>
          allowed.includes(name) &&
          (name !== 'floor' || row.floor !== undefined) &&
          names.includes(`${row.name}, ${columns[name].Rookery}`),
      ),
    }))
    .filter((choice) => choice.columns.length > 0)
}

import { type ClusterLoad, describeLoad } from '../../client/engine/index.ts'
import { counted, loopStateText, percentText, totalShareOf } from '../../foundation/base/index.ts'
import { type ClusterCommandOptions, withCluster } from '../connection/connect.ts'
import { exitCodes } from '../exit.ts'
import { note, show, sizeColumn, table } from '../terminal/output.ts'
import type { Column } from '../terminal/table.ts'

export interface ClientsOptions extends ClusterCommandOptions {
  readonly max?: number
}

type Client = ClusterLoad['clients'][number]

const defaultTableRows = 20

const loopColumns: readonly Column<ClusterLoad['loops'][number]>[] = [
  { title: 'NODE', value: (row) => row.nodeId },
  { title: 'THREAD', value: (row) => row.thread },
  { title: 'BUSY', value: (row) => percentText(row.busyShare), isRight: true },
  { title: 'WAITS FOR CPU', value: (row) => percentText(row.throttledShare), isRight: true },
  { title: 'STATE', value: (row) => loopStateText(row.state) },
]

const clientColumns: readonly Column<Client>[] = [
  { title: 'NODE', value: (row) => row.nodeId },
  { title: 'LOOP', value: (row) => percentText(row.loopShare), isRight: true },
  { title: 'WORKERS', value: (row) => percentText(row.workerShare), isRight: true },
  { title: 'USER', value: (row) => row.user || null },
  {
    title: 'CLIENT ID',
    value: (row) => (row.clientIdCount > 1 ? `${row.clientId} (${row.clientIdCount} ids)` : row.clientId || null),
  },
  { title: 'ADDRESS', value: (row) => row.address || null },
  { title: 'MOSTLY', value: (row) => row.costliestApi || null },
  { title: 'CONNECTIONS', value: (row) => row.connections },
  { title: 'REQUESTS/S', value: (row) => Math.round(row.requestsPerSecond) },
  sizeColumn<Client>('IN/S', (row) => Math.round(row.bytesInPerSecond)),
  sizeColumn<Client>('OUT/S', (row) => Math.round(row.bytesOutPerSecond)),
  { title: 'SOFTWARE', value: (row) => row.software || null },
]

/** Exits with 1 if a broker's figures are missing. */
export async function clients(options: ClientsOptions): Promise<void> {
  const load = await withCluster(options, describeLoad)
  const shown = load.clients
    .toSorted((left, right) => totalShareOf(right) - totalShareOf(left))
    .slice(0, options.max ?? (options.json ? undefined : defaultTableRows))
  const omittedClientCount = load.omittedClientCount + load.clients.length - shown.length
  await show(options, { ...load, clients: shown, omittedClientCount }, () =>
    load.loops.length === 0 ? '' : `${table(loopColumns, load.loops)}\n${table(clientColumns, shown)}`,
  )
  if (omittedClientCount > 0)
    note(`Not shown: ${counted(omittedClientCount, 'row')} with less load. --max sets the number`)
  for (const problem of load.problems) note(`rookery: ${problem}`)
  if (load.problems.length > 0) process.exitCode = exitCodes.error
}

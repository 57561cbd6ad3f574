import { writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { pathToFileURL } from 'node:url'
import type { Context } from '../benchmark.ts'
import { newestKafka } from '../failover/plan.ts'
import { UsageError } from '../flags.ts'
import { reportPage, reportText, terminalTable } from '../report/print.ts'
import { type Figures, type Row, resultsPath } from '../report/rows.ts'
import { fetchKafka } from '../rig/kafka.ts'
import { megabyte, syncedWriteLimit } from '../rig/machine.ts'
import type { BrokerName } from '../rig/metered-cluster.ts'
import { type Case, type Choice, chooseCells } from './cases.ts'
import { systemsOf } from './columns.ts'
import { levels } from './comparisons.ts'
import { measureAll } from './index.ts'
import { diskRow, reportOf } from './tables.ts'

export const view = null

const diskProbeMs = 500

/** `npm run compare:throughput`: the cases with `isCompared`, on Rookery and Kafka, each with and without syncs. */
export async function run(context: Context): Promise<void> {
  if (process.platform !== 'linux')
    throw new UsageError("The comparison needs Linux, whose /proc shows Kafka's processor time and warm-up")
  const { results, resume, threads, set = [] } = context
  const stored = resume ? results.stored : []
  const cores = availableParallelism()
  const choices = planComparison(context.rows, stored, cores)
  fetchKafka([newestKafka])
  await measureDisk(context)
  const namesOf = (row: Case) => brokersOf(row, cores)
  const [inTurns, alone] = [choices.filter(({ row }) => !row.runsAlone), choices.filter(({ row }) => row.runsAlone)]
  await measureAll(inTurns, namesOf, { seconds: 2, warmUp: 90, ...context, peer: 'kafka' })
  await measureAll(alone, namesOf, { ...context, peer: 'kafka' })
  const earlier = stored.filter((row) => !results.rows.some((each) => each.case === row.case))
  const report = reportOf([...earlier, ...results.rows], [...set, ...(threads ? [`data.threads=${threads}`] : [])])
  const path = resultsPath('throughput.html')
  writeFileSync(path, reportPage(report))
  console.log(`${reportText(report, terminalTable)}\nCharts: ${pathToFileURL(path)}`)
}

/** The cases that `stored` lacks in whole or in part. The sides of a case take turns, so all are measured together. */
export function planComparison(wantedRows: string | undefined, stored: readonly Row[], cores: number): Choice[] {
  const isMissing = (row: Case, system: string) =>
    brokersOf(row, cores).some((name) => system.startsWith(name)) &&
    !stored.some((each) => each.case === row.name && each.system === system)
  return chooseCells(wantedRows, [...levels.keys()].join('|'))
    .filter(({ row }) => wantedRows !== undefined || row.isCompared)
    .map(({ row, columns }): Choice => ({ row, columns: row.isRead || row.runsAlone ? ['defaults'] : columns }))
    .filter(({ row, columns }) => columns.flatMap(systemsOf).some((system) => isMissing(row, system)))
}

/** Several JVMs take many minutes to warm up, unless each has a core and the load generator has another. */
function brokersOf({ nodeCount, runsAlone }: Case, cores: number): BrokerName[] {
  return nodeCount > 1 && cores <= nodeCount && !runsAlone ? ['Rookery'] : ['Rookery', 'Kafka']
}

async function measureDisk({ directory, runs, results }: Context): Promise<void> {
  const samples: Figures[] = []
  for (let run = 0; run < runs; run++) {
    const small = await syncedWriteLimit(directory, 4096, diskProbeMs)
    const large = await syncedWriteLimit(directory, 4 * 2 ** 20, diskProbeMs)
    samples.push({ 'syncs/s': (small.megabytesPerSecond * megabyte) / 4096, 'MB/s': large.megabytesPerSecond })
  }
  results.addRow({ ...diskRow, samples })
}

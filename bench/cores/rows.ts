import type { LoadJob } from '../load.ts'
import { keyed, large, type Row, single } from '../throughput/rows.ts'
import { producing, type RunnableLoad, type Workload } from '../throughput/workloads.ts'

/** Enough to give each of eight threads two. */
const connections = 16

const common = { isMain: true, nodeCount: 1, runSeconds: 1, shown: ['records/s'], cost: 'CPU s/GB' } as const

export function coresRows(loadOf: (job: LoadJob) => RunnableLoad): Row[] {
  const batches = { ...large, connections }
  return [
    { ...common, name: 'keyed, 100 partitions', workload: producing(100, { ...keyed, connections }, { loadOf }) },
    { ...common, name: '128 KiB batches', workload: producing(16, batches, { loadOf }) },
    {
      ...common,
      name: '128 KiB batches over TLS',
      needs: 'tls',
      workload: producing(16, batches, { loadOf, overTls: true }),
    },
    { ...common, name: 'one 100 B record at a time', runSeconds: 0.5, shown: ['mean ms'], workload: oneAtATime },
  ]
}

/** Some partitions are on the connection's thread and some are not. A median would show only one of the two kinds. */
const oneAtATime: Workload = async (side, seconds) => {
  const figures = await producing(16, single)(side, seconds)
  return { 'mean ms': 1000 / figures['records/s']!, ...figures }
}

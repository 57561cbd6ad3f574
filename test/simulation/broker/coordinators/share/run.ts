import type { ClusterOptions } from '../../../simulator/cluster/assembly.ts'
import { runCluster } from '../../../simulator/cluster/run.ts'
import { withoutRecords } from '../../../simulator/cluster/scenario.ts'

/** Runs a cluster whose only clients are those of a share group. Throws what was violated. */
export function runQueue(options: ClusterOptions) {
  return runCluster({ ...options, queues: true, scenario: { ...withoutRecords, ...options.scenario } })
}

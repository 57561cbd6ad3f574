import type { ClusterOptions } from '../cluster/assembly.ts'
import { runCluster } from '../cluster/run.ts'
import { withoutRecords } from '../cluster/scenario.ts'

/** Runs a cluster whose only clients are those of a share group. Throws what was violated. */
export function runQueue(options: ClusterOptions) {
  return runCluster({ ...options, queues: true, scenario: { ...withoutRecords, ...options.scenario } })
}

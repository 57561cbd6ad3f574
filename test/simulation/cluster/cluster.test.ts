import { expect, test } from 'vitest'
import { clusterBugs } from '../simulator/cluster/bugs.ts'
import { runCluster } from '../simulator/cluster/run.ts'
import { timeout } from '../simulator/series.ts'

const aimedRuns = new Map(
  Object.values(clusterBugs).flatMap(({ options: { openLogs, wrapPlatform, ...options } = {} }) =>
    options.aimedFault === undefined ? [] : [[options.aimedFault.name, options]],
  ),
)

test.for([...aimedRuns])('a cluster without a bug survives the aimed fault %s', { timeout }, async ([, options]) => {
  expect((await runCluster({ ...options, seed: 1 })).acked).toBeGreaterThan(0)
})

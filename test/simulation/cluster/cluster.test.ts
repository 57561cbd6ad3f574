import { expect, test } from 'vitest'
import { timeout } from '../series.ts'
import { clusterBugs } from './bugs.ts'
import { runCluster } from './run.ts'

const aimedRuns = new Map(
  Object.values(clusterBugs).flatMap(({ options: { openLogs, wrapPlatform, ...options } = {} }) =>
    options.aimedFault === undefined ? [] : [[options.aimedFault.name, options]],
  ),
)

test.for([...aimedRuns])('a cluster without a bug survives the aimed fault %s', { timeout }, async ([, options]) => {
  expect((await runCluster({ ...options, seed: 1 })).acked).toBeGreaterThan(0)
})

import { describe, expect, onTestFinished, test } from 'vitest'
import { PropertyViolation } from './checkers/checker.ts'
import { clusterBugs } from './cluster/bugs.ts'
import { type ClusterRunOptions, type ClusterRunResult, runCluster } from './cluster/run.ts'
import { hasThreads } from './node/threads.ts'

/** Seeds from 1 on; `npm run test:crashes` runs more. */
const seedCount = Number(process.env.ROOKERY_CLUSTER_SEEDS ?? 6)
const separateSeedCount = Math.ceil(seedCount / 2)
/** Most seeds show each bug. One that needs more gets an aimed fault. */
const seedsForABug = 30

async function run(options: ClusterRunOptions): Promise<ClusterRunResult> {
  const threads = hasThreads(options.seed)
  try {
    return await runCluster({ ...options, threads })
  } catch (cause) {
    const roles = options.separateRoles ? ' --separate-roles' : ''
    const replay = `npm run simulate -- --cluster${roles}${threads ? ' --threads' : ''} --seeds 1 --from ${options.seed}`
    throw new Error(`Seed ${options.seed} failed: ${(cause as Error).message}\nReplay it alone: ${replay}`, { cause })
  }
}

describe('a simulated cluster', () => {
  test('keeps its promises under faults of every kind, and is whole after them', { timeout: 3_600_000 }, async () => {
    const results: ClusterRunResult[] = []
    for (let seed = 1; seed <= seedCount; seed++) results.push(await run({ seed }))
    // A run in which nothing happens shows nothing.
    const total = (value: (result: ClusterRunResult) => number) =>
      results.reduce((sum, result) => sum + value(result), 0)
    expect(total((result) => result.acked)).toBeGreaterThan(seedCount * 50)
    expect(total((result) => result.fetched)).toBeGreaterThan(seedCount * 20)
    expect(total((result) => result.resumes)).toBeGreaterThan(seedCount * 4)
    if (seedCount >= 6) expect(total((result) => result.commits)).toBeGreaterThan(0)
  })

  test('keeps them with brokers that are no controllers, too', { timeout: 3_600_000 }, async () => {
    const results: ClusterRunResult[] = []
    for (let seed = 1; seed <= separateSeedCount; seed++) results.push(await run({ seed, separateRoles: true }))
    expect(results.reduce((sum, { acked }) => sum + acked, 0)).toBeGreaterThan(separateSeedCount * 50)
  })

  test('does the same again for the same seed, also with data threads', async () => {
    const first = await run({ seed: 4, recordTrace: true })
    const second = await run({ seed: 4, recordTrace: true })
    const at = first.traceLines.findIndex((line, i) => line !== second.traceLines[i])
    expect(second.traceLines[at], `the first call that differs, ${at}`).toBe(first.traceLines[at])
    expect({ ...second, traceLines: [] }).toEqual({ ...first, traceLines: [] })
  })
})

describe('the simulation of a cluster finds the bug when', () => {
  test.each(Object.entries(clusterBugs))('%s', { timeout: 3_600_000 }, async (_name, bug) => {
    if (bug.install !== undefined) onTestFinished(bug.install())
    const search = async () => {
      for (let seed = 1; seed <= seedsForABug; seed++) await runCluster({ ...bug.options, seed })
    }
    await expect(search()).rejects.toThrow(PropertyViolation)
  })
})

const aimedRuns = new Map(
  Object.values(clusterBugs).flatMap(({ options: { openLogs, wrapPlatform, ...options } = {} }) =>
    options.aimedFault === undefined ? [] : [[options.aimedFault.name, options]],
  ),
)

test.each([...aimedRuns])('a cluster without a bug survives the aimed fault %s', async (_name, options) => {
  expect((await runCluster({ ...options, seed: 1 })).acked).toBeGreaterThan(0)
})

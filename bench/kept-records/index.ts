import { setTimeout as sleep } from 'node:timers/promises'
import { Cluster } from '../../src/client/engine/index.ts'
import { StateRecords, stateRecord } from '../../src/client/jobs/index.ts'
import { stateName } from '../../src/foundation/jobs/index.ts'
import { createClientPlatform } from '../../src/foundation/platform/index.ts'
import { openQueue, work } from '../../src/queue.ts'
import type { Context } from '../benchmark.ts'
import { megabyte } from '../rig/machine.ts'
import { MeteredCluster } from '../rig/metered-cluster.ts'

const resultCount = 1_000_000
const result = 'x'.repeat(1024)
const windowCount = 6
const jobsPerSecond = 2000

/**
 * kept-records: what the holds and states of jobs cost the leader of their schedule topic, on one node.
 *
 * "steady" runs 2,000 unique and tracked jobs a second, whose records are kept for 2 s. It prints the node's memory for six
 * windows of `--seconds`. The first has the warm-up, and the others should be level.
 * "load" stores a million results of 1 KiB and restarts the node. It prints the time from the node's start of service to the
 * run of a delayed job, which a failover adds too. The log is in the page cache.
 */
export async function run(context: Context): Promise<void> {
  const { rows = '' } = context
  if ('steady'.includes(rows)) await measureSteady(context)
  if ('load'.includes(rows)) await measureLoad(context)
}

async function measureSteady({ seconds = 10, results }: Context): Promise<void> {
  await using node = await MeteredCluster.rookery()
  const target = { bootstrapServers: `127.0.0.1:${node.port}`, topic: 'jobs' }
  const kept = { for: '2s' }
  await using queue = await openQueue({ ...target, track: { group: 'workers', ...kept } })
  await using _worker = await work({ ...target, group: 'workers', concurrency: 100 }, () => result)
  const startMs = performance.now()
  for (let window = 1, count = 0; window <= windowCount; window++) {
    await node.begin()
    while (count < window * seconds * jobsPerSecond) {
      await queue.addMany(Array.from({ length: 100 }, () => ({ value: count, id: `job-${count++}`, unique: kept })))
      await sleep(Math.max(0, startMs + (1000 * count) / jobsPerSecond - performance.now()))
    }
    results.add(`steady, window ${window}`, 'Rookery', { 'MB resident': (await node.end()).rssBytes / megabyte })
  }
}

async function measureLoad({ results }: Context): Promise<void> {
  await using node = await MeteredCluster.rookery()
  const target = { bootstrapServers: `127.0.0.1:${node.port}`, topic: 'jobs' }
  await using queue = await openQueue({ ...target, timeoutMs: 600_000, track: { group: 'workers', for: '24h' } })
  await using _worker = await work({ ...target, group: 'workers', onError: () => undefined }, () => undefined)
  const cluster = await Cluster.connect({ platform: createClientPlatform(), ...target, timeoutMs: 600_000 })
  try {
    const records = new StateRecords(cluster, target.topic, { creates: false })
    const recordOf = (index: number) =>
      stateRecord(stateName('done', `token.${index}`), { result }, { forMs: 86_400_000 })
    for (let count = 0; count < resultCount;) await records.write(Array.from({ length: 2000 }, () => recordOf(count++)))
    await node.processes.node(1).stop()
    await node.processes.launch(1).whenServing()
    const startMs = performance.now()
    await queue.wait((await queue.add('first')).id)
    const loadSeconds = (performance.now() - startMs) / 1000
    await node.begin()
    results.add('load', 'Rookery', {
      's to the first job': loadSeconds,
      'MB resident': (await node.end()).rssBytes / megabyte,
    })
  } finally {
    cluster.close()
  }
}

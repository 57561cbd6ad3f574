import { type ChildProcess, fork } from 'node:child_process'
import { join } from 'node:path'
import { Scraped } from '../../test/support/http/scraped.ts'
import { ClusterProcesses } from '../../test/support/processes/cluster-processes.ts'
import { freePorts } from '../../test/support/processes/free-ports.ts'
import type { Context } from '../benchmark.ts'
import { chosenRows } from '../flags.ts'
import { percentile } from '../report/numbers.ts'
import type { Figures } from '../report/rows.ts'
import { oldBuildOf } from '../rig/against.ts'
import { createTopic } from '../rig/create-topic.ts'
import { ownCheckout } from '../rig/machine.ts'
import { inTurn } from '../rig/side-by-side.ts'
import { sleep } from '../rig/waiting.ts'
import { Application, applicationTopic } from './application.ts'
import { type Crowd, crowds, crowdTopic } from './cases.ts'
import { CpuLimits } from './cpu-limits.ts'

/** Long enough for the broker to trust the application's consumer. */
const aloneMs = 2000
const counters = {
  'ISR shrinks': 'kafka_server_replicamanager_isrshrinkspersec_total',
  elections: 'rookery_partition_leader_elections_total',
}

/**
 * crowd: the latency of a small application while a crowd fills its node's event loop, and the crowd's own rate.
 * Each run has new nodes. The crowd sends only one request beforehand, because its first second is the worst.
 */
export async function run(context: Context): Promise<void> {
  const { against, directory, results, runs, cpuLimit } = context
  const names = chosenRows(
    crowds.map(({ name }) => name),
    context.rows,
  )
  const limits = cpuLimit === undefined ? undefined : new CpuLimits(3, cpuLimit)
  const sides = [{ system: 'Rookery', checkout: ownCheckout }]
  if (against !== undefined) sides.push({ system: 'before', checkout: oldBuildOf({ against, directory }).checkout })
  for (const crowd of crowds.filter(({ name }) => names.includes(name))) {
    for (let round = 0; round < runs; round++) {
      for (const { system, checkout } of inTurn(sides, round)) {
        results.add(crowd.name, system, await measure(crowd, checkout, limits, context))
      }
    }
  }
}

async function measure(
  { name, nodeCount, partitions }: Crowd,
  checkout: string,
  limits: CpuLimits | undefined,
  { ids = 'shared', seconds = 8 }: Context,
): Promise<Figures> {
  const httpPorts = await freePorts(nodeCount)
  await using cluster = await ClusterProcesses.start({
    nodeCount,
    checkout,
    forNode: (id) => ({ config: { 'http.port': httpPorts[id - 1]! } }),
  })
  const port = cluster.ports[0]!.client
  const configs = { 'min.insync.replicas': String(Math.min(2, nodeCount)) }
  await createTopic(port, applicationTopic, 1, configs, cluster.ids)
  await createTopic(port, crowdTopic, partitions, configs, cluster.ids)
  using application = await Application.start(port)
  using child = fork(join(import.meta.dirname, 'crowd-process.ts'), [name, ids, String(port)])
  await Promise.all([nextMessage(child), sleep(aloneMs)])
  const scrape = (): Promise<Scraped> => Scraped.from(...httpPorts.map((each) => `127.0.0.1:${each}`))
  const before = await scrape()
  limits?.apply(cluster.nodes.map(({ program }) => program.pid))
  const begunMs = performance.now()
  child.send(seconds)
  const rate = await nextMessage(child)
  const latencies = application.latenciesSince(begunMs)
  child.kill()
  const figures = { 'ms p99': percentile(latencies, 99), 'ms p50': percentile(latencies, 50), 'crowd requests/s': rate }
  if (nodeCount === 1) return figures
  const after = await scrape()
  const counts = Object.entries(counters).map(([figure, metric]) => [figure, after.sum(metric) - before.sum(metric)])
  return { ...figures, ...Object.fromEntries(counts) }
}

function nextMessage(child: ChildProcess): Promise<number> {
  return new Promise((resolve, reject) => {
    child.once('message', resolve)
    child.once('exit', (code) => reject(new Error(`The crowd ended with code ${code}`)))
  })
}

import { fork } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { busyShareMeter } from '../../src/cli/bench/load-process.ts'
import { stepText } from '../../src/cli/bench/report.ts'
import { Cluster } from '../../src/client/engine/index.ts'
import { createRealPlatform } from '../../src/foundation/platform/index.ts'
import { Load, type LoadHandle, type LoadSpec, runBench } from '../../src/operations/bench/index.ts'
import { killedAtExit } from '../../test/support/processes/killed-at-exit.ts'
import type { Context } from '../benchmark.ts'
import { companyText, hadCompany, meterCompany } from '../rig/company.ts'
import { createTopic } from '../rig/create-topic.ts'
import { MeteredCluster } from '../rig/metered-cluster.ts'

const settings = { recordBytes: 200, keys: 10_000, partitions: 12, compression: 'none', transactions: false } as const
const stepNames = { max: 'greatest steady rate', half: 'half of it', tenth: 'a tenth of it', fixed: 'a fixed rate' }
const replyTopic = 'invoices'

/**
 * service: a program on `rookery/client` (billing.ts) and three nodes, all with their defaults.
 *
 * Workload: the engine of `rookery bench` writes keyed orders on a schedule, and reads the committed invoices. It checks that
 * each order has exactly one. So a record is written twice and read twice, and one transaction commits on its way.
 *
 * Numbers: the greatest steady rate, and the time from an order's scheduled moment until its invoice is read.
 * To compare: two commits on one machine. The nodes, the service and the load share its cores.
 */
export async function run(options: Context): Promise<void> {
  await using nodes = await MeteredCluster.rookery({ nodeCount: 3 }, options.profile)
  await createTopic(nodes.port, replyTopic, settings.partitions, {}, 3)
  const { bootstrapServers } = nodes.processes
  const company = meterCompany()
  const cluster = await connect(bootstrapServers)
  const result = await runBench(cluster, {
    settings,
    rate: options.rate,
    durationMs: (options.seconds ?? 60) * 1000,
    processes: { min: 1, max: 1 },
    signal: new AbortController().signal,
    openLoad: (spec) => openWithService(bootstrapServers, spec),
    onTopic: () => undefined,
    onProgress: () => undefined,
    onStep: (step) => console.log(stepText(step)),
  }).finally(() => cluster.close())
  const share = company()
  const isDisturbed = options.save !== undefined && hadCompany(share)
  const fault = result.error ?? (isDisturbed ? `Not stored: ${companyText(share)}` : null)
  if (fault !== null) {
    console.error(fault)
    process.exitCode = 1
    return
  }
  const system = result.isClientLimited ? 'Rookery, limited by the load generator' : 'Rookery'
  for (const [name, text] of Object.entries(stepNames)) {
    const step = result.steps.findLast((each) => each.name === name)
    if (step === undefined) continue
    const { isSteady, durationMs, targetRate, endToEndMs } = step
    const samples = [
      { 'orders/s': targetRate, ...(endToEndMs && { 'ms p50': endToEndMs.p50, 'ms p99': endToEndMs.p99 }) },
    ]
    options.results.addRow({ case: text, system, samples, isSteady, runSeconds: durationMs / 1000 })
  }
}

function connect(bootstrapServers: string): Promise<Cluster> {
  return Cluster.connect({
    platform: createRealPlatform(),
    bootstrapServers,
    timeoutMs: 30_000,
    isolation: 'read_committed',
  })
}

async function openWithService(bootstrapServers: string, spec: LoadSpec): Promise<LoadHandle> {
  const billing = fork(join(import.meta.dirname, 'billing.ts'), [bootstrapServers, spec.topic, replyTopic])
  killedAtExit.add(billing)
  await once(billing, 'message', { signal: AbortSignal.timeout(60_000) })
  const cluster = await connect(bootstrapServers)
  const load = await Load.open(cluster, { ...spec, replyTopic }, busyShareMeter())
  return {
    run: (step) => load.run(step),
    sample: (maxSentCount) => load.sample(maxSentCount),
    stop: () => load.stop(),
    async close() {
      billing.kill('SIGKILL')
      await load.close()
      cluster.close()
    },
  }
}

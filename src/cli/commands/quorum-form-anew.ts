import { findBelongings, formAnew } from '../../control-plane/coordination/index.ts'
import { counted } from '../../foundation/base/index.ts'
import { createRealPlatform } from '../../foundation/platform/index.ts'
import { silentLogger } from '../../foundation/telemetry/index.ts'
import { UsageError } from '../exit.ts'
import { keepingOwners } from '../local-files/directory-owner.ts'
import { stoppedNodeConfig } from '../local-files/stopped-node-config.ts'
import { type OutputOptions, show } from '../terminal/output.ts'
import { listed } from './quorum-rescue.ts'

export interface FormAnewOptions extends OutputOptions {
  readonly config?: string
  readonly override?: readonly string[]
  readonly execute?: boolean
}

/** Previews or makes the change that lets a stopped node take part in a new cluster. */
export async function run(options: FormAnewOptions): Promise<void> {
  const { execute = false } = options
  const config = stoppedNodeConfig(options.config, options.override)
  const { nodeId } = config
  const node = { config, platform: createRealPlatform(), logger: silentLogger }
  const { clusterId = null, partitions, metadataLogsIn } = await findBelongings(node)
  if (clusterId === null && partitions.length + metadataLogsIn.length === 0) {
    throw new UsageError(
      `${config.logDirs.join(', ')} holds no data of a cluster: start the node, or give its settings with --config, as for rookery start`,
    )
  }
  if (execute) await keepingOwners([config.metadataLogDir, ...config.logDirs], () => formAnew(node))
  const lines = [
    `Node ${nodeId} of cluster ${clusterId ?? 'unknown'} ${execute ? 'had' : 'has'}:`,
    `  Partitions     ${listed(partitions)}`,
    `  Metadata log   ${metadataLogsIn.length === 0 ? 'none' : `in ${metadataLogsIn.join(', ')}`}`,
    '',
    ...(execute ? nextSteps(partitions.length) : preview(config.zookeeper !== undefined)),
  ]
  await show(
    options,
    { nodeId, clusterId, partitions, metadataLogsIn, executed: execute },
    () => `${lines.join('\n')}\n`,
  )
}

function preview(usesZooKeeper: boolean): string[] {
  return [
    usesZooKeeper
      ? "If ZooKeeper's data can be restored, do that instead: it keeps the topics and their settings."
      : 'If any node still has the metadata, run rookery quorum rescue there instead: it keeps topics, settings and users.',
    'Nothing was changed. --execute sets the partitions aside, moves the metadata log to cut-records, and makes this a new node.',
  ]
}

function nextSteps(partitionCount: number): string[] {
  return [
    `Set aside: ${counted(partitionCount, 'partition')}. Nothing was deleted. Next:`,
    '  1. Stop each other node of the cluster, and run this command on it.',
    '  2. Start all nodes. They form a cluster without topics.',
    '  3. Bring the topics back: rookery strays list, then rookery strays refill. See the runbook "Logs that were set aside".',
  ]
}

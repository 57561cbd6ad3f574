import { type RescueResult, rejoinQuorum, rescueQuorum } from '../../broker/node/rescue/index.ts'
import { raftStorageOnDisk } from '../../control-plane/coordination/index.ts'
import { counted, listText, suggested } from '../../foundation/base/index.ts'
import type { ParsedConfig } from '../../foundation/config/index.ts'
import { createRealPlatform } from '../../foundation/platform/index.ts'
import { silentLogger } from '../../foundation/telemetry/index.ts'
import { keepingOwners } from '../local-files/directory-owner.ts'
import { stoppedNodeConfig } from '../local-files/stopped-node-config.ts'
import { agoText, type OutputOptions, show } from '../terminal/output.ts'

export interface RescueOptions extends OutputOptions {
  readonly config?: string
  readonly override?: readonly string[]
  /** Other voters whose data is intact. */
  readonly survivor?: readonly number[]
  readonly ignoreAddress?: readonly string[]
  /** The epoch of a rescue on another node. */
  readonly rejoin?: number
  /** In hours. */
  readonly pauseRetention?: number
  readonly execute?: boolean
}

const maxListed = 20

/** Inspects or changes the metadata log of a stopped node. */
export async function rescue(options: RescueOptions): Promise<void> {
  const config = stoppedNodeConfig(options.config, options.override)
  // A preview writes too, because it opens the metadata log.
  await keepingOwners([config.metadataLogDir, ...config.logDirs], () => rescueNode(config, options))
}

async function rescueNode(config: ParsedConfig, options: RescueOptions): Promise<void> {
  const environment = {
    config,
    platform: createRealPlatform(),
    logger: silentLogger,
    openRaftStorage: raftStorageOnDisk,
  }
  const { nodeId } = config
  const { survivor: survivors = [], rejoin: epoch, pauseRetention: retentionPauseHours, execute = false } = options
  const ignoredAddresses = options.ignoreAddress
  if (epoch === undefined) {
    const result = await rescueQuorum(environment, { survivors, execute, retentionPauseHours, ignoredAddresses })
    const lines = [...planLines(nodeId, result), '', ...nextLines(nodeId, result)]
    return await show(options, { nodeId, ...result, executed: execute }, () => `${lines.join('\n')}\n`)
  }
  const result = await rejoinQuorum(environment, { epoch, execute, ignoredAddresses })
  const { topics, lastEntry, refusal, keptIn } = result
  const lines = [
    `Node ${nodeId} has metadata up to epoch ${lastEntry.epoch}, offset ${lastEntry.offset}, with these topics: ${listed(topics)}`,
    'After rejoining, it sets aside the partitions and records that the rescued cluster lacks.',
    '',
    ...keptLines(keptIn),
    execute ? `Start node ${nodeId}.` : `Nothing was changed. ${refusal ?? '--execute sets its metadata aside'}.`,
  ]
  await show(options, { nodeId, ...result, executed: execute, epoch }, () => `${lines.join('\n')}\n`)
}

function planLines(nodeId: number, plan: RescueResult): string[] {
  const { lastEntry, lastRecordTimestamp: lastMs } = plan
  const inBucket = plan.onlyInBucket.map(
    ({ partition, startOffset, endOffset }) => `${partition} (offsets ${startOffset} to ${endOffset - 1})`,
  )
  return [
    `Node ${nodeId} of cluster ${plan.clusterId} has:`,
    `  Voters       ${listed(plan.voters)}; counted as lost: ${listed(plan.lostNodes)}`,
    ...plan.unreached.map(({ address, reason }) => `  No response  ${address}: ${reason}`),
    `  Last entry   epoch ${lastEntry.epoch}, offset ${lastEntry.offset} (${plan.unconfirmedEntries} not known to be committed)`,
    `  Last record  ${lastMs === null ? 'none' : `${timeText(lastMs)} (${agoText(lastMs)})`}`,
    ...plan.unread.map((location) => `  Not read     ${location}`),
    `  Topics       ${listed(plan.topics)}`,
    `  In sync      ${counted(plan.partitionsInSync, 'partition')} on surviving nodes, as of that entry`,
    '',
    'It may lack:',
    '  Topics, settings, users and permissions that changed after that entry, and records written while it was away',
    `  The newest records of partitions with no surviving replica in sync: ${listed(plan.partitionsBehind)}`,
    `  All records of partitions with no surviving replica: ${listed(plan.partitionsLost)}`,
    ...(inBucket.length === 0 ? [] : [`  Records that are in the bucket, but not on this node: ${listed(inBucket)}`]),
    '',
    `An older setting may be back, so a rescue pauses retention and compaction until ${timeText(plan.retentionResumesTimestamp)}, or until a disk is 95% full.`,
  ]
}

function nextLines(nodeId: number, { epoch, refusal, keptIn, nodesToRejoin, lostNodes }: RescueResult): string[] {
  if (epoch === null) {
    return [
      `Nothing was changed. ${refusal ?? `If the lost nodes will never return, --execute makes node ${nodeId} the only voter`}.`,
    ]
  }
  const nodes = (ids: readonly number[]) => `${ids.length === 1 ? 'node' : 'nodes'} ${listText(ids)}`
  const steps = [
    `Start node ${nodeId}.`,
    nodesToRejoin.length > 0 &&
      `On ${nodes(nodesToRejoin)}: stop the node, run \`${suggested`rookery quorum rescue --config FILE --rejoin ${epoch} --execute`}\`, and start it.`,
    lostNodes.length > 0 &&
      `Start ${nodes(lostNodes)} with the same settings and empty directories. The votes return by themselves.`,
    'Run `rookery doctor`, and follow its advice.',
  ].filter((step) => step !== false)
  return [
    ...keptLines(keptIn),
    `Node ${nodeId} is the only voter now, in epoch ${epoch}. Next:`,
    ...steps.map((step, index) => `  ${index + 1}. ${step}`),
  ]
}

function keptLines(keptIn: string | null): string[] {
  return keptIn === null ? [] : [`The former metadata is kept in ${keptIn}.`]
}

/** A producer may set a timestamp that is no date. */
function timeText(timestamp: number): string {
  return new Date(timestamp).toJSON() ?? String(timestamp)
}

export function listed(items: readonly (string | number)[]): string {
  const more = items.length > maxListed ? ` and ${items.length - maxListed} more (--json lists all)` : ''
  return items.length === 0 ? 'none' : `${items.slice(0, maxListed).join(', ')}${more}`
}

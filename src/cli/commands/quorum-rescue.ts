import { join, resolve } from 'node:path'
import { addressText, counted, isEveryAddress, type Uuid } from '../../base/index.ts'
import { metadataLogFolder, type ParsedConfig, parseConfig } from '../../config/index.ts'
import { type CopyReport, StoredCopy } from '../../control-plane/index.ts'
import { metaPropertiesFile, readMetaProperties } from '../../log/index.ts'
import { raftStorageOnDisk } from '../../node/index.ts'
import { createRealPlatform } from '../../platform/index.ts'
import { lastRescueTerm, type NodeId, type Voter } from '../../raft/index.ts'
import { UsageError } from '../exit.ts'
import { type OutputOptions, show } from '../output.ts'
import { configInputOf } from '../settings-files.ts'

export interface RescueOptions extends OutputOptions {
  readonly config?: string
  readonly override?: readonly string[]
  /** Other voters whose data is intact. */
  readonly survivor?: readonly number[]
  /** The epoch of a rescue on another node. */
  readonly rejoin?: number
  readonly execute?: boolean
}

const maxListed = 20

/** Inspects or changes the metadata log of a stopped node. */
export async function rescue(options: RescueOptions): Promise<void> {
  const config = parseConfig({ ...configInputOf(options.config), overrides: options.override ?? [] })
  const platform = createRealPlatform()
  const folder = resolve(config.metadataLogDir)
  const directory = join(folder, metadataLogFolder)
  const meta = await readMetaProperties(platform.files, folder)
  if ((await platform.files.stat(join(directory, 'log'))) === undefined) {
    throw new UsageError(`${folder} has no metadata log: give the node's settings with --config, as for rookery start`)
  }
  if (meta !== undefined && meta.nodeId !== config.nodeId) {
    throw new UsageError(
      `node.id=${config.nodeId}: ${folder} belongs to node ${meta.nodeId}; give that node's settings`,
    )
  }
  const lock = await platform.files.lockDirectory(folder)
  try {
    const storage = await raftStorageOnDisk({
      directory,
      platform,
      bootstrap: undefined,
      scheduleSync: (sync) => sync(),
    })
    try {
      const copy = new StoredCopy(storage, meta?.clusterId)
      if (meta === undefined) throw lostIdentity(copy, folder, config.nodeId, platform.random.uuid())
      if (options.rejoin === undefined) await takeOver(copy, config, meta.directoryId, options)
      else await rejoin(copy, config, options.rejoin, options)
    } finally {
      await storage.close()
    }
  } finally {
    await lock.release()
  }
}

/** The log knows what the file had. Only the operator knows that the volume is this node's, so the file is not written here. */
function lostIdentity({ image, voters }: StoredCopy, folder: string, nodeId: number, newId: Uuid): UsageError {
  const fault = `${folder} has a metadata log but no ${metaPropertiesFile}`
  if (image.clusterId === '') return new UsageError(`${fault}, and the log is empty: rescue another node`)
  const directoryId = voters.find(({ id }) => id === nodeId)?.directoryId ?? newId
  return new UsageError(
    `${fault}. That needs no rescue. If this is the volume of node ${nodeId}, write these lines to ${join(folder, metaPropertiesFile)}, and start the node:\n` +
      `version=1\ncluster.id=${image.clusterId}\nnode.id=${nodeId}\ndirectory.id=${directoryId}`,
  )
}

async function takeOver(
  copy: StoredCopy,
  config: ParsedConfig,
  directoryId: Uuid,
  options: RescueOptions,
): Promise<void> {
  const { nodeId } = config
  const { survivor: survivors = [], execute = false } = options
  if (copy.image.clusterId === '') throw new UsageError(`Node ${nodeId} has no metadata yet: rescue another node`)
  const others = copy.voters.filter((voter) => voter.directoryId !== directoryId).map(({ id }): number => id)
  if (others.length === 0)
    throw new UsageError(`Node ${nodeId} is already the only voter, in epoch ${copy.term}: start it`)
  const unknown = survivors.find((id) => !others.includes(id))
  if (unknown !== undefined) {
    throw new UsageError(`--survivor ${unknown}: expected one of the other voters, ${others.join(', ')}`)
  }
  const lost = new Set(others.filter((id) => id !== nodeId && !survivors.includes(id)))
  const report = copy.report(lost)
  const voter = execute ? voterOf(copy, config, directoryId) : undefined
  const epoch = voter === undefined ? null : await copy.rescue(voter, lost)
  const ending =
    voter === undefined
      ? [`Nothing was changed. If the lost nodes will never return, --execute makes node ${nodeId} the only voter.`]
      : [
          `Node ${nodeId} is the only voter now, in epoch ${epoch}. Next:`,
          `  1. In the settings of all nodes, remove controller.quorum.voters and set controller.quorum.bootstrap.servers=${bootstrapServersOf(voter, copy)}`,
          '     Use the addresses of the replacements if they differ. A controller that listens on every address must name its own in advertised.listeners.',
          `  2. Start node ${nodeId}.`,
          `  3. Stop each other surviving node, and run on it: rookery quorum rescue --config FILE --rejoin ${epoch} --execute`,
          '  4. Start those nodes, and wait until `rookery cluster` lists them all in its table of nodes.',
          '     If partitions are still offline then, run: rookery leaders elect --unclean',
          '     That election gives up the records that only the lost nodes had.',
          '  5. Only then start the replacements, with empty directories. Make each controller a voter: rookery quorum add-voter ID',
        ]
  await show(options, { nodeId, ...report, executed: execute, epoch }, () =>
    [...reportLines(nodeId, report), '', ...ending, ''].join('\n'),
  )
}

async function rejoin(
  copy: StoredCopy,
  { nodeId }: ParsedConfig,
  epoch: number,
  options: RescueOptions,
): Promise<void> {
  const { execute = false } = options
  const term = lastRescueTerm(epoch)
  // A current voter that dropped its log would forget entries that it has acknowledged.
  if (term <= copy.term) {
    throw new UsageError(
      `--rejoin ${epoch}: expected the epoch of a rescue that node ${nodeId} missed; it is in epoch ${copy.term}`,
    )
  }
  if (term !== epoch)
    throw new UsageError(`--rejoin ${epoch}: expected the epoch that the rescue printed, such as ${term}`)
  const { topics, lastEntry } = copy.report(new Set())
  if (execute) await copy.rejoin(term)
  const lines = [
    `Node ${nodeId} has metadata up to epoch ${lastEntry.epoch}, offset ${lastEntry.offset}, with these topics: ${listed(topics)}`,
    'After rejoining, it sets aside the partitions that the rescued cluster lacks, and truncates the others to their new leaders. Copy its directories first.',
    '',
    execute ? `Its metadata is dropped. Start node ${nodeId}.` : 'Nothing was changed. --execute drops its metadata.',
  ]
  await show(options, { nodeId, topics, lastEntry, executed: execute, epoch }, () => `${lines.join('\n')}\n`)
}

function voterOf(
  copy: StoredCopy,
  { nodeId, controllerListeners: [listener] }: ParsedConfig,
  directoryId: Uuid,
): Voter {
  if (listener === undefined) {
    throw new UsageError(`Node ${nodeId} cannot vote: add controller to process.roles, and a CONTROLLER listener`)
  }
  const id = nodeId as number as NodeId
  const host = listener.advertisedHost ?? listener.host
  const endpoint = isEveryAddress(host)
    ? copy.voters.find((voter) => voter.id === id)?.endpoint
    : addressText({ host, port: listener.advertisedPort ?? listener.port })
  if (endpoint === undefined) {
    throw new UsageError(`advertised.listeners has no ${listener.name}: other nodes need the address of node ${nodeId}`)
  }
  return { id, directoryId, endpoint }
}

/** Lists all controllers: with one address, nodes take a single node's defaults, such as unreplicated internal topics. */
function bootstrapServersOf(voter: Voter, { voters }: StoredCopy): string {
  return [voter, ...voters.filter(({ id }) => id !== voter.id)].flatMap(({ endpoint }) => endpoint ?? []).join()
}

function reportLines(nodeId: number, report: CopyReport): string[] {
  const { lastEntry } = report
  return [
    `Node ${nodeId} of cluster ${report.clusterId} has:`,
    `  Voters       ${listed(report.voters)}; counted as lost: ${listed(report.lostNodes)}`,
    `  Last entry   epoch ${lastEntry.epoch}, offset ${lastEntry.offset} (${report.unconfirmedEntries} not known to be committed)`,
    `  Topics       ${listed(report.topics)}`,
    `  In sync      ${counted(report.partitionsInSync, 'partition')} on surviving nodes, as of that entry`,
    '',
    'It may lack:',
    '  Topics, settings, users and permissions that changed after that entry, and records written while it was away',
    `  The newest records of partitions with no surviving replica in sync: ${listed(report.partitionsBehind)}`,
    `  All records of partitions with no surviving replica: ${listed(report.partitionsLost)}`,
    '  With unclean.leader.election.enable=true, the records that the first survivor to start lacks',
  ]
}

export function listed(items: readonly (string | number)[]): string {
  const more = items.length > maxListed ? ` and ${items.length - maxListed} more (--json lists all)` : ''
  return items.length === 0 ? 'none' : `${items.slice(0, maxListed).join(', ')}${more}`
}

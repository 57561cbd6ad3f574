import { join } from 'node:path'
import type { Uuid } from '../../foundation/base/index.ts'
import { createRealPlatform } from '../../foundation/platform/index.ts'
import { silentLogger } from '../../foundation/telemetry/index.ts'
import {
  cutRecordsDirectory,
  executeRepair,
  type PartitionRepair,
  planRepair,
  type RepairPlan,
} from '../../storage/log/index.ts'
import { exitCodes, UsageError } from '../exit.ts'
import { keepingOwners } from '../local-files/directory-owner.ts'
import { lockHolderOf, logDirectoryOf, openLogPath } from '../log-files/partition-directory.ts'
import { note, type OutputOptions, show, sizeText } from '../terminal/output.ts'
import { printable } from '../terminal/table.ts'

export interface RepairOptions extends OutputOptions {
  readonly execute?: boolean
  readonly acceptLoss?: boolean
  /** By topic name. */
  readonly topicId?: ReadonlyMap<string, Uuid>
}

/** Shows what a repair would remove from a stopped node's logs, and removes it with `--execute`. */
export async function repair(path: string, options: RepairOptions): Promise<void> {
  const log = await openLogPath(path)
  if (log.kind === 'segment') {
    throw new UsageError(`${path} is a segment, but repair takes a partition directory or a directory of log.dirs`)
  }
  const directory = logDirectoryOf(log)
  const holder = await lockHolderOf(directory)
  if (holder !== undefined) throw new UsageError(`${directory} is in use by ${holder}. Stop the node first`)
  const platform = createRealPlatform()
  // Apache Kafka's directories have no such lock.
  const signs = ['.rookery-lock', 'meta.properties'].map((name) => platform.files.kindOf(join(directory, name)))
  if ((await Promise.all(signs)).includes(undefined))
    throw new UsageError(`${directory} is not a log directory of Rookery`)
  const names = (log.kind === 'directory' ? log.partitions : [log.partition]).map(({ name }) => name)
  const choices = { acceptsLoss: options.acceptLoss, topicIds: options.topicId }
  let plan = await planRepair(platform.files, directory, names, choices)
  const hasWork =
    plan.journal !== null ||
    plan.checkpoints.length + plan.held.length > 0 ||
    plan.partitions.some(({ action }) => !['none', 'leave', 'accept', 'torn', 'skip'].includes(action))
  const executed = hasWork && options.execute === true
  if (executed) {
    const execute = () => executeRepair({ platform, logger: silentLogger }, directory, names, choices)
    const skipped = plan.partitions.filter(({ action }) => action === 'skip')
    plan = { ...plan, partitions: [...(await keepingOwners([directory], execute)), ...skipped] }
  }
  await show(options, { executed, ...plan }, () =>
    planText(plan, executed, join(directory, cutRecordsDirectory), options.acceptLoss === true),
  )
  if (hasWork && !executed) {
    note(
      'Nothing was changed; --execute repairs the directory. A node in a cluster needs that only for partitions ' +
        'that have no other replica: start it, and it copies the others',
    )
  }
  if (plan.partitions.some(({ action }) => action === 'none')) process.exitCode = exitCodes.error
}

const transactionTexts = {
  commit: 'loses its commit marker. The node commits its remaining records again',
  abort: 'loses its abort marker. The node aborts it again',
  unknown: 'may have had its marker in the damaged part. The node aborts it',
  open: 'had not ended. Its coordinator ends it, without any records behind the cut',
}

function planText(
  { checkpoints, journal, partitions, held }: RepairPlan,
  executed: boolean,
  keptIn: string,
  acceptsLoss: boolean,
): string {
  const is = executed ? 'was' : 'would be'
  const isHarmless = partitions.every(({ action }) => !['cut', 'torn', 'skip'].includes(action))
  const lines = checkpoints.map((name) => `${name} is damaged, and ${is} removed${isHarmless ? '. No records go' : ''}`)
  if (journal !== null) {
    lines.push(
      `${journal.file} is damaged. The journal ${is} replayed as far as it is sound, and moved to ${keptIn}`,
      '  The records of the damaged commit are lost, unless their segments have them',
      ...journal.lostBytes.map(({ partition, bytes }) => `  ${partition} loses ${sizeText(bytes)} of later records`),
    )
  }
  for (const name of held) {
    lines.push(`${name} ${is} opened without its records of a damaged commit. The journal is in ${keptIn}`)
  }
  for (const each of partitions) {
    lines.push(`${each.partition}: ${each.cause}. ${effectText(each, is, keptIn, acceptsLoss)}`)
    for (const { producerId, firstOffset, result } of each.action === 'cut' ? each.transactions : []) {
      lines.push(
        `  The transaction of producer ${producerId} from offset ${firstOffset} on ${transactionTexts[result]}`,
      )
    }
  }
  if (lines.length === partitions.filter(({ action }) => action === 'torn').length) lines.push('Nothing to repair')
  return lines.map((line) => `${printable(line)}\n`).join('')
}

function effectText(repair: PartitionRepair, is: string, keptIn: string, acceptsLoss: boolean): string {
  if (repair.action === 'none')
    return 'If the partition has other replicas, start the node: it copies them. Otherwise name its topic with --topic-id TOPIC=ID; rookery kafka-topics --describe shows the id'
  if (repair.action === 'identify') return `No records go: the file ${is} written with topic id ${repair.topicId}`
  if (repair.action === 'leave')
    return 'No records go: tiered storage has this segment, and the running node repairs it from there'
  if (repair.action === 'mark') {
    const markers = repair.markers.map(({ result, producerId }) => `${result} for producer ${producerId}`)
    return `Their markers ${is === 'was' ? 'were' : is} written again: ${markers.join(', ')}`
  }
  if (repair.action === 'replace' && acceptsLoss) return `Its records ${is === 'was' ? 'were' : is} given up`
  const afterLoss =
    'The running node copies the records from another replica. If no replica has them, give them up with --accept-loss'
  if (repair.action === 'accept') return `Nothing is cut. ${afterLoss}`
  if (repair.action === 'replace') return `It ${is} replaced with an empty file, so that the log opens. ${afterLoss}`
  if (repair.action === 'remove')
    return `No ${acceptsLoss ? 'further ' : ''}records go: only ${repair.files.join(', ')} ${is} removed`
  if (repair.action === 'correct') return `No records go: the epoch ${is} set to ${repair.leaderEpoch}`
  if (repair.action === 'trim') return `No records go: the damage lies below the log start, and that part ${is} dropped`
  if (repair.action === 'skip')
    return 'The next start keeps this log offline, or sets its records aside from there on. Repair it too'
  const endOffset = repair.end?.endOffset ?? 0
  if (repair.action === 'torn')
    return `That lies above the recovery point, as after a crash. The next start cuts ${sizeText(repair.cutBytes)} at offset ${endOffset}`
  const offsets = `The log ${is} cut at offset ${endOffset}${endOffset < repair.syncedOffset ? ` of ${repair.syncedOffset}` : ''}`
  return repair.cutBytes === 0
    ? offsets
    : `${offsets}, and ${sizeText(repair.cutBytes)} ${is} moved to ${repair.keptIn ?? keptIn}`
}

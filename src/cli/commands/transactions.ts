import {
  type Cluster,
  describeTransaction,
  endHanging,
  fenceProducer,
  findHanging,
  type HangingTransaction,
  listTransactions,
  type TransactionDescription,
} from '../../client/engine/index.ts'
import { counted, partitionName } from '../../foundation/base/index.ts'
import { type ClusterCommandOptions, withCluster } from '../connection/connect.ts'
import { exitCodes, UsageError } from '../exit.ts'
import { agoText, confirmed, durationText, note, show, table } from '../terminal/output.ts'
import { printable } from '../terminal/table.ts'

export interface ListOptions extends ClusterCommandOptions {
  readonly hanging?: boolean
  readonly topic?: readonly string[]
  /** In minutes. */
  readonly idle: number
}

export async function list(options: ListOptions): Promise<void> {
  checkOptions(options)
  await withCluster(options, async (cluster) => {
    if (options.hanging === true) {
      const hanging = await search(cluster, options)
      return await show(options, hanging, () => hangingText(hanging, options))
    }
    const listed = await listTransactions(cluster)
    await show(options, listed, () => {
      if (listed.length === 0) return 'No transactions\n'
      return table(
        [
          { title: 'TRANSACTIONAL ID', value: (each) => each.transactionalId },
          { title: 'STATE', value: (each) => each.state },
          { title: 'PRODUCER', value: (each) => each.producerId },
          { title: 'COORDINATOR', value: (each) => each.coordinatorId },
        ],
        listed,
      )
    })
  })
}

/** Describes these transactional ids, or all. */
export async function describe(ids: readonly string[], options: ClusterCommandOptions): Promise<void> {
  await withCluster(options, async (cluster) => {
    const wanted = ids.length > 0 ? ids : (await listTransactions(cluster)).map((each) => each.transactionalId)
    const described = await describeKnown(cluster, wanted)
    await show(options, described, () => {
      if (described.length === 0) return ids.length === 0 ? 'No transactions\n' : ''
      return table(
        [
          { title: 'TRANSACTIONAL ID', value: (each) => each.transactionalId },
          { title: 'STATE', value: (each) => each.state },
          { title: 'PRODUCER', value: (each) => each.producerId },
          { title: 'EPOCH', value: (each) => each.producerEpoch },
          { title: 'STARTED', value: (each) => agoText(each.startTimestamp) },
          { title: 'TIMEOUT', value: (each) => durationText(each.timeoutMs) },
          { title: 'PARTITIONS', value: (each) => each.partitions.map(partitionName).join(',') || null, isWhole: true },
        ],
        described,
      )
    })
  })
}

export interface AbortOptions extends ListOptions {
  readonly yes?: boolean
  readonly ifUnknown?: 'abort' | 'commit'
}

export async function abort(ids: readonly string[], options: AbortOptions): Promise<void> {
  checkOptions(options)
  if ((ids.length === 0) === (options.hanging !== true))
    throw new UsageError('Expected either transactional ids or --hanging')
  await withCluster(options, (cluster) =>
    ids.length > 0 ? abortByIds(cluster, ids, options) : abortAllHanging(cluster, options),
  )
}

async function abortByIds(cluster: Cluster, ids: readonly string[], options: AbortOptions): Promise<void> {
  const question = `Abort the open transactions of ${ids.join(', ')} and fence their producers?`
  if (options.yes !== true && !(await confirmed(question))) return
  await cluster.tryConfirmView([])
  const results: { readonly transactionalId: string; readonly aborted: boolean }[] = []
  for (const transaction of await describeKnown(cluster, ids)) {
    const aborted = transaction.state === 'Ongoing'
    if (aborted) await fenceProducer(cluster, transaction)
    results.push({ transactionalId: transaction.transactionalId, aborted })
  }
  const outcomeText = (aborted: boolean) => (aborted ? 'transaction aborted, producer fenced' : 'no open transaction')
  await show(options, results, () =>
    results.map((each) => `${printable(each.transactionalId)}: ${outcomeText(each.aborted)}\n`).join(''),
  )
}

async function abortAllHanging(cluster: Cluster, options: AbortOptions): Promise<void> {
  const hanging = (await search(cluster, options)).map((each) =>
    each.outcome === 'unknown' ? { ...each, outcome: options.ifUnknown ?? each.outcome } : each,
  )
  const verb = hanging.every(({ outcome }) => outcome === 'abort') ? 'Abort' : 'End'
  const question = `${hangingText(hanging, options)}${verb} ${counted(hanging.length, 'hanging transaction')}?`
  if (hanging.length > 0 && options.yes !== true && !(await confirmed(question))) return
  const ended: HangingTransaction[] = []
  try {
    for (const each of hanging) {
      if (each.outcome === 'unknown') {
        const reason =
          each.transactionalId === null
            ? "it may still be running: this user lacks Describe on transactional id '*'"
            : `${printable(each.transactionalId)} may have committed it before the rescue`
        note(
          `rookery: The transaction at offset ${each.startOffset} of ${partitionName(each)} stays open, because ` +
            `${reason}. Check its records, and add --if-unknown commit or --if-unknown abort`,
        )
        process.exitCode = exitCodes.error
      } else if (await endHanging(cluster, each, each.outcome)) ended.push(each)
    }
  } finally {
    await show(options, ended, () => (hanging.length > 0 && ended.length === 0 ? '' : hangingText(ended, options)))
    const commitCount = ended.filter(({ outcome }) => outcome === 'commit').length
    note(
      `${counted(ended.length - commitCount, 'hanging transaction')} aborted${commitCount > 0 ? `, ${commitCount} committed` : ''}`,
    )
  }
}

function checkOptions({ hanging, topic, ifUnknown }: AbortOptions): void {
  if (ifUnknown !== undefined && hanging !== true) throw new UsageError('--if-unknown requires --hanging')
  if (topic !== undefined && hanging !== true) throw new UsageError('--topic requires --hanging')
}

async function describeKnown(cluster: Cluster, ids: readonly string[]): Promise<readonly TransactionDescription[]> {
  const known: TransactionDescription[] = []
  for (const id of ids) {
    const described = await describeTransaction(cluster, id)
    if (described !== undefined) known.push(described)
    else {
      note(`rookery: There is no transactional id ${id}`)
      process.exitCode = exitCodes.error
    }
  }
  return known
}

async function search(cluster: Cluster, { topic: names, idle }: ListOptions): Promise<readonly HangingTransaction[]> {
  const topics =
    names === undefined ? await cluster.allTopics() : await Promise.all(names.map((name) => cluster.topic(name)))
  const topicPartitions = topics.flatMap(({ name, partitions }) =>
    partitions.map(({ partition }) => ({ topic: name, partition })),
  )
  return await findHanging(cluster, topicPartitions, idle * 60_000)
}

function hangingText(hanging: readonly HangingTransaction[], { idle }: ListOptions): string {
  if (hanging.length === 0)
    return `No hanging transactions${idle > 0 ? ` that are idle for ${idle} min (--idle)` : ''}\n`
  return table(
    [
      { title: 'PARTITION', value: (each) => partitionName(each) },
      { title: 'PRODUCER', value: (each) => each.producerId },
      { title: 'EPOCH', value: (each) => each.producerEpoch },
      { title: 'START OFFSET', value: (each) => each.startOffset },
      { title: 'LAST RECORD', value: (each) => agoText(each.lastTimestamp < 0 ? null : each.lastTimestamp) },
      { title: 'COORDINATOR STATE', value: (each) => each.coordinatorState },
      { title: 'OUTCOME', value: (each) => each.outcome },
    ],
    hanging,
  )
}

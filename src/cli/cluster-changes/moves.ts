/** Shows and runs the plans of `rebalance`, `brokers drain` and `topics alter --replication-factor`. */

import type { Cluster } from '../../client/engine/index.ts'
import { counted, partitionName, RookeryError, someOf } from '../../foundation/base/index.ts'
import {
  addedReplicas,
  type BrokerChange,
  bytesToCopy,
  changesReplicas,
  type Move,
  type MovePlan,
  type RunProgress,
  runMoves,
} from '../../operations/rebalance/index.ts'
import type { ClusterCommandOptions } from '../connection/connect.ts'
import { endSignals, exitCodeOfSignal, exitCodes } from '../exit.ts'
import {
  brokersText,
  durationText,
  note,
  Progress,
  show,
  sizeColumn,
  sizeText,
  table,
  write,
} from '../terminal/output.ts'

export interface MoveOptions extends ClusterCommandOptions {
  readonly execute?: boolean
  /** Bytes a second for each broker; false for no limit. */
  readonly throttle: number | false
  readonly batchSize: number
}

/** The state of the cluster does not allow the operation. Nothing was changed. */
export class UnsafeOperationError extends RookeryError {
  override readonly code = 'UNSAFE_OPERATION'
}

/** The text lists this many moves. JSON has all of them. */
const maxShownMoves = 20
/** A batch that has copied nothing for so long is reported. */
const stallMs = 60_000

/** Prints the plan, and runs it with `--execute`. Returns true if it ran to its end. */
export async function showAndRun(cluster: Cluster, plan: MovePlan, options: MoveOptions): Promise<boolean> {
  const { moves, brokers, offline } = plan
  const obstacle = obstacleOf(plan)
  const executed = options.execute === true && obstacle === undefined
  const result = { executed, brokers, moves, offline, copyBytes: bytesToCopy(moves) }
  if (options.json !== true) await write(planText(plan, options))
  for (const warning of warningsOf(plan)) note(`rookery: ${warning}`)
  const isComplete = executed && (await runPlan(cluster, plan, options))
  if (options.json === true) await show(options, { ...result, complete: isComplete }, () => '')
  if (obstacle !== undefined) throw new UnsafeOperationError(obstacle)
  if (!executed && moves.length > 0) note('Nothing was changed; --execute runs this plan')
  return isComplete
}

/** The reason why the plan cannot run, if any. */
export function obstacleOf({ awaitedBrokers, overfullBrokers }: MovePlan): string | undefined {
  if (awaitedBrokers.length > 0) {
    const advice = `Bring ${awaitedBrokers.length === 1 ? 'it' : 'them'} back, or include ${awaitedBrokers.join(',')} in \`rookery brokers drain\``
    return `The plan would wait for ${brokersText(awaitedBrokers)}, down or without a working disk. ${advice}`
  }
  if (overfullBrokers.length === 0) return undefined
  return `The plan needs more space than is free on ${brokersText(overfullBrokers)}. Add space or brokers, or delete records`
}

function warningsOf({ offline, narrowedPartitions }: MovePlan): string[] {
  return [
    ...(offline.length > 0 ? [`Offline partitions cannot be copied, and stay: ${someOf(offline)}`] : []),
    ...(narrowedPartitions > 0 ? [`${counted(narrowedPartitions, 'partition')} would be in fewer racks`] : []),
  ]
}

/** Internal topics have many partitions, and would fill the list. */
function isInternal({ topic }: Move): boolean {
  return topic.startsWith('__')
}

function planText({ brokers, moves }: MovePlan, { throttle }: MoveOptions): string {
  const change = (title: string, text: (load: BrokerChange['before']) => string | number) => ({
    title,
    value: ({ before, after }: BrokerChange) =>
      text(before) === text(after) ? `${text(before)}` : `${text(before)} -> ${text(after)}`,
  })
  const brokerTable = table(
    [
      { title: 'BROKER', value: ({ id }) => id },
      { title: 'RACK', value: ({ rack }) => rack },
      change('REPLICAS', ({ replicas }) => replicas),
      change('LEADERS', ({ leaders }) => leaders),
      change('SIZE', ({ bytes }) => sizeText(bytes)),
    ],
    brokers,
  )
  if (moves.length === 0) return `${brokerTable}\nNothing to move\n`
  const moveTable = table(
    [
      { title: 'PARTITION', value: partitionName },
      { title: 'FROM', value: ({ from }: Move) => from.join(',') },
      { title: 'TO', value: ({ to }) => to.join(',') },
      sizeColumn('COPIES', (move: Move) => (addedReplicas(move).length > 0 ? bytesToCopy([move]) : null)),
    ],
    moves.toSorted((left, right) => Number(isInternal(left)) - Number(isInternal(right))).slice(0, maxShownMoves),
  )
  const more = moves.length > maxShownMoves ? `and ${moves.length - maxShownMoves} more; --json lists all\n` : ''
  return `${brokerTable}\n${moveTable}${more}\n${summaryText(moves, throttle)}\n`
}

function summaryText(moves: readonly Move[], throttle: number | false): string {
  const copies = moves.flatMap((move) => addedReplicas(move).map((id) => ({ id, bytes: move.bytes })))
  const elections = moves.filter((move) => !changesReplicas(move)).length
  const running = moves.filter(({ isRunning }) => isRunning).length
  const parts = [
    `${counted(copies.length, 'replica')} to copy (${sizeText(bytesToCopy(moves))})`,
    ...(elections > 0 ? [`${elections} with only a new leader`] : []),
    ...(running > 0 ? [`${running} already running`] : []),
  ]
  const head = `${counted(moves.length, 'partition')} to change: ${parts.join(', ')}`
  if (copies.length === 0) return head
  if (throttle === false) return `${head}\nNo throttle`
  const received = [...Map.groupBy(copies, ({ id }) => id).values()].map((own) =>
    own.reduce((sum, { bytes }) => sum + bytes, 0),
  )
  const leastMs = (Math.max(...received) / throttle) * 1000
  const estimate = leastMs < 2000 ? '' : `, so it takes at least ${durationText(leastMs)}`
  return `${head}\nThrottle ${sizeText(throttle)}/s for each broker${estimate}`
}

/** Runs a plan with a progress bar. Returns false, with the exit code set, if a signal stopped it or partitions were skipped. */
export async function runPlan(cluster: Cluster, { moves }: MovePlan, options: MoveOptions): Promise<boolean> {
  const stopping = new AbortController()
  const stop = (signal: NodeJS.Signals) => stopping.abort(signal)
  for (const signal of endSignals) process.once(signal, stop)
  const progress = new Progress()
  try {
    const { doneMoves, skipped } = await runMoves(cluster, moves, {
      bytesPerSecond: options.throttle === false ? null : options.throttle,
      batchSize: options.batchSize,
      signal: stopping.signal,
      onNotice: note,
      onProgress: progressReporter(progress, moves),
    })
    if (stopping.signal.aborted) {
      note(`Interrupted after ${doneMoves} of ${counted(moves.length, 'partition')}. The current batch goes on.`)
      note('Run the command again to resume, or `rookery reassign cancel --all --remove-throttle` to stop the batch')
      process.exitCode = exitCodeOfSignal(stopping.signal.reason as NodeJS.Signals)
      return false
    }
    if (moves.length > 0) note(`${counted(doneMoves, 'partition')} changed`)
    if (skipped.length === 0) return true
    note(`rookery: Skipped ${someOf(skipped)}, whose replicas changed after the plan was made. Run the command again`)
    process.exitCode = exitCodes.error
    return false
  } finally {
    progress.clear()
    for (const signal of endSignals) process.off(signal, stop)
  }
}

/** Draws the bar on a terminal, and elsewhere prints a line for each batch. */
function progressReporter(progress: Progress, moves: readonly Move[]): (now: RunProgress) => void {
  const totalBytes = bytesToCopy(moves)
  let last = { copiedBytes: 0, doneMoves: 0, atMs: performance.now() }
  return ({ doneMoves, copiedBytes, moving }) => {
    const text = `${doneMoves} of ${counted(moves.length, 'partition')}, ${sizeText(copiedBytes)} copied`
    const share = totalBytes === 0 ? doneMoves / moves.length : copiedBytes / totalBytes
    if (progress.isShown) progress.show(() => text, share)
    else if (moving.length === 0 && doneMoves < moves.length) note(text)
    const atMs = performance.now()
    const isStalled = copiedBytes === last.copiedBytes && doneMoves === last.doneMoves
    if (isStalled && atMs - last.atMs < stallMs) return
    if (isStalled) {
      const advice = 'Check `rookery brokers list`, and that --throttle is above the rate of the producers'
      note(`rookery: No progress for ${durationText(stallMs)} with ${someOf(moving)}. ${advice}`)
    }
    last = { copiedBytes, doneMoves, atMs }
  }
}

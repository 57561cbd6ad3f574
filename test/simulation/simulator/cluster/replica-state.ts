/** Checks of the state that a replica keeps beside its records. They are for a cluster that is whole. */
import type { TopicConfig } from '../../../../src/foundation/config/index.ts'
import type { PartitionLog } from '../../../../src/storage/log/index.ts'
import type { LocalLog } from '../../../../src/storage/log/local-log.ts'
import { PropertyViolation } from '../checkers/checker.ts'

interface Replica {
  readonly node: string
  readonly log: PartitionLog
}

const limitOf = (value: number) => (Number.isFinite(value) ? value : -1)
const configOf = (log: PartitionLog) => (log as LocalLog).config

/** The settings that simulated admins change, as they write them. */
const settings: Readonly<Record<string, (config: TopicConfig) => unknown>> = {
  'retention.ms': ({ retentionMs }) => limitOf(retentionMs),
  'retention.bytes': ({ retentionBytes }) => limitOf(retentionBytes),
  'min.insync.replicas': ({ minInSyncReplicas }) => minInSyncReplicas,
  'max.message.bytes': ({ maxMessageBytes }) => maxMessageBytes,
  'remote.storage.enable': ({ remoteStorageEnable }) => remoteStorageEnable,
  'cleanup.policy': ({ cleanupPolicy }) => (['compact', 'delete'] as const).filter((each) => cleanupPolicy[each]),
}

export function checkSettings({ node, log }: Replica, overrides: ReadonlyMap<string, string>): void {
  for (const [key, read] of Object.entries(settings)) {
    const [actual, wanted] = [`${read(configOf(log))}`, overrides.get(key)]
    if (wanted === undefined || actual === wanted) continue
    const message = `${log.topic}-${log.partition} has ${key}=${actual} on ${node}, and ${wanted} in the metadata`
    throw new PropertyViolation("a log's settings equal the metadata", message)
  }
}

/** `mayForget`: nodes drop idle producers, each at its own time. */
export function compareProducers(one: Replica, other: Replica, mayForget: boolean): void {
  if (one.log.logEndOffset !== other.log.logEndOffset) return
  // A replica that was copied after batches had gone knows only the open transactions for certain.
  const hasAllBatches = [one, other].every(
    ({ log }) => log.localStartOffset === 0 && !configOf(log).cleanupPolicy.compact,
  )
  const [ours, theirs] = [producersOf(one.log, hasAllBatches), producersOf(other.log, hasAllBatches)]
  for (const producerId of new Set([...ours.keys(), ...theirs.keys()])) {
    const states = [ours.get(producerId), theirs.get(producerId)]
    if (states[0] === states[1]) continue
    if (mayForget && states.includes(undefined) && !states.join().includes('open')) continue
    const place = `Producer ${producerId} of ${one.log.topic}-${one.log.partition}`
    const message = `${place} has ${states[0] ?? 'no state'} on ${one.node}, and ${states[1] ?? 'no state'} on ${other.node}`
    throw new PropertyViolation('replicas agree on producers', message)
  }
}

function producersOf(log: PartitionLog, hasAllBatches: boolean): Map<number, string> {
  const states = new Map<number, string>()
  for (const { producerId, producerEpoch, lastSequence, transactionStartOffset } of log.activeProducers()) {
    const transaction = transactionStartOffset < 0 ? '' : `, open from ${transactionStartOffset}`
    if (hasAllBatches) states.set(producerId, `epoch ${producerEpoch}, sequence ${lastSequence}${transaction}`)
    else if (transactionStartOffset >= 0) states.set(producerId, 'an open transaction')
  }
  return states
}

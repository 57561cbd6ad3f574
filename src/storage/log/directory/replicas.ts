/**
 * The replicas of one log directory. Each has one entry, in one of these states:
 *
 *   open              it has a log, which is offline while the directory is
 *   arriving          a move is about to bring it here; the checkpoints have it already
 *   reopening         its directory recovers from a full disk, and has not loaded it again yet
 *   damaged           it lacks records that it had synced; the files stay until a repair
 *   outdated          another directory may have a newer log, or its topic id is being corrected
 *   awaiting-repair   it is not loaded, because the directory's journal was damaged
 *   foreign           its files are Kafka's or a newer release's
 *
 * The last four are called faulty. The transitions:
 *
 *   open         none, reopening, faulty -> open      created or loaded
 *   fail         none, reopening, faulty -> faulty    loading failed, or a repair lowered its checkpoints
 *   quarantine   open -> damaged, outdated            see `LogDirectory.quarantine`
 *   expect       none -> arriving                     a move begins its switch
 *   adopt        arriving -> open                     in the same turn as `release` in the source
 *   release      open -> none
 *   beginReopen  open -> reopening                    the result undoes it, if the disk fails again
 *   remove       any -> none                          deleted, cut to nothing, or its move failed
 *
 * `damage.ts` says when a damaged log stays open. Doubt is no state, but a mark that
 * outlasts the process: see `ReplicaMarks`.
 */

import { assert, type Uuid } from '../../../foundation/base/index.ts'
import type { TopicConfig } from '../../../foundation/config/index.ts'
import type { DamagedSegmentError, StorageError } from '../errors.ts'
import type { LogEnd } from '../integrity/last-batch.ts'
import type { LocalLog } from '../local-log.ts'
import type { KnownOffsets } from './known-offsets.ts'

export type StoredOffsets = Pick<LocalLog, 'recoveryPoint' | 'logStartToStore' | 'highWatermark' | 'cleanedOffset'> &
  Pick<KnownOffsets, 'isLogStartUnverified'>

export interface OpenReplica {
  readonly state: 'open'
  readonly log: LocalLog
  readonly topicId: Uuid
  /**
   * True once the log has its topic's settings. The broker's defaults may expire or compact records that the topic keeps,
   * and a node can wait for its metadata for any time.
   */
  isConfigured: boolean
  /** The latest settings. The log gets them once its mark is durable: see `ReplicaIntegrity.configure`. */
  wantedConfig: TopicConfig | undefined
  /** The first damage that a read or the scrubber found. */
  damage: DamagedSegmentError | undefined
  /** The last try to patch damage. `retryMs` is monotonic, and `damage` is the message of the error. */
  patch:
    | { readonly state: 'running' }
    | { readonly state: 'failed'; readonly retryMs: number }
    | { readonly state: 'done'; readonly damage: string }
    | undefined
  /** Start of the scrubber's last pass, in milliseconds since 1970. The marks get it only if the pass found nothing. */
  scrubbedMs: number | undefined
}

export interface FaultyReplica {
  readonly state: 'damaged' | 'outdated' | 'awaiting-repair' | 'foreign'
  readonly error: StorageError
  /** Undefined if unknown. */
  readonly topicId: Uuid | undefined
  /** Kept in the checkpoints, for a later run that can use the files. */
  readonly offsets: StoredOffsets
  /** See `LogDamage`. */
  readonly formerEnd?: LogEnd | undefined
}

type Replica = OpenReplica | FaultyReplica | { readonly state: 'arriving' | 'reopening'; readonly log: LocalLog }

/** `Replicas` without the transitions. */
export type ReplicaView = Pick<
  Replicas,
  'count' | 'has' | 'get' | 'opened' | 'log' | 'fault' | 'allOpened' | 'logs' | 'faults' | 'names'
>

const loadable = ['none', 'reopening', 'damaged', 'outdated', 'awaiting-repair', 'foreign'] as const

export class Replicas {
  /** By partition name. */
  #entries = new Map<string, Replica>()

  get count(): number {
    return this.#entries.size
  }

  stateOf(name: string): Replica['state'] | 'none' {
    return this.#entries.get(name)?.state ?? 'none'
  }

  /** True if the replica is open or faulty. */
  has(name: string): boolean {
    return this.get(name) !== undefined
  }

  get(name: string): OpenReplica | FaultyReplica | undefined {
    return this.opened(name) ?? this.fault(name)
  }

  opened(name: string): OpenReplica | undefined {
    const replica = this.#entries.get(name)
    return replica?.state === 'open' ? replica : undefined
  }

  log(name: string): LocalLog | undefined {
    return this.opened(name)?.log
  }

  fault(name: string): FaultyReplica | undefined {
    const replica = this.#entries.get(name)
    return replica !== undefined && 'error' in replica ? replica : undefined
  }

  allOpened(): [string, OpenReplica][] {
    return [...this.#entries].filter((entry): entry is [string, OpenReplica] => entry[1].state === 'open')
  }

  logs(): LocalLog[] {
    return [...this.#entries.values()].filter((replica) => replica.state === 'open').map(({ log }) => log)
  }

  faults(): [string, FaultyReplica][] {
    return [...this.#entries].filter((entry): entry is [string, FaultyReplica] => 'error' in entry[1])
  }

  /** Names of the open and the faulty replicas. */
  names(): string[] {
    return [...this.allOpened(), ...this.faults()].map(([name]) => name)
  }

  /** The name, offsets and topic id of every replica that has files here. */
  *stored(): Iterable<readonly [string, StoredOffsets, Uuid | undefined]> {
    for (const [name, replica] of this.#entries)
      if ('log' in replica && replica.log.hasFiles) yield [name, replica.log, replica.log.topicId]
    for (const [name, replica] of this.#entries) if ('error' in replica) yield [name, replica.offsets, replica.topicId]
  }

  open(name: string, log: LocalLog): OpenReplica {
    const unset = {
      isConfigured: false,
      wantedConfig: undefined,
      damage: undefined,
      patch: undefined,
      scrubbedMs: undefined,
    }
    return this.#become(name, loadable, { state: 'open', log, topicId: log.topicId, ...unset })
  }

  fail(name: string, fault: FaultyReplica): void {
    this.#become(name, loadable, fault)
  }

  quarantine(name: string, state: 'damaged' | 'outdated', error: StorageError): void {
    const log = this.log(name)
    assert(log !== undefined, 'only an open replica is quarantined')
    const formerEnd = { endOffset: log.logEndOffset, leaderEpoch: log.epochForOffset(log.logEndOffset - 1) }
    this.#become(name, ['open'], { state, error, topicId: log.topicId, offsets: log, formerEnd })
  }

  expect(name: string, log: LocalLog): void {
    this.#become(name, ['none'], { state: 'arriving', log })
  }

  adopt(name: string, replica: OpenReplica): void {
    this.#become(name, ['arriving'], replica)
  }

  release(name: string): OpenReplica {
    const replica = this.opened(name)
    assert(replica !== undefined, 'only an open replica moves')
    this.#entries.delete(name)
    return replica
  }

  beginReopen(): () => void {
    const before = new Map(this.#entries)
    for (const [name, { log }] of this.allOpened()) this.#become(name, ['open'], { state: 'reopening', log })
    return () => {
      this.#entries = before
    }
  }

  remove(name: string): void {
    this.#entries.delete(name)
  }

  #become<Next extends Replica>(name: string, from: readonly (Replica['state'] | 'none')[], next: Next): Next {
    const state = this.stateOf(name)
    assert(from.includes(state), `a replica that is ${state} does not become ${next.state}`)
    // Entries are visited in the order in which they reached their state.
    if (state !== next.state) this.#entries.delete(name)
    this.#entries.set(name, next)
    return next
  }
}

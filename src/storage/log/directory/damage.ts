/**
 * The response to damaged records. Steps 2 to 4 follow only if the patch fails, or has no source:
 *
 *   1. patch         The range is copied from another replica or from the store, and written in place. No record is
 *                   removed, and the replica keeps its role. Reads of the range get a retriable error meanwhile.
 *   2. wait         The replica stays open while its partition can't spare it. Only reads of the range fail, and each
 *                   such read begins at 1 again. The only replica of a partition stays in this step.
 *   3. quarantine   The replica goes offline, and leaves the ISR.
 *   4. repair       A patch is tried again. Otherwise the log is cut before the damage, once it is outside ISR and ELR,
 *                   and copied from the leader.
 *
 * A replica that a load or a half-done truncation finds damaged is offline at once, and waits for 4. So is one whose files were
 * removed while its disk was full, but that one needs no cut, and opens as soon as it is outside ISR and ELR.
 *
 * A replica that lacks whole segments is set aside and copied again. It opens without them only if the other replicas lack those
 * records too, or if it is elected as the fullest one.
 *
 * A move between directories copies bytes without checking them, so it neither finds damage nor stops for it:
 * - In 1 and 2 it goes on. After a patch it compares its copy again. If it ends first, the damage moves with the log.
 * - In 3 it is cancelled and its copy removed. The replica is repaired where it is, and the move must be requested again.
 * - After damage that a load has found, the copy stays. The move resumes after the repair, unless that leaves no log.
 */

import { join } from 'node:path'
import { messageOf, partitionName, type TopicPartition } from '../../../foundation/base/index.ts'
import { BatchView } from '../../../foundation/protocol/index.ts'
import type { LogEnvironment } from '../environment.ts'
import {
  type DamagedSegmentError,
  RemovedFilesError,
  type RemovedRange,
  RemovedSegmentsError,
  type StorageError,
  soundEndOf,
  storageErrorOf,
} from '../errors.ts'
import { type BatchSource, type Patch, patchOfDirectory, patchOfSegment } from '../integrity/patch.ts'
import type { LocalLog } from '../local-log.ts'
import type { LogManagerListener } from '../manager-types.ts'
import { segmentFileName } from '../segments/partition-files.ts'
import type { LogDirectory } from './log-directory.ts'
import type { LogMoves } from './moving/log-moves.ts'
import type { ReplicaIntegrity } from './replica-integrity.ts'
import type { OpenReplica } from './replicas.ts'

/** Every read of a damaged range reports it, so a patch that has failed waits this long for the next try. */
const patchPauseMs = 1000
/** The pause after a cut that had no room for its copy. */
const roomPauseMs = 30_000

interface DamageOptions {
  readonly environment: LogEnvironment
  readonly directories: readonly LogDirectory[]
  readonly integrity: ReplicaIntegrity
  readonly moves: LogMoves
  /** Undefined once the manager is closed. */
  listener(): LogManagerListener | undefined
  /** Runs `work` after the other changes of the partition. */
  inTurn(name: string, work: () => Promise<void>): Promise<void>
}

export class DamageResponse {
  readonly #options: DamageOptions
  /** The monotonic time of the next try, for damage whose cut had no room. */
  readonly #retryMs = new WeakMap<StorageError, number>()

  constructor(options: DamageOptions) {
    this.#options = options
  }

  /** A read or the scrubber has found damage. Returns true if the log is being patched. */
  onDamage(directory: LogDirectory, log: TopicPartition, error: DamagedSegmentError): boolean {
    const { environment, integrity, listener } = this.#options
    const name = partitionName(log.topic, log.partition)
    const replica = directory.replicas.opened(name)
    if (replica?.log !== log) return false
    if (replica.damage === undefined) {
      replica.damage = error
      integrity.countDamaged()
    }
    if (replica.patch?.state === 'running') return true
    const { patch } = replica
    // Damage that returns after a patch comes from a disk that doesn't keep what is written.
    const isInVain =
      patch?.state === 'done'
        ? patch.damage === error.message
        : (patch?.retryMs ?? 0) > environment.platform.clock.monotonic()
    const sources = isInVain || !replica.log.isOnline ? [] : (listener()?.sourcesOf?.(log.topic, log.partition) ?? [])
    if (sources.length === 0) this.#quarantine(directory, name, replica.log, error)
    else void this.#patch(directory, name, replica, error, sources)
    return sources.length > 0
  }

  async #patch(
    directory: LogDirectory,
    name: string,
    replica: OpenReplica,
    error: DamagedSegmentError,
    sources: readonly BatchSource[],
  ): Promise<void> {
    const { environment, integrity } = this.#options
    replica.patch = { state: 'running' }
    const outcome = await this.#patchOpen(name, replica.log, error, sources).catch((cause: unknown) => {
      if (replica.log.isOnline) environment.logger.warn({ partition: name, error: messageOf(cause) }, 'patch failed')
      return 'failed' as const
    })
    if (outcome === 'failed') {
      replica.patch = { state: 'failed', retryMs: environment.platform.clock.monotonic() + patchPauseMs }
      return this.#quarantine(directory, name, replica.log, error)
    }
    replica.patch = outcome === 'patched' ? { state: 'done', damage: error.message } : undefined
    replica.damage = undefined
    // The scrubber stops at the first damage in a segment, and there may be more.
    replica.scrubbedMs = 0
    integrity.countDamaged()
  }

  /** 'changed': a removal or a move has rewritten the log meanwhile. The next read reports any damage that is left. */
  async #patchOpen(name: string, log: LocalLog, error: DamagedSegmentError, sources: readonly BatchSource[]) {
    const { environment } = this.#options
    const { rewrites } = await log.withFiles(async (store) => ({ rewrites: store.rewrites }))
    const segment = log.segments.find((each) => each.log.path === error.path)
    // A truncation leaves the last segment. One that has lost its last batches is damaged at its end.
    if (segment === undefined || (segment === log.segments.at(-1) && error.position >= segment.sizeBytes))
      return 'changed'
    const patch = await patchOfSegment(environment, segment, error.position, (at) => log.epochForOffset(at), sources)
    return await log.exclusive(async (store) => {
      if (store.rewrites !== rewrites || !store.segments.includes(segment)) return 'changed'
      if (patch === undefined) return 'failed'
      await store.overwrite(segment, patch.bytes, patch.position)
      this.#notePatched(name, error.path, patch)
      return 'patched'
    })
  }

  #quarantine(directory: LogDirectory, name: string, log: LocalLog, error: DamagedSegmentError): void {
    const { integrity, moves, listener, inTurn } = this.#options
    if (log.isReadable && listener()?.canSpare?.(log.topic, log.partition) !== true) return
    const quarantine = async () => {
      if (directory.replicas.log(name) !== log || !directory.isOnline) return
      await moves.forget(name)
      // If the move has ended first, the next read reports the damage in the other directory.
      if (directory.replicas.log(name) !== log) return
      await directory.quarantine(name, 'damaged', error)
      const damage = integrity.damageOf(name)
      if (damage !== undefined) listener()?.onDamaged?.(damage)
    }
    inTurn(name, quarantine).catch((cause: unknown) => directory.fail(storageErrorOf(cause, directory.path)))
  }

  /** See `LogManager.repair`. */
  async repair({ topic, partition }: TopicPartition, isEligible: () => boolean): Promise<void> {
    const { environment, directories, integrity, listener } = this.#options
    const { clock } = environment.platform
    const name = partitionName(topic, partition)
    const directory = directories.find(({ replicas }) => replicas.fault(name)?.state === 'damaged')
    if (directory === undefined) return
    if (clock.monotonic() < (this.#retryMs.get(directory.replicas.fault(name)!.error) ?? 0)) return
    const sources = listener()?.sourcesOf?.(topic, partition) ?? []
    await directory.guard(async () => {
      await directory.checkDamagedFiles(name)
      const { error } = directory.replicas.fault(name)!
      if (error instanceof RemovedFilesError) {
        if (!isEligible()) await directory.acceptRemoval(name)
      } else if (error instanceof RemovedSegmentsError && (await areAllLost(error.remains.removed, sources))) {
        if (!isEligible()) await directory.acceptRemoval(name, true)
      } else if (sources.length === 0 || !(await this.#patchFaulty(directory, name, sources))) {
        if ((await directory.repair(name, isEligible())) !== 'no-room') return
        this.#retryMs.set(directory.replicas.fault(name)!.error, clock.monotonic() + roomPauseMs)
        const fields = { partition: name, directory: directory.path }
        environment.logger.warn(
          fields,
          'damaged replica stays offline until its disk has room for a copy of the cut records',
        )
      }
    })
    integrity.countDamaged()
  }

  /** Returns true if the replica loads now, or has its next damage further on. */
  async #patchFaulty(directory: LogDirectory, name: string, sources: readonly BatchSource[]): Promise<boolean> {
    const { environment } = this.#options
    const { error, offsets } = directory.replicas.fault(name)!
    const start = soundEndOf(error)
    const directoryPath = join(directory.path, name)
    const patch = start && (await patchOfDirectory(environment, directoryPath, start, offsets.recoveryPoint, sources))
    if (start === undefined || patch === undefined) return false
    const path = join(directoryPath, segmentFileName(start.segment, 'log'))
    const file = await environment.platform.files.open(path, 'write')
    await file
      .write([patch.bytes], patch.position)
      .then(() => file.sync())
      .finally(() => file.close())
    this.#notePatched(name, path, patch)
    directory.marks.checkFrom(name, start.segment)
    await directory.reload(name)
    const next = directory.replicas.fault(name)
    return next === undefined || (soundEndOf(next.error)?.endOffset ?? -1) > start.endOffset
  }

  #notePatched(partition: string, file: string, { position, bytes }: Patch): void {
    const { metrics, logger } = this.#options.environment
    metrics.repairs.value++
    logger.warn({ partition, file, position, bytes: bytes.length }, 'damaged batches replaced with a sound copy')
  }
}

/** True if the first source that answers has no batch in any of the ranges. A new copy would then only fill the disk again. */
async function areAllLost(removed: readonly RemovedRange[], sources: readonly BatchSource[]): Promise<boolean> {
  for (const { startOffset, endOffset } of removed) {
    let batches: Buffer | undefined
    for (const source of sources) if (!batches?.length) batches = await source(startOffset)
    if (!batches?.length || new BatchView(batches).baseOffset < endOffset) return false
  }
  return true
}

/**
 * Keeps the logs' recovery points up to date between two checkpoints.
 *
 * Recovery takes a bad batch above the recovery point for a torn tail, and cuts it off. The checkpoint of recovery points is
 * stored only about once a minute. Say that it has offset 1,000, and the log was synced up to 9,000 before a crash. Damage at
 * offset 2,000 would then pass for a torn tail, and 7,000 acknowledged records would be cut.
 *
 * Storing the checkpoint after each sync would add a second sync to every commit. So instead, a note is written right after a
 * segment's sync, and is never synced itself. A note survives the death of the process, but may be lost with the power. It is
 * never too high, because it is written after the fact, and is removed before a truncation or a deletion could outdate it. A
 * lost note only means that recovery goes by the checkpoint.
 *
 * A file `sync-notes-<thread>.<number>` has one slot for each log. Numbers are little-endian.
 *
 *   crc         uint32    CRC-32 of the rest
 *   offset      float64   the recovery point
 *   name size   uint16
 *   name        ASCII     `<topic>-<partition>`
 */
import { join } from 'node:path'
import { type Offset, partitionName, type TopicPartition } from '../../../foundation/base/index.ts'
import { FileError, type FileHandle, type Files, isDiskFull } from '../../../foundation/platform/index.ts'
import { crc32 } from '../../../foundation/protocol/index.ts'
import { recoveryPointFile } from '../directory/checkpoint-files.ts'
import { type CheckpointLine, readOffsets, writeOffsets } from '../directory/offset-checkpoints.ts'
import type { LogShare } from '../log-share.ts'
import { isSyncNotesFile, type Remover, removeOwnFile } from '../own-files.ts'

/** Room for the longest name. */
const slotBytes = 288
const nameAt = 14
const maxFileBytes = 256 * 1024 * 1024

type Environment = Remover & { readonly share?: LogShare | undefined }

interface Slot {
  readonly position: number
  readonly bytes: Buffer
}

/** The notes of one thread in one directory. */
export class SyncNotes {
  readonly #environment: Environment
  readonly #directory: string
  readonly #slots = new Map<TopicPartition, Slot>()
  /** Paths of the files that the next checkpoint replaces. */
  readonly #paths = new Set<string>()
  #file: FileHandle | undefined
  #fileCount = 0

  constructor(environment: Environment, directory: string) {
    this.#environment = environment
    this.#directory = directory
  }

  /** One small write into the page cache. A failure costs only the note: the logs report the faults of their disk. */
  note(log: TopicPartition & { readonly recoveryPoint: Offset }): void {
    if (this.#environment.platform.files.isVolatile) return
    const { bytes, position } = this.#slots.get(log) ?? this.#newSlot(log)
    bytes.writeDoubleLE(log.recoveryPoint, 4)
    bytes.writeUInt32LE(crc32(bytes.subarray(4)), 0)
    try {
      this.#file ??= this.#open()
      this.#file.writeSync([bytes], position)
    } catch (error) {
      if (!(error instanceof FileError)) throw error
    }
  }

  /**
   * Runs `save`, which stores the recovery points of this moment, and then removes the notes so far, durably. So a note
   * never outlives a truncation or a deletion. Calls must not overlap.
   */
  async replaceBy(save: () => Promise<void>): Promise<void> {
    const paths = [...this.#paths]
    this.close()
    await save()
    if (paths.length === 0) return
    for (const path of paths) await removeOwnFile(this.#environment, path)
    await this.#environment.platform.files.syncDirectory(this.#directory)
    for (const path of paths) this.#paths.delete(path)
  }

  /** The next note begins a new file. */
  close(): void {
    const file = this.#file
    this.#file = undefined
    this.#slots.clear()
    this.#fileCount++
    try {
      file?.closeSync()
    } catch {
      // A note may be lost, so a failed close is harmless.
    }
  }

  #open(): FileHandle {
    const { platform, share } = this.#environment
    const path = join(this.#directory, `sync-notes-${share?.index ?? 0}.${this.#fileCount}`)
    this.#paths.add(path)
    return platform.files.openSync(path, 'create')
  }

  #newSlot(log: TopicPartition): Slot {
    const name = partitionName(log.topic, log.partition)
    const slot = { position: this.#slots.size * slotBytes, bytes: Buffer.alloc(nameAt + name.length) }
    slot.bytes.writeUInt16LE(slot.bytes.write(name, nameAt, 'latin1'), nameAt - 2)
    this.#slots.set(log, slot)
    return slot
  }
}

/** Raises the recovery points of a directory's checkpoint, by partition name, to its notes. Returns the same map. */
export async function raiseBySyncNotes(
  files: Files,
  directory: string,
  lines: Map<string, CheckpointLine>,
): Promise<Map<string, CheckpointLine>> {
  for (const path of await notesIn(files, directory)) {
    const content = (await files.readFile(path, maxFileBytes)) ?? Buffer.alloc(0)
    for (let at = 0; at + nameAt <= content.length; at += slotBytes) {
      const slot = content.subarray(at, at + nameAt + content.readUInt16LE(at + nameAt - 2))
      if (slot.length === nameAt || slot.readUInt32LE(0) !== crc32(slot.subarray(4))) continue
      const name = slot.toString('latin1', nameAt)
      const line = lines.get(name)
      lines.set(name, { ...line, offset: Math.max(line?.offset ?? 0, slot.readDoubleLE(4)) })
    }
  }
  return lines
}

/** Moves the notes of an earlier run into the checkpoint. A full disk starts without them. */
export async function adoptSyncNotes(environment: Remover, directory: string): Promise<void> {
  const { files } = environment.platform
  const paths = await notesIn(files, directory)
  if (paths.length === 0) return
  const stored = await readOffsets(files, directory, recoveryPointFile)
  const lines = await raiseBySyncNotes(files, directory, stored)
  await writeOffsets(files, directory, recoveryPointFile, lines).catch((error: unknown) => {
    if (!isDiskFull(error)) throw error
  })
  for (const path of paths) await removeOwnFile(environment, path)
  await files.syncDirectory(directory)
}

async function notesIn(files: Files, directory: string): Promise<string[]> {
  const entries = (await files.list(directory)) ?? []
  return entries
    .filter(({ name, kind }) => kind === 'file' && isSyncNotesFile(name))
    .map(({ name }) => join(directory, name))
}

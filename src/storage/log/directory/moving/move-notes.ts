import { join } from 'node:path'
import { Coalesced, type Uuid, zeroUuid } from '../../../../foundation/base/index.ts'
import type { Files } from '../../../../foundation/platform/index.ts'
import type { DirectoryFiles } from '../../log-share.ts'
import { damagedLine, readLines } from '../checkpoint-files.ts'

const fileName = 'log-move-checkpoint'
const version = 1

interface MoveNote {
  /** Set during a move: the id in the name of the directory into which this log directory's replica is being copied. */
  readonly copyId?: string | undefined
  /**
   * The other directory of a move. It may have a newer log of the partition, or a note that names the next directory.
   * A start follows these notes, so that it does not serve an outdated log while the directory with the newer one is
   * offline. `zeroUuid` stands for a directory that is not known.
   */
  readonly peer?: Uuid | undefined
}

/** A directory's `log-move-checkpoint`, with lines `<topic> <partition> <copy id or -> [to <peer>]`. */
export class MoveNotes {
  readonly #notes = new Map<string, MoveNote>()
  readonly #saves: Coalesced
  #changes = 0
  #savedChanges = 0

  /** `guard` runs each write, and takes the directory offline if it fails. */
  constructor(files: Pick<DirectoryFiles, 'saveLines'>, guard: (write: () => Promise<void>) => Promise<void>) {
    const write = async () => {
      const changes = this.#changes
      const lines = [...this.#notes].map(([name, { copyId = '-', peer }]) => {
        return `${name.replace(/-(\d+)$/, ' $1')} ${copyId}${peer === undefined ? '' : ` to ${peer}`}`
      })
      await files.saveLines({ name: fileName, version, isRemovedIfEmpty: true }, lines)
      this.#savedChanges = changes
    }
    this.#saves = new Coalesced(() => guard(write))
  }

  /** Version 0 also has `<copy id> from <peer>` in the target, and `-` without a peer after a move. */
  async read(files: Files, directory: string, isOwn: (name: string) => boolean): Promise<void> {
    const path = join(directory, fileName)
    for (const line of await readLines(files, path, version)) {
      const match = /^(\S+) (\d{1,10}) (\S+)(?: (to|from) (\S{22}))?$/.exec(line)
      if (match === null) throw damagedLine(path, line)
      const copyId = match[3] === '-' || match[4] === 'from' ? undefined : match[3]
      const peer = (match[5] as Uuid | undefined) ?? (copyId === undefined ? zeroUuid : undefined)
      const name = `${match[1]}-${match[2]}`
      if (isOwn(name)) this.#notes.set(name, { copyId, peer })
    }
  }

  names(): string[] {
    return [...this.#notes.keys()]
  }

  get(name: string): MoveNote | undefined {
    return this.#notes.get(name)
  }

  /** Durable when it resolves. Undefined removes the note. */
  async set(name: string, note: MoveNote | undefined): Promise<void> {
    if (note !== undefined) this.#notes.set(name, note)
    else if (!this.#notes.delete(name)) return
    this.#changes++
    await this.save()
  }

  /** Removes a note of a directory that is offline. `save` must follow before the directory is online again. */
  forget(name: string): void {
    if (this.#notes.delete(name)) this.#changes++
  }

  get hasUnsavedChanges(): boolean {
    return this.#savedChanges < this.#changes
  }

  /** Makes all changes so far durable. Writes nothing if there are none. */
  async save(): Promise<void> {
    if (this.hasUnsavedChanges) await this.#saves.run()
  }
}

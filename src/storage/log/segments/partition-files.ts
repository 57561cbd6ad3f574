import { join } from 'node:path'
/** The names of a segment's files, and the listing of a partition's directory by those names. */
import type { Offset } from '../../../foundation/base/index.ts'
import type { Files } from '../../../foundation/platform/index.ts'

/** Extensions of the files that come and go with a segment. */
export const segmentExtensions = ['log', 'index', 'timeindex', 'timecheck', 'txnindex', 'txnsum', 'snapshot'] as const
const indexExtensions: readonly string[] = ['index', 'timeindex', 'txnindex']

/** The parts of a file name such as `00000000000000000500.log.swap`. */
interface SegmentFileName {
  readonly baseOffset: Offset
  /** Everything after the first dot, such as `log.swap`. */
  readonly extension: string
}

/** All files of a segment share one name: the base offset in 20 digits. */
export function segmentFileName(baseOffset: Offset, extension: string): string {
  return `${String(baseOffset).padStart(20, '0')}.${extension}`
}

/** Undefined for a name that doesn't begin with an offset. Accepts any extension. */
export function parseSegmentFileName(name: string): SegmentFileName | undefined {
  const match = /^(\d{20})\.(.+)$/.exec(name)
  return match === null ? undefined : { baseOffset: Number(match[1]), extension: match[2]! }
}

/** The files of a partition's directory at one moment. All lists of offsets are ascending. */
export class PartitionFiles {
  /** Sorted. Includes the names that belong to no segment. */
  readonly names: readonly string[]
  readonly #offsets = new Map<string, Set<Offset>>()

  constructor(names: readonly string[]) {
    this.names = names.toSorted()
    for (const name of this.names) {
      const parsed = parseSegmentFileName(name)
      if (parsed === undefined) continue
      const offsets = this.#offsets.get(parsed.extension) ?? new Set()
      this.#offsets.set(parsed.extension, offsets.add(parsed.baseOffset))
    }
  }

  /** A directory that doesn't exist has no files. */
  static async list(files: Pick<Files, 'list'>, directory: string): Promise<PartitionFiles> {
    return new PartitionFiles(((await files.list(directory)) ?? []).map(({ name }) => name))
  }

  /** Base offsets of the `.log` files. */
  get segments(): Offset[] {
    return this.offsetsOf('log')
  }

  /** Offsets of the producer snapshots. */
  get snapshots(): Offset[] {
    return this.offsetsOf('snapshot')
  }

  /** Base offsets of the segments that have an index file but no `.log` file. */
  get orphans(): Offset[] {
    const indexed = new Set(indexExtensions.flatMap((extension) => this.offsetsOf(extension)))
    return [...indexed].filter((baseOffset) => !this.has(baseOffset, 'log')).sort((a, b) => a - b)
  }

  /** Names of a segment's offset, time and transaction indexes, as far as they exist. */
  indexesOf(baseOffset: Offset): string[] {
    const present = indexExtensions.filter((extension) => this.has(baseOffset, extension))
    return present.map((extension) => segmentFileName(baseOffset, extension))
  }

  offsetsOf(extension: string): Offset[] {
    return [...(this.#offsets.get(extension) ?? [])]
  }

  has(baseOffset: Offset, extension: string): boolean {
    return this.#offsets.get(extension)?.has(baseOffset) === true
  }
}

/** True unless all of the segments with these base offsets are empty. */
export async function hasRecords(files: Files, directory: string, baseOffsets: readonly Offset[]): Promise<boolean> {
  const stats = await Promise.all(baseOffsets.map((base) => files.stat(join(directory, segmentFileName(base, 'log')))))
  return stats.some((stat) => (stat?.sizeBytes ?? 0) > 0)
}

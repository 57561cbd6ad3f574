import type { Offset } from '../../../base/index.ts'
import { crc32c } from '../../../protocol/index.ts'
import { ArchiveError } from './errors.ts'

const version = 1

/** All that a backup holds of a cluster beside its records. It has no password. */
export interface Snapshot {
  readonly clusterId: string
  /** The slices have all records that were committed before this time. */
  readonly timeMs: number
  readonly topics: readonly SnapshotTopic[]
  readonly groups: readonly {
    readonly groupId: string
    readonly commits: readonly {
      readonly topic: string
      readonly partition: number
      readonly offset: Offset
      readonly metadata: string | null
    }[]
  }[]
  /** These three are null if the cluster didn't tell. They have the shapes of the command line's JSON. */
  readonly acls: readonly object[] | null
  readonly quotas: readonly object[] | null
  readonly users: readonly string[] | null
}

export interface SnapshotTopic {
  readonly name: string
  readonly topicId: string
  /** Older than the snapshot's time if a later backup did not select this topic. */
  readonly timeMs: number
  readonly settings: Readonly<Record<string, string>>
  /** The slices of `generation` cover these offsets without a hole. `endOffset` is exclusive. */
  readonly partitions: readonly {
    readonly generation: number
    readonly startOffset: Offset
    readonly endOffset: Offset
  }[]
}

/** The checksum covers the compact JSON of `snapshot`, so a file that an editor or git has reformatted stays valid. */
export function encodeSnapshot(snapshot: Snapshot): Buffer {
  return Buffer.from(`${JSON.stringify({ version, crc32c: checksumOf(snapshot), snapshot })}\n`)
}

/** Throws `ArchiveError`. */
export function decodeSnapshot(key: string, content: Buffer): Snapshot {
  let file: { readonly version?: unknown; readonly crc32c?: unknown; readonly snapshot?: Snapshot } | null
  try {
    file = JSON.parse(new TextDecoder().decode(content))
  } catch {
    throw new ArchiveError(`${key} is damaged: it is not JSON`)
  }
  if (typeof file?.version === 'number' && file.version > version) {
    throw new ArchiveError(
      `${key} has backup format ${file.version}, and this release reads ${version}. Use a newer release`,
    )
  }
  if (file?.snapshot === undefined || file.crc32c !== checksumOf(file.snapshot)) {
    throw new ArchiveError(`${key} is damaged: its checksum is wrong`)
  }
  return file.snapshot
}

function checksumOf(snapshot: Snapshot): number {
  return crc32c(Buffer.from(JSON.stringify(snapshot)))
}

import type { Offset } from '../../../foundation/base/index.ts'
import { crc32c } from '../../../foundation/protocol/index.ts'
import type { SharePosition } from '../../copy/index.ts'
import { ArchiveError, DamagedObjectError } from './errors.ts'

const version = 2

/** All that a backup holds of a cluster beside its records. It has no password. */
export interface Snapshot {
  readonly clusterId: string
  /** The start of the backup that wrote it. */
  readonly timeMs: number
  /** Null in format 1, which has none of the fields that `upgraded` adds. */
  readonly finishedMs: number | null
  /** The keys of the snapshots that were merged into this one. */
  readonly previous: readonly string[]
  /** The longest `--keep` that was given since it was last shortened; null if none was. */
  readonly keep: { readonly ms: number; readonly shortenedMs: number } | null
  /** No snapshot after this time has expired. */
  readonly keptFromMs: number
  readonly topics: readonly SnapshotTopic[]
  /** Topics whose deletion the cluster has confirmed. Only their slices may all expire. */
  readonly deletedTopics: readonly { readonly name: string; readonly topicId: string; readonly timeMs: number }[]
  /** The ids of the missing topics whose logs brokers have set aside. Releases up to 0.11 lack this field and the next. */
  readonly setAsideIds?: readonly string[]
  /** The keys of earlier snapshots that could not be read. They may have a longer `keep`, so each run tries them again. */
  readonly unread?: readonly string[]
  /** Topics of the cluster that no backup has saved. */
  readonly unsavedTopics: readonly string[]
  /** Ids of some topics of the cluster, internal ones first. A cluster that has none of them has lost its data. */
  readonly witnessIds: readonly string[]
  readonly groups: readonly {
    readonly groupId: string
    readonly commits: readonly {
      readonly topic: string
      readonly partition: number
      readonly offset: Offset
      readonly metadata: string | null
    }[]
  }[]
  /** They let the next run skip unchanged groups: see `unchanged-groups.ts`. Releases up to 0.14 ignore this field. */
  readonly groupMarks?: { readonly timeMs: number; readonly partitions: readonly (string | null)[] }
  readonly shareGroups: readonly { readonly groupId: string; readonly positions: readonly SharePosition[] }[]
  /** The `clusterParts` are null if the cluster never told. ACLs and quotas have the shapes of the command line's JSON. */
  readonly acls: readonly object[] | null
  readonly quotas: readonly object[] | null
  readonly users: readonly string[] | null
  readonly groupSettings: readonly { readonly groupId: string; readonly settings: Record<string, string> }[] | null
  /** Only the keys, since a value may be secret. */
  readonly brokerSettings: readonly string[] | null
  /** The time at which each of the `clusterParts` was read. */
  readonly readTimes: Readonly<Partial<Record<ClusterPart, number>>>
  /** Sentences that name what the backup's user could not read. */
  readonly leftOut: readonly string[]
}

export const clusterParts = ['acls', 'quotas', 'users', 'groupSettings', 'brokerSettings'] as const
export type ClusterPart = (typeof clusterParts)[number]

export interface SnapshotTopic {
  readonly name: string
  readonly topicId: string
  /** The slices have all records that were committed before this time. It is older than a snapshot that left the topic out. */
  readonly timeMs: number
  readonly settings: Readonly<Record<string, string>>
  /** As `key=value`. Format 1 lacks this field and the next. */
  readonly skippedSettings?: readonly string[]
  readonly replicationFactor?: number
  /** Compaction has taken no key from `partitions`. Releases up to 0.12 did not see to that, and lack this field. */
  readonly hasAllKeys?: boolean
  readonly partitions: readonly PartitionRange[]
  /** The oldest first. Missing if there are none. */
  readonly losses?: readonly Loss[]
}

/** A generation with records that the cluster has lost. It does not expire. `lost-records.ts` has the rules. */
export interface Loss extends PartitionRange {
  readonly partition: number
  /** A restore to this time takes this generation, even if all snapshots from before the loss have expired. */
  readonly untilMs: number
  /** The partition still has the generation's last batch, so nothing shows when the lost keys are back. */
  readonly isOfKeys?: boolean
}

/** The slices of `generation` cover these offsets without a hole. `endOffset` is exclusive. */
export interface PartitionRange {
  readonly generation: number
  readonly startOffset: Offset
  readonly endOffset: Offset
}

/** The checksum covers the compact JSON of `snapshot`, so a file that an editor or git has reformatted stays valid. */
export function encodeSnapshot(snapshot: Snapshot): Buffer {
  const json = Buffer.from(JSON.stringify(snapshot))
  return Buffer.concat([headOf(crc32c(json)), json, tail])
}

const headOf = (checksum: number) => Buffer.from(`{"version":${version},"crc32c":${checksum},"snapshot":`)
const tail = Buffer.from('}\n')

/** The contents of the object at `formatMarkerKey`. */
export function encodeFormatMarker(): Buffer {
  return Buffer.from(
    `${JSON.stringify({ version, note: 'This is no snapshot. It stops releases that read format 1' })}\n`,
  )
}

/** Throws `DamagedObjectError`, and `ArchiveError` for a newer format. */
export function decodeSnapshot(key: string, content: Buffer): Snapshot {
  let file: { readonly version?: unknown; readonly crc32c?: unknown; readonly snapshot?: Snapshot } | null
  try {
    file = JSON.parse(new TextDecoder().decode(content))
  } catch {
    throw new DamagedObjectError(`${key} is damaged: it is not JSON`)
  }
  if (typeof file?.version === 'number' && file.version > version) {
    throw new ArchiveError(
      `${key} has backup format ${file.version}, and this release reads ${version}. Use a newer release`,
    )
  }
  if (file?.snapshot === undefined || !hasChecksum(content, file.snapshot, file.crc32c)) {
    throw new DamagedObjectError(`${key} is damaged: its checksum is wrong`)
  }
  return file.snapshot.finishedMs === undefined ? upgraded(file.snapshot) : file.snapshot
}

function upgraded(snapshot: Snapshot): Snapshot {
  const { timeMs, topics } = snapshot
  return {
    ...snapshot,
    finishedMs: null,
    previous: [],
    keep: null,
    keptFromMs: 0,
    deletedTopics: [],
    unsavedTopics: [],
    witnessIds: topics.map(({ topicId }) => topicId),
    shareGroups: [],
    groupSettings: null,
    brokerSettings: null,
    readTimes: { acls: timeMs, quotas: timeMs, users: timeMs },
    leftOut: ['Share groups and group settings are not in a snapshot of format 1'],
  }
}

/** Only a reformatted file needs its snapshot to be serialized again. */
function hasChecksum(content: Buffer, snapshot: Snapshot, checksum: unknown): boolean {
  if (typeof checksum !== 'number') return false
  const json = content.subarray(headOf(checksum).length, -tail.length)
  return crc32c(json) === checksum || crc32c(Buffer.from(JSON.stringify(snapshot))) === checksum
}

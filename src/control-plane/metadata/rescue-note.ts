/**
 * The note of the last quorum rescue. As in `tiered-store.ts`, it is the settings of a broker resource whose name is no broker id,
 * so earlier releases keep it and ignore it. A rescue writes these keys:
 *
 *     time              when the rescue ran, in milliseconds since 1970
 *     retention         the time until which retention and compaction pause
 *     voter.<id>        the last address of a former voter that has not got its vote back
 *     survivor.<id>     the broker has its logs from before the rescue
 *     awaited.<id>      that survivor has not served since
 *
 * After a restore of older metadata, the controller writes `retention` and:
 *
 *     seen.<id>         the number of changes that the broker had seen before the restore (see `history.ts`)
 */
import type { BrokerId } from '../../foundation/base/index.ts'
import type { MetadataImage } from './image.ts'
import type { MetadataRecord } from './records.ts'

export const rescueResource = { resourceType: 'broker', resourceName: 'rescue' } as const
export const retentionPauseKey = 'retention'
export const defaultRetentionPauseHours = 24

export interface RescueNote {
  readonly timeMs: number
  /** 0 if the pause was ended early. */
  readonly retentionResumesMs: number
  /** The address of each; empty if it is unknown. */
  readonly formerVoters: ReadonlyMap<BrokerId, string>
  readonly survivors: readonly BrokerId[]
  readonly awaited: readonly BrokerId[]
}

type Role = 'voter' | 'survivor' | 'awaited'
type Notes = Pick<MetadataImage, 'configs'>

const textsOf = ({ configs }: Notes) => configs.of('broker', rescueResource.resourceName)

/** Undefined if the cluster was never rescued, or by release 0.7 or older. */
export function rescueNoteOf(image: Notes): RescueNote | undefined {
  const texts = textsOf(image)
  if (!texts.has('time')) return undefined
  const idsOf = (role: Role) =>
    [...texts.keys()]
      .flatMap((key) => (key.startsWith(`${role}.`) ? (Number(key.slice(role.length + 1)) as BrokerId) : []))
      .sort((a, b) => a - b)
  return {
    timeMs: Number(texts.get('time')),
    retentionResumesMs: retentionResumesMs(image),
    formerVoters: new Map(idsOf('voter').map((id) => [id, texts.get(`voter.${id}`)!])),
    survivors: idsOf('survivor'),
    awaited: idsOf('awaited'),
  }
}

export function isRetentionPaused(image: Notes, nowMs: number): boolean {
  return nowMs < Number(textsOf(image).get(retentionPauseKey) ?? -Infinity)
}

/** 0 if there was no pause, or it was ended early. */
export function retentionResumesMs(image: Notes): number {
  return Number(textsOf(image).get(retentionPauseKey) ?? 0)
}

/** The records for a broker that has seen more changes than the metadata has. */
export function restoreNoteRecords(image: Notes, id: BrokerId, changeCount: number, nowMs: number): MetadataRecord[] {
  const resumesMs = Math.max(retentionResumesMs(image), nowMs + defaultRetentionPauseHours * 3_600_000)
  return [setting(retentionPauseKey, String(resumesMs)), setting(`seen.${id}`, String(changeCount))]
}

/** -1 unless the broker has shown that older metadata was restored. */
export function seenChangeCount(image: Notes, id: BrokerId): number {
  return Number(textsOf(image).get(`seen.${id}`) ?? -1)
}

/** The `seenChangeCount` that a record sets; -1 for any other record. */
export function seenChangeCountIn(record: MetadataRecord): number {
  if (record.type !== 'Config' || record.resourceType !== rescueResource.resourceType) return -1
  const isSeen = record.resourceName === rescueResource.resourceName && record.key.startsWith('seen.')
  return isSeen ? Number(record.value ?? -1) : -1
}

/** The records that replace the image's note. */
export function rescueNoteRecords(image: Notes, note: RescueNote): MetadataRecord[] {
  return [
    ...[...textsOf(image).keys()].map((key) => setting(key, null)),
    setting('time', String(note.timeMs)),
    setting(retentionPauseKey, String(note.retentionResumesMs)),
    ...[...note.formerVoters].map(([id, endpoint]) => setting(`voter.${id}`, endpoint)),
    ...note.survivors.map((id) => setting(`survivor.${id}`, 'true')),
    ...note.awaited.map((id) => setting(`awaited.${id}`, 'true')),
  ]
}

/** The records that take `roles` from the nodes. Empty if the note gives them none. */
export function withoutRescueRoles(image: Notes, ids: readonly number[], ...roles: Role[]): MetadataRecord[] {
  const keys = ids.flatMap((id) => roles.map((role) => `${role}.${id}`))
  return keys.filter((key) => textsOf(image).has(key)).map((key) => setting(key, null))
}

function setting(key: string, value: string | null): MetadataRecord {
  return { type: 'Config', ...rescueResource, key, value }
}

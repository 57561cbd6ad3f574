import type { SchemaState, SchemaVersion } from '../../foundation/schemas/topic/index.ts'
import { type Call, type Handler, subjectOf, versionOf } from './call.ts'
import { quoted, RegistryError } from './errors.ts'
import { isLive, pickVersion, subjectNotFound } from './reads.ts'
import { requireWritable } from './settings.ts'

const afterSoftDelete = 'is soft-deleted already: add ?permanent=true to delete it permanently'
const beforeSoftDelete = 'must be soft-deleted first: send the request without ?permanent=true'

/** Also deletes the subject's own compatibility level and mode. */
export const deleteSubject: Handler = async (call) => {
  const subject = subjectOf(call, 'alterConfigs')
  const isPermanent = call.query.flag('permanent')
  return await call.change((state) => {
    requireWritable(state, subject)
    const all = state.versions(subject)
    const live = all.filter(isLive)
    const title = `Subject ${quoted(subject)}`
    if (all.length === 0) throw subjectNotFound(subject)
    if (isPermanent && live.length > 0)
      throw new RegistryError('subject-not-soft-deleted', `${title} ${beforeSoftDelete}`)
    if (!isPermanent && live.length === 0)
      throw new RegistryError('subject-soft-deleted', `${title} ${afterSoftDelete}`)
    const entries = isPermanent ? all : live
    requireUnreferenced(call, state, entries, isPermanent)
    const records = [
      ...state.recordsToSet('CONFIG', subject, null),
      ...state.recordsToSet('MODE', subject, null),
      ...(isPermanent ? state.recordsToRemove(entries) : state.recordsToSoftDelete(subject)),
    ]
    return { records, result: entries.map(({ version }) => version) }
  })
}

export const deleteVersion: Handler = async (call) => {
  const subject = subjectOf(call, 'alterConfigs')
  const version = versionOf(call)
  const isPermanent = call.query.flag('permanent')
  return await call.change((state) => {
    requireWritable(state, subject)
    const all = state.versions(subject)
    const entry = pickVersion(subject, version === 'latest' && !isPermanent ? all.filter(isLive) : all, version)
    const title = titleOf(entry)
    if (isPermanent && isLive(entry))
      throw new RegistryError('version-not-soft-deleted', `${title} ${beforeSoftDelete}`)
    if (!isPermanent && !isLive(entry)) throw new RegistryError('version-soft-deleted', `${title} ${afterSoftDelete}`)
    requireUnreferenced(call, state, [entry], isPermanent)
    const records = isPermanent ? state.recordsToRemove([entry]) : state.recordsToPut({ ...entry, isDeleted: true })
    return { records, result: entry.version }
  })
}

/** A soft-deleted referrer prevents a permanent delete, because its id must stay readable. */
function requireUnreferenced(
  { access }: Call,
  state: SchemaState,
  entries: readonly SchemaVersion[],
  isPermanent: boolean,
): void {
  const leaving = new Set(entries)
  for (const entry of entries) {
    const referrer = state.referrers(entry).find((each) => !leaving.has(each) && (isPermanent || isLive(each)))
    if (referrer === undefined) continue
    const name = access.mayRead(referrer.subject)
      ? `version ${referrer.version} of subject ${quoted(referrer.subject)}`
      : `schema ${referrer.id}`
    const remedy = `delete that one ${isPermanent ? 'permanently ' : ''}first`
    throw new RegistryError('referenced', `${titleOf(entry)} is referenced by ${name}: ${remedy}`)
  }
}

function titleOf({ subject, version }: SchemaVersion): string {
  return `Version ${version} of subject ${quoted(subject)}`
}

import type { SchemasRecord } from '../../foundation/schemas/topic/index.ts'
import type { Actor, AuditLog, Change } from '../../foundation/telemetry/index.ts'
import { RegistryError } from './errors.ts'
import type { SchemaStore } from './store.ts'

/** `store.change` for one client. It logs each record that is written, or that may have been. */
export function auditedChange(store: SchemaStore, audit: AuditLog, actor: Actor): SchemaStore['change'] {
  return async (decide) => {
    let records: readonly SchemasRecord[] = []
    const log = (outcome: Pick<Change, 'outcome'>) => {
      const changes = records.flatMap((record) => changeOf(record) ?? []).map((each) => ({ ...each, ...outcome }))
      audit.write(actor, 'schema registry changed', changes)
    }
    try {
      const result = await store.change(async (state) => {
        const decision = await decide(state)
        records = decision.records
        return decision
      })
      log({})
      return result
    } catch (error) {
      if (error instanceof RegistryError && error.status >= 500) log({ outcome: 'unknown' })
      throw error
    }
  }
}

/** Undefined for the registry's own bookkeeping. The text of a schema is left out: its id names it. */
function changeOf({ key, value }: SchemasRecord): Change | undefined {
  const { keytype, subject, version } = JSON.parse(key)
  const fields = value === null ? null : JSON.parse(value)
  const resource = typeof subject === 'string' ? `subject ${subject}` : 'registry'
  switch (keytype) {
    case 'SCHEMA':
      if (fields === null) return { resource, value: { version, deleted: 'permanently' } }
      return { resource, value: { version, id: fields.id, ...(fields.deleted === true && { deleted: 'softly' }) } }
    case 'DELETE_SUBJECT':
      return fields === null ? undefined : { resource, value: { deleted: 'softly' } }
    case 'CONFIG':
      return { resource, value: { compatibility: fields?.compatibilityLevel ?? null, normalize: fields?.normalize } }
    case 'MODE':
      return { resource, value: { mode: fields?.mode ?? null } }
    default:
      return undefined
  }
}

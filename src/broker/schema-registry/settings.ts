/** The compatibility level and the mode, of the registry and of single subjects. */
import { dataBytes } from '../../foundation/base/index.ts'
import {
  configOf,
  type Level,
  levels,
  modeOf,
  modes,
  oneOf,
  type SchemaState,
  type Scope,
  type StoredFields,
} from '../../foundation/schemas/topic/index.ts'
import { type Call, type Handler, subjectNamed, subjectOf } from './call.ts'
import { quoted, RegistryError } from './errors.ts'
import { isLive } from './reads.ts'

export function requireWritable(state: SchemaState, scope: Scope): void {
  const mode = modeOf(state, scope)
  if (!mode.startsWith('READONLY')) return
  throw new RegistryError('not-permitted', `${titleOf(scope)} is in mode ${mode}: change it with PUT /mode`)
}

export const getConfig: Handler = async (call) => {
  const { state, scope } = await readSetting(call, 'CONFIG')
  return configJson(state, scope)
}

export const setConfig: Handler = async (call) => {
  const { compatibility = null, normalize = null, ...others } = call.body
  const level = oneOf(levels, compatibility)
  const setsOnlyLevel = level !== undefined && [normalize, ...Object.values(others)].every((value) => value === null)
  if (setsOnlyLevel && (await isWriterConfirming(call, level))) return { compatibility: level }
  const scope = scopeToChange(call)
  const [unsupported] = Object.entries(others).find(([, value]) => value !== null) ?? []
  if (unsupported !== undefined) {
    const message = `The setting ${quoted(unsupported)} is not supported: expected compatibility or normalize`
    throw new RegistryError('invalid-config', message)
  }
  if (level === undefined && (compatibility !== null || normalize === null)) {
    const message = `compatibility must be one of ${levels.join(', ')}, got ${quoted(compatibility)}`
    throw new RegistryError('invalid-config', message)
  }
  if (normalize !== null && typeof normalize !== 'boolean') {
    throw new RegistryError('invalid-config', `normalize must be true or false, got ${quoted(normalize)}`)
  }
  const changes = { ...(level && { compatibilityLevel: level }), ...(normalize !== null && { normalize }) }
  return await call.change((state) => {
    requireWritable(state, scope)
    const result = { compatibility: level, normalize: normalize ?? undefined }
    return { records: recordsToChange(call, state, 'CONFIG', scope, changes), result }
  })
}

export const deleteConfig: Handler = async (call) => {
  const scope = scopeToChange(call)
  return await call.change((state) => {
    requireWritable(state, scope)
    return { records: recordsToDelete(state, 'CONFIG', scope), result: configJson(state, scope) }
  })
}

export const getMode: Handler = async (call) => {
  const { state, scope } = await readSetting(call, 'MODE')
  return { mode: modeOf(state, scope) }
}

export const setMode: Handler = async (call) => {
  const scope = scopeToChange(call)
  const force = call.query.flag('force')
  const mode = oneOf(modes, call.body.mode)
  if (mode === undefined) {
    throw new RegistryError('invalid-mode', `mode must be one of ${modes.join(', ')}, got ${quoted(call.body.mode)}`)
  }
  // All subjects share the ids. An import could take a deleted schema's id, or the last one.
  if (mode === 'IMPORT') call.access.require('alterConfigs', null)
  return await call.change((state) => {
    const subjects = scope === null ? [...state.subjects()] : [scope]
    const beginsImport = mode === 'IMPORT' && modeOf(state, scope) !== 'IMPORT'
    if (beginsImport && !force && subjects.some((subject) => state.versions(subject).some(isLive))) {
      throw new RegistryError(
        'not-permitted',
        `${titleOf(scope)} has schemas already: to import anyway, add ?force=true`,
      )
    }
    return { records: recordsToChange(call, state, 'MODE', scope, { mode }), result: { mode } }
  })
}

export const deleteMode: Handler = async (call) => {
  const scope = scopeToChange(call)
  return await call.change((state) => ({
    records: recordsToDelete(state, 'MODE', scope),
    result: { mode: modeOf(state, scope) },
  }))
}

function titleOf(scope: Scope): string {
  return scope === null ? 'The registry' : `Subject ${quoted(scope)}`
}

function configJson(state: SchemaState, scope: Scope): object {
  const { level, normalize } = configOf(state, scope)
  return { compatibilityLevel: level, normalize: normalize || state.setting('CONFIG', scope)?.normalize }
}

/** Every client may read the registry's own settings. */
async function readSetting(call: Call, keytype: 'CONFIG' | 'MODE'): Promise<{ state: SchemaState; scope: Scope }> {
  const scope = call.params.subject === undefined ? null : subjectOf(call, 'describe')
  const state = await call.store.catchUp()
  if (scope === null || state.setting(keytype, scope) !== undefined || call.query.flag('defaultToGlobal')) {
    return { state, scope }
  }
  const message = `${lacksSetting(keytype, scope)}: add ?defaultToGlobal=true to get the one that applies`
  throw new RegistryError(keytype === 'CONFIG' ? 'config-not-found' : 'mode-not-found', message)
}

function lacksSetting(keytype: 'CONFIG' | 'MODE', scope: Scope): string {
  return `${titleOf(scope)} has no ${keytype === 'CONFIG' ? 'compatibility level' : 'mode'} of its own`
}

/** Some clients set a subject's level after each first registration. The level that is in force needs only Write. */
async function isWriterConfirming({ params, access, store }: Call, level: Level): Promise<boolean> {
  if (params.subject === undefined) return false
  const subject = subjectNamed(params.subject)
  if (access.has('alterConfigs', subject) || !access.has('write', subject)) return false
  return configOf(await store.catchUp(), subject).level === level
}

function scopeToChange(call: Call): Scope {
  if (call.params.subject !== undefined) return subjectOf(call, 'alterConfigs')
  call.access.require('alterConfigs', null)
  return null
}

function recordsToChange(
  call: Call,
  state: SchemaState,
  keytype: 'CONFIG' | 'MODE',
  scope: Scope,
  changes: StoredFields,
) {
  const stored = state.setting(keytype, scope)
  if (Object.entries(changes).every(([name, value]) => stored?.[name] === value)) return []
  if (stored === undefined && scope !== null) call.admit(2 * dataBytes({ scope, ...changes }))
  return state.recordsToSet(keytype, scope, { subject: scope ?? undefined, ...stored, ...changes })
}

function recordsToDelete(state: SchemaState, keytype: 'CONFIG' | 'MODE', scope: Scope) {
  const records = state.recordsToSet(keytype, scope, null)
  if (records.length > 0 || scope === null) return records
  throw new RegistryError('subject-not-found', lacksSetting(keytype, scope))
}

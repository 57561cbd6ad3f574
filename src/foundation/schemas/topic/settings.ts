/** The compatibility level and the mode that apply to a subject. */
import type { Scope } from './records.ts'
import type { SchemaState } from './schema-state.ts'

export const levels = [
  'NONE',
  'BACKWARD',
  'BACKWARD_TRANSITIVE',
  'FORWARD',
  'FORWARD_TRANSITIVE',
  'FULL',
  'FULL_TRANSITIVE',
] as const
export const modes = ['READWRITE', 'READONLY', 'READONLY_OVERRIDE', 'IMPORT'] as const

export type Level = (typeof levels)[number]

/** The subject's own value, or else the registry's. */
export function configOf(state: SchemaState, scope: Scope): { readonly level: Level; readonly normalize: boolean } {
  const [own, global] = [state.setting('CONFIG', scope), state.setting('CONFIG', null)]
  return {
    level: oneOf(levels, own?.compatibilityLevel) ?? oneOf(levels, global?.compatibilityLevel) ?? 'BACKWARD',
    normalize: (own?.normalize ?? global?.normalize) === true,
  }
}

/** A subject's own mode wins, except over READONLY_OVERRIDE. */
export function modeOf(state: SchemaState, scope: Scope): (typeof modes)[number] {
  const global = oneOf(modes, state.setting('MODE', null)?.mode) ?? 'READWRITE'
  return global === 'READONLY_OVERRIDE' ? global : (oneOf(modes, state.setting('MODE', scope)?.mode) ?? global)
}

/** The name that `value` spells in any letter case. */
export function oneOf<Name extends string>(names: readonly Name[], value: unknown): Name | undefined {
  return typeof value === 'string' ? names.find((name) => name === value.toUpperCase()) : undefined
}

import { nearestOf } from '../base/index.ts'
import { shortened } from './config-error.ts'
import { allowedText } from './keys/allowed-text.ts'
import { type BrokerValues, brokerKeys } from './keys/broker-keys.ts'
import { brokerKeysOfGroupKey, groupKeys } from './keys/group-keys.ts'
import type { AnyKey, ValuesOf } from './keys/keys.ts'
import type { OffsetReset } from './keys/offset-reset.ts'

/** The settings of one group: its own, or else the broker's. */
interface GroupSettings {
  readonly consumerHeartbeatIntervalMs: number
  readonly consumerSessionTimeoutMs: number
  readonly consumerAssignmentIntervalMs: number
  readonly shareHeartbeatIntervalMs: number
  readonly shareSessionTimeoutMs: number
  readonly shareAssignmentIntervalMs: number
  readonly shareAutoOffsetReset: OffsetReset
  readonly shareIsolationLevel: 'read_uncommitted' | 'read_committed'
  readonly shareDeliveryCountLimit: number
  readonly shareRecordLockDurationMs: number
  readonly sharePartitionMaxRecordLocks: number
  readonly shareRenewAcknowledgeEnable: boolean
  readonly sharePaused: boolean
  /** Records a second. Infinity if the group has no such limit, as for the next one. */
  readonly sharePartitionMaxRate: number
  readonly sharePartitionMaxRunning: number
  /** Undefined if the group has no dead-letter topic. */
  readonly deadLetterTopic: string | undefined
  readonly deadLetterCopyRecord: boolean
}

/** Returns the current settings. It is cheap: call it at each use, so that a change applies to a running group. */
export type GroupSettingsOf = (groupId: string) => GroupSettings

/** A group's own settings, as texts by key. The map is immutable. */
export type GroupOverrides = ReadonlyMap<string, string>

/** Resolves the settings of groups, and keeps each result until the group's or the broker's settings change. */
export function groupSettingsFrom(
  overridesOf: (groupId: string) => GroupOverrides,
  currentValues: () => BrokerValues,
): GroupSettingsOf {
  const cache = new WeakMap<GroupOverrides, { readonly values: BrokerValues; readonly settings: GroupSettings }>()
  return (groupId) => {
    const overrides = overridesOf(groupId)
    const values = currentValues()
    const cached = cache.get(overrides)
    if (cached?.values === values) return cached.settings
    const settings = resolveGroupSettings(overrides, values)
    cache.set(overrides, { values, settings })
    return settings
  }
}

function resolveGroupSettings(overrides: GroupOverrides, values: BrokerValues): GroupSettings {
  const own = Object.fromEntries(
    Object.entries<AnyKey>(groupKeys).map(([property, key]) => [property, groupValueOf(key, overrides, values)]),
  ) as ValuesOf<typeof groupKeys>
  const limitOf = ({ name }: AnyKey, value: number) => (overrides.has(name) ? value : Number.POSITIVE_INFINITY)
  return Object.freeze({
    ...own,
    consumerHeartbeatIntervalMs: within(own.consumerHeartbeatIntervalMs, own.consumerSessionTimeoutMs),
    shareHeartbeatIntervalMs: within(own.shareHeartbeatIntervalMs, own.shareSessionTimeoutMs),
    deadLetterTopic: own.deadLetterTopic === '' ? undefined : own.deadLetterTopic,
    sharePartitionMaxRate: limitOf(groupKeys.sharePartitionMaxRate, own.sharePartitionMaxRate),
    sharePartitionMaxRunning: limitOf(groupKeys.sharePartitionMaxRunning, own.sharePartitionMaxRunning),
  })
}

/** Members that obeyed an interval as long as their session would be removed over and over. */
function within(heartbeatIntervalMs: number, sessionTimeoutMs: number): number {
  return heartbeatIntervalMs < sessionTimeoutMs ? heartbeatIntervalMs : Math.ceil(sessionTimeoutMs / 3)
}

/** The effective value. As in Kafka, a stored value is capped by the broker's limits, which may have changed since. */
export function groupValueOf(key: AnyKey, overrides: GroupOverrides, values: BrokerValues): unknown {
  const text = overrides.get(key.name)
  const own = text === undefined ? undefined : key.parse(text)?.value
  const { inherited, min, max } = brokerKeysOfGroupKey(key) ?? {}
  if (own === undefined) return inherited === undefined ? key.parse(key.defaultText!)!.value : values[inherited]
  if (min === undefined || max === undefined) return own
  return Math.min(Math.max(Number(own), Number(values[min])), Number(values[max]))
}

const keyByName = new Map(Object.values<AnyKey>(groupKeys).map((key) => [key.name, key]))

const heartbeatsAndSessions = [
  [groupKeys.consumerHeartbeatIntervalMs, groupKeys.consumerSessionTimeoutMs],
  [groupKeys.shareHeartbeatIntervalMs, groupKeys.shareSessionTimeoutMs],
] as const

/**
 * The reason to refuse `overrides` as a group's settings; undefined if they are valid. A text that equals the one in
 * `before` is not checked again, so that a changed limit does not block the group's other settings.
 */
export function validateGroupOverrides(
  overrides: GroupOverrides,
  before: GroupOverrides,
  values: BrokerValues,
): { readonly message: string } | undefined {
  for (const [name, text] of overrides) {
    const message = before.get(name) === text ? undefined : problemOf(name, text, values)
    if (message !== undefined) return { message }
  }
  for (const keys of heartbeatsAndSessions) {
    if (keys.every(({ name }) => overrides.get(name) === before.get(name))) continue
    const [interval, timeout] = keys.map((key) => Number(groupValueOf(key, overrides, values)))
    if (interval! < timeout!) continue
    return { message: `${keys[1].name}=${timeout}: expected more than ${keys[0].name}, which is ${interval}` }
  }
  return undefined
}

function problemOf(name: string, text: string, values: BrokerValues): string | undefined {
  const key = keyByName.get(name)
  if (key === undefined) return `Unknown group config ${shortened(name)}${hintFor(name)}`
  const value = key.parse(text)?.value
  if (value === undefined) return `${name}=${shortened(text)}: ${allowedText(key, text)}`
  const { min, max } = brokerKeysOfGroupKey(key) ?? {}
  if (min === undefined || max === undefined) return undefined
  if (Number(value) >= Number(values[min]) && Number(value) <= Number(values[max])) return undefined
  const limits = `${brokerKeys[min].name} and ${brokerKeys[max].name}`
  return `${name}=${value}: expected ${values[min]} to ${values[max]}; the brokers' ${limits} set this range`
}

function hintFor(name: string): string {
  if (name.startsWith('streams.')) return '; Rookery has no Streams groups'
  if (name.endsWith('.assignor.offload.enable')) return '; Rookery has no assignor threads'
  const nearest = nearestOf(name.replace(/^group\./, ''), keyByName.keys())
  return nearest === undefined ? '' : `; did you mean ${nearest}?`
}

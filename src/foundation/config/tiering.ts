import type { ConfigProblem } from './config-error.ts'
import type { BrokerValues } from './keys/broker-keys.ts'
import type { AnyKey } from './keys/keys.ts'
import { tieringKeys } from './keys/tiering-keys.ts'
import { brokerSynonymsOf, topicKeys } from './keys/topic-keys.ts'
import type { Findings } from './setting.ts'
import { type TopicOverrides, topicValuesOf } from './topic-config.ts'

const { remoteLogStorageSystemEnable, remoteLogStorageUrl, remoteLogStorageEndpoint, remoteLogStorageNewTopics } =
  tieringKeys

/** True if the broker can hold tiered topics. */
export function hasTieredStorage(values: BrokerValues): boolean {
  return values.remoteLogStorageSystemEnable && Boolean(values.remoteLogStorageUrl)
}

/** A file for Kafka has the switch and names a plug-in. It has no URL, and must still start. */
export function checkTiering(values: BrokerValues, { problems, warnings }: Findings): void {
  problems.push(...addressesWithPasswords(values))
  if (!values.processRoles.includes('broker') || hasTieredStorage(values)) return
  const consequence = 'so no topic can be tiered'
  if (values.remoteLogStorageSystemEnable) {
    warnings.push(`${remoteLogStorageSystemEnable.name}=true needs ${remoteLogStorageUrl.name}, ${consequence}`)
  } else if (values.remoteLogStorageUrl || values.remoteLogStorageNewTopics) {
    const { name } = values.remoteLogStorageUrl ? remoteLogStorageUrl : remoteLogStorageNewTopics
    warnings.push(`${name} is set without ${remoteLogStorageSystemEnable.name}=true, ${consequence}`)
  }
}

/** Clients can read both settings, so neither may hold a secret. */
function addressesWithPasswords(values: BrokerValues): ConfigProblem[] {
  const addresses = [
    [remoteLogStorageUrl.name, values.remoteLogStorageUrl],
    [remoteLogStorageEndpoint.name, values.remoteLogStorageEndpoint],
  ] as const
  const advice = 'expected none; use AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY'
  return addresses
    .filter(([, address]) => /^(?!file:)\w+:\/\/.*[@?]/.test(address ?? ''))
    .map(([key]) => ({ key, message: `${key} holds a login or a query: ${advice}` }))
}

/**
 * The reason why a topic with these valid settings cannot be tiered, by Kafka's rules. `staticDefaults` is by topic key,
 * and `clusterDefaults` by broker key.
 */
export function tieredTopicError(
  own: TopicOverrides,
  staticDefaults: ReadonlyMap<string, string>,
  clusterDefaults: ReadonlyMap<string, string>,
): string | undefined {
  const inherited = new Map(staticDefaults)
  for (const key of Object.values<AnyKey>(topicKeys)) {
    const text = clusterDefaults.get(brokerSynonymsOf(key)[0]?.name ?? '')
    if (text !== undefined && key.parse(text) !== undefined) inherited.set(key.name, text)
  }
  const values = topicValuesOf(own, inherited)
  if (values.cleanupPolicy.includes('compact')) {
    return `cleanup.policy=${values.cleanupPolicy}: expected delete on a topic with remote.storage.enable=true`
  }
  const textOf = (key: string) => own.get(key) ?? inherited.get(key)
  for (const [key, total, local] of [
    ['retention.bytes', values.retentionBytes, values.localRetentionBytes],
    ['retention.ms', values.retentionMs, values.localRetentionMs],
  ] as const) {
    if (local === -2 || local === total) continue
    const [given, limit] = [`local.${key}=${textOf(`local.${key}`)}`, `${key}, which is ${textOf(key)}`]
    if (values.remoteLogCopyDisable) return `${given}: with remote.log.copy.disable=true, expected -2 or ${limit}`
    if (total >= 0 && (local === -1 || local > total)) return `${given}: expected at most ${limit}`
  }
  return undefined
}

import { isTrue, isWithinEdits, nearestOf } from '../../base/index.ts'
import { maxListedProblems, shortened } from '../config-error.ts'
import { brokerKeyByName } from '../keys/broker-keys.ts'
import { brokerSynonymsOf, topicKeys } from '../keys/topic-keys.ts'
import type { Findings, Setting } from '../setting.ts'
import { isForeignKey, replacedKeys } from './foreign-keys.ts'
import { isGuardingKey, isHarmlessVariable } from './guarding-keys.ts'
import { isKafkaBrokerKey, kafkaBrokerKeys } from './kafka-keys.ts'

const realKeys = [...new Set([...brokerKeyByName.keys(), ...kafkaBrokerKeys])]

const brokerKeyOfTopicKey = new Map(Object.values(topicKeys).map((key) => [key.name, brokerSynonymsOf(key)[0]?.name]))

/** Keys of Kafka on which an operator would rely for safety, each with what happens instead. */
const unenforcedKeys: ReadonlyMap<string, string> = new Map([
  ['cordoned.log.dirs', 'new partitions are placed in every log directory'],
])

/** Former switches of Rookery, each with what now always holds. `rookery init` wrote one of them, so `true` is accepted. */
const alwaysOnKeys: ReadonlyMap<string, string> = new Map([
  ['connections.close.deleted.users', 'deleting a SCRAM user closes its connections'],
  ['mirror.settings.protected', "a change of a topic's mirror.* settings needs Alter on the cluster"],
])

/** Reports the settings that Rookery does not declare. Returns the keys that are ignored without a warning of their own. */
export function reviewUndeclaredKeys(settings: ReadonlyMap<string, Setting>, findings: Findings): string[] {
  const { problems, warnings } = findings
  // Each line of such a block is read as a key. Listing them would print a private key.
  const pemEnd = settings.get('-----END')
  if (pemEnd !== undefined) {
    problems.push({
      key: undefined,
      message: `${pemEnd.location}: each line of PEM text but the last must end with a backslash`,
    })
    return []
  }
  const all = [...settings.values()]
  const isSettingsFile = all.some(({ key, source }) => source === 'file' && /^[\w-]+\.\w/.test(key))
  // In Raft mode, the warning about zookeeper.connect covers these keys.
  const ignoresZooKeeper =
    settings.has('zookeeper.connect') && settings.get('coordination')?.text.trim() !== 'zookeeper'
  const unused: string[] = []
  for (const setting of all) {
    const { key, location, source } = setting
    if (brokerKeyByName.has(key) || (ignoresZooKeeper && key.startsWith('zookeeper.'))) continue
    const replacement = replacedKeys.get(key)
    // A file may configure any plug-in of Kafka. Overrides and ROOKERY_ variables are written for Rookery.
    const isOfPlugIn = () =>
      source === 'file' && isSettingsFile && !isGuardingKey(key) && intendedKeyOf(key) === undefined
    if (alwaysOnKeys.has(key)) {
      const message = `${key} (${location}) cannot be turned off: ${alwaysOnKeys.get(key)}. Remove the setting`
      if (!isTrue(setting.text.trim())) problems.push({ key, message })
    } else if (replacement !== undefined)
      warnings.push(`${key} (${location}) is ignored: Kafka replaced it with ${replacement}`)
    else if (unenforcedKeys.has(key) && setting.text.trim() !== '') {
      warnings.push(`${key} (${location}) has no effect: ${unenforcedKeys.get(key)}`)
    } else if (isKnownKey(key) || isOfPlugIn()) unused.push(key)
    else problems.push({ key, message: unknownKeyMessage(setting, problems.length < maxListedProblems) })
  }
  return unused
}

/** Reports the `KAFKA_` variables of a broker's environment that are no settings. Their values may be secrets. */
export function reviewUnknownVariables(variables: readonly Setting[], { problems, warnings }: Findings): void {
  const unused: string[] = []
  for (const setting of variables) {
    const { key, location } = setting
    const isNearMiss = !isKnownKey(key) && (isGuardingKey(key) || isGuardingKey(intendedKeyOf(key) ?? ''))
    if (isNearMiss && !isHarmlessVariable(setting)) {
      problems.push({ key, message: unknownKeyMessage(setting, problems.length < maxListedProblems) })
    } else unused.push(location)
  }
  if (unused.length > 0) warnings.push(`${unused.sort().join(', ')}: ignored, because no setting has such a name`)
}

/** True for a key of any version or known distribution of Kafka, and for a former one of Rookery. */
export function isKnownKey(name: string): boolean {
  return alwaysOnKeys.has(name) || isKafkaBrokerKey(name) || isForeignKey(withoutListener(name))
}

/** `ssl.client.auth` for `listener.name.internal.ssl.client.auth`. */
export function withoutListener(name: string): string {
  return name.replace(/^listener\.name\.[^.]+\./, '')
}

/** The broker key that an unknown name nearly is: mistyped, spelled as a variable, or under its name for topics. */
export function intendedKeyOf(name: string): string | undefined {
  const spelled = name
    .toLowerCase()
    .replace(/^(kafka_cfg|kafka|rookery)_/, '')
    .replace(/[_-]/g, '.')
  const maxEdits = spelled.length < 8 ? 1 : 2
  const close = realKeys.filter((key) => isWithinEdits(spelled, key, maxEdits))
  return brokerKeyOfTopicKey.get(name) ?? nearestOf(spelled, close)
}

/** The search for a distant key is slow, so it is made only for problems that are listed. */
function unknownKeyMessage({ key, location }: Setting, isListed: boolean): string {
  const subject = `${shortened(key)} (${location})`
  const brokerKey = brokerKeyOfTopicKey.get(key)
  if (brokerKey !== undefined) return `${subject} is a topic setting; the broker setting is ${brokerKey}`
  const nearest = isListed ? (intendedKeyOf(key) ?? nearestOf(key, realKeys)) : undefined
  return `${subject} is not a Kafka or Rookery setting${nearest === undefined ? '' : `; did you mean ${nearest}?`}`
}

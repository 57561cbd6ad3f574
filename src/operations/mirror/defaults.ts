/**
 * The brokers' defaults for topics. A copy gets the values that it inherited in the source as its own settings. But a tool
 * that applies the topic's declared settings removes those, and the target's defaults then count.
 */

import {
  alterConfigs,
  type Cluster,
  describeConfigs,
  describeLogDirs,
  RequestRefusedError,
  readBrokerSettings,
} from '../../client/engine/index.ts'
import { counted, someOf, suggested } from '../../foundation/base/index.ts'
import {
  type AnyKey,
  brokerSynonymsOf,
  isInternalTopic,
  isSchemaStore,
  topicKeys,
} from '../../foundation/config/index.ts'
import { ErrorCode } from '../../foundation/protocol/index.ts'
import { copySelectorOf, describeTopics, inheritedKeys, MirrorError, policiesOf, readIfAllowed } from '../copy/index.ts'
import { type Finding, warning } from './finding.ts'
import { type Clusters, pairTopics, type TopicPair } from './plan.ts'

interface Difference {
  readonly key: string
  readonly brokerKey: string
  readonly theirs: string
  readonly ours: string
}

/** Syncing and tiering belong to a cluster's machines. */
const localKeys = /^(?:flush|local\.retention)\./
/** These could stop writes to the target's other topics, or lose their records. */
const replicationKeys = ['min.insync.replicas', 'unclean.leader.election.enable']
const limitKeys = ['retention.ms', 'retention.bytes', 'delete.retention.ms', 'min.compaction.lag.ms']
/** Settings that applications notice, and that a broker reads only at its start. */
const staticKeys = [
  'num.partitions',
  'default.replication.factor',
  'auto.create.topics.enable',
  'offsets.retention.minutes',
  'transaction.max.timeout.ms',
]

/** Findings of the kind `default` are the defaults that would delete more. `all` adds those that differ in another way. */
export async function defaultFindings(
  clusters: Clusters,
  pairs: readonly TopicPair[],
  depth?: 'all',
): Promise<Finding[]> {
  // Advice must not end a mirror. Without the source's settings, its topics still show what they inherit.
  const there = await readBrokerSettings(clusters.source).catch((error: unknown) => {
    if (error instanceof RequestRefusedError) return undefined
    throw error
  })
  const here = await readBrokerSettings(clusters.target)
  if (here === undefined) {
    const effect =
      "The defaults for topics were not compared, so the target's retention may be shorter than the source's"
    return [warning('permission', 'target', effect, 'Grant this user DescribeConfigs on the target cluster')]
  }
  const findings = differencesOf(there, here, pairs).flatMap((difference) => {
    const { key, theirs, ours } = difference
    const heirs = pairs
      .filter(
        ({ source }) =>
          !source.own.has(key) && (!key.startsWith('retention.') || policiesOf(source.effective).canDeleteRecords),
      )
      .map(({ name }) => name)
    const values = `The default of ${key} is ${ours} here and ${theirs} in the source`
    const remedy = `Run ${commandOf(difference)}${replicationKeys.includes(key) ? '' : ', or give the mirror --defaults'}`
    if (!deletesMore(key, ours, theirs)) return depth === 'all' ? warning('setting', key, values, remedy) : []
    const when = inheritedKeys.includes(key) ? ' once a tool applies their declared settings' : ''
    const losers =
      heirs.length === 0
        ? 'New topics would keep fewer records'
        : `Moved topics would lose records${when}: ${someOf(heirs)}`
    return warning('default', key, `${values}. ${losers}`, remedy)
  })
  for (const key of depth === 'all' ? staticKeys : []) {
    const [theirs, ours] = [there?.get(key), here.get(key)]
    if (theirs === undefined || theirs === ours) continue
    findings.push(
      warning(
        'setting',
        key,
        `${key} is ${ours} here and ${theirs} in the source`,
        `To keep it, start the brokers with ${key}=${theirs}`,
      ),
    )
  }
  return findings
}

/** Gives all brokers of the target the source's defaults. Returns sentences that say what was set, and what was not. */
export async function copyDefaults({ source, target }: Clusters, pairs: readonly TopicPair[]): Promise<string[]> {
  const [there, here] = [await readBrokerSettings(source), await readBrokerSettings(target)]
  if (here === undefined)
    throw new MirrorError('--defaults needs DescribeConfigs and AlterConfigs on the target cluster')
  const sentences =
    there === undefined
      ? [
          'Only the defaults that a selected topic inherits are copied: this user lacks DescribeConfigs on the source cluster',
        ]
      : []
  const copied: Difference[] = []
  for (const difference of differencesOf(there, here, pairs)) {
    const obstacle = await obstacleTo(difference, target, pairs)
    if (obstacle === undefined) copied.push(difference)
    else
      sentences.push(
        `The default ${difference.key}=${difference.theirs} is not copied, since ${obstacle}. To set it, run ${commandOf(difference)}`,
      )
  }
  if (copied.length === 0) return sentences
  const changes = copied.map(({ brokerKey: key, theirs: value }) => ({ operation: 'set', key, value }) as const)
  await target.retrying(async () => {
    const refusal = await alterConfigs(target, { kind: 'broker', name: '' }, changes, false)
    if (refusal !== undefined) throw refusal
  })
  // The next comparison may ask another broker.
  for (const { nodeId } of (await target.refresh([])).brokers) {
    await target.retrying(async () => {
      if (!target.addresses.has(nodeId)) return
      const entries = await describeConfigs(target, { kind: 'broker', name: String(nodeId) })
      const { key, value } = changes[0]!
      const isKnown = entries
        .find((each) => each.key === key)
        ?.synonyms.some((each) => each.source === 'all brokers' && each.value === value)
      if (isKnown !== true) throw new RequestRefusedError(`Defaults of broker ${nodeId}`, ErrorCode.REQUEST_TIMED_OUT)
    })
  }
  return [
    `Copied ${counted(changes.length, 'default')}: ${changes.map(({ key, value }) => `${key}=${value}`).join(', ')}`,
    ...sentences,
  ]
}

async function obstacleTo(
  { key, theirs, ours }: Difference,
  target: Cluster,
  pairs: readonly TopicPair[],
): Promise<string | undefined> {
  if (replicationKeys.includes(key)) return "it must suit this cluster's replicas"
  const rejectsMore = /^(?:max\..*bytes|message\.timestamp\..*\.ms)$/.test(key) && Number(theirs) < Number(ours)
  // Retention counts from a record's timestamp.
  if (!deletesMore(key, theirs, ours) && !rejectsMore && key !== 'message.timestamp.type') return undefined
  // Log directories also show the topics that this user may not describe.
  const stored = await readIfAllowed(target, async () => {
    const { brokers } = await target.refresh([])
    const directories = await Promise.all(brokers.map(({ nodeId }) => describeLogDirs(target, nodeId, null)))
    return directories.flat().flatMap(({ replicas }) => replicas.map(({ topic }) => topic))
  })
  if (stored === null) return 'this user lacks Describe on the cluster, and cannot see which other topics inherit it'
  const { topics, listed } = await describeTopics(target, () => true, 'skip-denied')
  const moved = pairs.filter(({ relation }) => relation !== 'promoted' && relation !== 'recreated')
  // The value of an earlier copy may be one that the mirror has set, and that its next declaration removes.
  const unharmed = new Set(
    [
      ...moved,
      ...topics.filter(({ own }) => (own.has(key) && !own.has(topicKeys.mirrorSource.name)) || isSchemaStore(own)),
    ].map(({ name }) => name),
  )
  const others = [...new Set([...stored, ...listed.map(({ name }) => name)])].filter(
    (name) => !unharmed.has(name) && !isInternalTopic(name),
  )
  return others.length === 0 ? undefined : `it could ${rejectsMore ? 'reject' : 'delete'} records of ${someOf(others)}`
}

function differencesOf(
  there: ReadonlyMap<string, string> | undefined,
  here: ReadonlyMap<string, string>,
  pairs: readonly TopicPair[],
): Difference[] {
  return Object.values<AnyKey>(topicKeys).flatMap((definition) => {
    const key = definition.name
    const brokerKey = brokerSynonymsOf(definition)[0]?.name
    // Hosted clusters often hide their brokers' settings, but a topic shows what it inherits.
    const inherited = pairs.find(({ source }) => !source.own.has(key))?.source.effective.get(key)
    const [theirs, ours] = [inherited ?? defaultOf(definition, there), defaultOf(definition, here)].map((text) =>
      text === undefined ? undefined : definition.parse(text),
    )
    if (brokerKey === undefined || localKeys.test(key) || theirs === undefined || ours === undefined) return []
    return String(theirs.value) === String(ours.value) ? [] : { key, brokerKey, theirs: theirs.text, ours: ours.text }
  })
}

function defaultOf(key: AnyKey, broker: ReadonlyMap<string, string> | undefined): string | undefined {
  const synonym = brokerSynonymsOf(key).find(({ name }) => broker?.has(name))
  if (synonym === undefined) return undefined
  const text = broker!.get(synonym.name)!
  return synonym.factor === 1 ? text : String(Math.max(-1, Number(text) * synonym.factor))
}

function deletesMore(key: string, value: string, other: string): boolean {
  if (key === 'cleanup.policy') return value.split(',').some((policy) => !other.includes(policy))
  const limitOf = (text: string) => (Number(text) < 0 ? Number.POSITIVE_INFINITY : Number(text))
  return limitKeys.includes(key) && limitOf(value) < limitOf(other)
}

function commandOf({ brokerKey, theirs }: Difference): string {
  return `\`${suggested`rookery configs alter broker --set ${`${brokerKey}=${theirs}`}`}\``
}

/** The findings of the kind `default` for the selected topics. */
export async function deletingDefaults(clusters: Clusters, patterns: readonly string[]): Promise<Finding[]> {
  const { pairs } = await pairTopics(clusters.source, clusters.target, copySelectorOf(patterns))
  return (await defaultFindings(clusters, pairs)).filter(({ kind }) => kind === 'default')
}

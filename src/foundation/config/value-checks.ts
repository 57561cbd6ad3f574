import { type ConfigProblem, shortened } from './config-error.ts'
import { type BrokerValues, brokerKeyByName, brokerKeys, clusterIdPattern } from './keys/broker-keys.ts'
import type { AnyKey } from './keys/keys.ts'
import { checkSuperUsers } from './security/access.ts'
import type { Findings, Setting } from './setting.ts'

/** Checks the rules that a key's type and range cannot express. */
export function checkContradictions(values: BrokerValues, problems: ConfigProblem[]): void {
  const atMost = (key: AnyKey, value: number, limitKey: AnyKey, limit: number) => {
    if (value <= limit) return
    const message = `${key.name}=${value}: expected at most ${limitKey.name}, which is ${limit}`
    problems.push({ key: key.name, message })
  }
  const keys = brokerKeys
  const { groupMinSessionTimeoutMs, groupMaxSessionTimeoutMs } = values
  atMost(
    keys.groupMinSessionTimeoutMs,
    groupMinSessionTimeoutMs,
    keys.groupMaxSessionTimeoutMs,
    groupMaxSessionTimeoutMs,
  )
  const { logCleanerMinCompactionLagMs, logCleanerMaxCompactionLagMs } = values
  atMost(
    keys.logCleanerMinCompactionLagMs,
    logCleanerMinCompactionLagMs,
    keys.logCleanerMaxCompactionLagMs,
    logCleanerMaxCompactionLagMs,
  )
  const { brokerHeartbeatIntervalMs, brokerSessionTimeoutMs } = values
  atMost(keys.brokerHeartbeatIntervalMs, brokerHeartbeatIntervalMs, keys.brokerSessionTimeoutMs, brokerSessionTimeoutMs)
  if (values.queuedMaxRequestBytes > 0) {
    const { socketRequestMaxBytes, queuedMaxRequestBytes } = values
    atMost(keys.socketRequestMaxBytes, socketRequestMaxBytes, keys.queuedMaxRequestBytes, queuedMaxRequestBytes)
  }
  if (values.clusterId !== null && !clusterIdPattern.test(values.clusterId)) {
    problems.push({
      key: 'cluster.id',
      message: `cluster.id=${shortened(values.clusterId)}: expected 22 characters of base64url, such as MkU3OEVBNTcwNTJENDM2Qg`,
    })
  }
  if ((values.logDirs ?? values.logDir).length === 0) {
    problems.push({ key: 'log.dirs', message: 'log.dirs is empty: expected at least one directory' })
  }
  const retention = [
    { key: keys.logRetentionMs.name, value: values.logRetentionMs },
    { key: keys.logRetentionMinutes.name, value: values.logRetentionMinutes },
    { key: keys.logRetentionHours.name, value: values.logRetentionHours },
  ].find(({ value }) => value !== null)
  if (retention?.value === 0) problems.push(zeroRetention(retention.key))
  problems.push(...lockOutsOf(values))
  checkSuperUsers(values, problems)
}

export function zeroRetention(key: string): ConfigProblem {
  return { key, message: `${key}=0: expected -1 (keep for ever) or at least 1; 0 would delete every record` }
}

type ConnectionLimits = Pick<BrokerValues, 'maxConnections' | 'maxConnectionsPerIp' | 'maxConnectionsPerIpOverrides'>

/** Limits under which no client can connect, not even to change them. */
export function lockOutsOf(limits: ConnectionLimits): (ConfigProblem & { readonly key: string })[] {
  const lockOut = ({ name }: AnyKey, allowed: string) => [
    { key: name, message: `${name}=0: no client could connect; expected ${allowed}` },
  ]
  const admitsOne = [...limits.maxConnectionsPerIpOverrides.values()].some((count) => count > 0)
  return [
    ...(limits.maxConnections === 0 ? lockOut(brokerKeys.maxConnections, 'at least 1') : []),
    ...(limits.maxConnectionsPerIp === 0 && !admitsOne
      ? lockOut(brokerKeys.maxConnectionsPerIp, 'at least 1, unless max.connections.per.ip.overrides admits an address')
      : []),
  ]
}

/** Values that are valid, but probably not meant. They are refused if records could be lost, and else get a warning. */
export function checkLikelyMistakes(
  values: BrokerValues,
  given: ReadonlyMap<string, Setting>,
  { isAlone, nodeId }: { readonly isAlone: boolean; readonly nodeId: number },
  { problems, warnings }: Findings,
): void {
  if (given.has('zookeeper.connect') && values.coordination === 'raft') {
    const ignored = 'zookeeper.connect is ignored, since Rookery needs no ZooKeeper'
    const sign = isAlone ? signOfOtherBrokers(given, nodeId) : undefined
    const effect = isAlone ? '. This node runs alone; controller.quorum.voters makes a cluster of several' : ''
    if (sign === undefined) warnings.push(`${ignored}${effect}`)
    else {
      const message = `${ignored}, but ${sign} shows that there are other brokers. Each would be a cluster of its own. Set up a quorum with controller.quorum.voters, or remove zookeeper.connect if this node is meant to run alone`
      problems.push({ key: 'zookeeper.connect', message })
    }
  }
  if (given.has(brokerKeys.dataThreads.name) && !values.processRoles.includes('broker')) {
    warnings.push(`data.threads=${values.dataThreads} is ignored: a node without the broker role has no data threads`)
  }
  for (const name of ['offsetsTopicReplicationFactor', 'defaultReplicationFactor'] as const) {
    if (!isAlone || values[name] === 1) continue
    warnings.push(`${brokerKeys[name].name}=${values[name]} needs ${values[name]} brokers, and this node runs alone`)
  }
  // Kafka refuses these two. Here they work while records flow, and tests use them to shrink an ISR quickly.
  for (const name of ['replicaLagTimeMaxMs', 'replicaSocketTimeoutMs'] as const) {
    if (values[name] >= values.replicaFetchWaitMaxMs) continue
    const wait = `replica.fetch.wait.max.ms=${values.replicaFetchWaitMaxMs}`
    warnings.push(`${brokerKeys[name].name}=${values[name]} is below ${wait}: idle followers may time out`)
  }
  for (const [interval, timeout] of [
    ['groupConsumerHeartbeatIntervalMs', 'groupConsumerSessionTimeoutMs'],
    ['groupShareHeartbeatIntervalMs', 'groupShareSessionTimeoutMs'],
  ] as const) {
    if (values[interval] < values[timeout]) continue
    const [asked, limit] = [interval, timeout].map((name) => `${brokerKeys[name].name}=${values[name]}`)
    warnings.push(`${asked} is not below ${limit}: a third of the session timeout is used`)
  }
  for (const key of ['log.dirs', 'log.dir', 'metadata.log.dir', 'broker.rack']) {
    const setting = given.get(key)
    // An override is the way to name a directory that really has such a name.
    if (setting?.source !== 'file' && setting?.source !== 'environment') continue
    if (!misread.test(setting.text.trim())) continue
    const rule = 'quotes, ~, $ and a comment after a value are taken literally, and a file needs \\\\ for a backslash'
    const problem = `${key} (${setting.location}) is read as ${shortened(setting.text)}: ${rule}`
    if (key === 'broker.rack') warnings.push(problem)
    else {
      const remedy = `If the node has run before, its data is in "${setting.text.trim()}". Move it before you correct the setting, or name that directory with --override ${key}=…`
      problems.push({ key, message: `${problem}. ${remedy}` })
    }
  }
}

/** The setting that a file for one broker would not have. ZooKeeper gives a broker without an id one from 1001 on. */
function signOfOtherBrokers(given: ReadonlyMap<string, Setting>, nodeId: number): string | undefined {
  const factor = [...given.values()].find(
    ({ key, text, source }) =>
      source !== 'default' && brokerKeyByName.has(key) && key.endsWith('.replication.factor') && Number(text) > 1,
  )
  if (factor !== undefined) return `${factor.key}=${factor.text.trim()}`
  return nodeId >= 2 && nodeId <= 999 ? `the id ${nodeId}` : undefined
}

/** A quoted value, one that only a shell would expand, a trailing comment, or a Windows path that lost its backslashes. */
const misread = /^["'~$]|\s#|#\s|^[A-Za-z]:[^\\/]/

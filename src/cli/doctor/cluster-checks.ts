import {
  askQuorum,
  type Cluster,
  type ConfigEntry,
  causesOf,
  describeConfigs,
  describeHealth,
  describeQuorum,
  diskAdvice,
  diskSpaceOf,
  downNodesText,
  downVoterCause,
  findBrokerConditions,
  findDownNodes,
  findFullNodes,
  findIncompletePartitions,
  findNodesWithoutVote,
  findOverloadedLeader,
  findRescueWarnings,
  findWaits,
  listFeatures,
  missingVoteText,
  overloadedLeaderAdvice,
  overloadedLeaderText,
  quorumAdvice,
  registeredBrokers,
  type TopicMetadata,
  takesWrites,
  unreadableAdvice,
} from '../../client/engine/index.ts'
import { metadataVersion, scheduleVersion } from '../../control-plane/metadata/index.ts'
import { counted, messageOf, partitionName, someOf, suggested } from '../../foundation/base/index.ts'
import { derivedMinInSync, offsetsTopic, shareStateTopic, transactionsTopic } from '../../foundation/config/index.ts'
import { apis, ErrorCode, errorName } from '../../foundation/protocol/index.ts'
import { durationText, sizeText } from '../terminal/output.ts'
import { adviceText, causesText, partitionCauses } from './causes.ts'
import { type DoctorFinding, fail, ok, warn } from './finding.ts'

/** Clock skew that gets a warning, and skew at which brokers refuse records (message.timestamp.after.max.ms). */
const skewWarnMs = 1000
const skewFailMs = 3_600_000

/** Checks that the quorum has a leader and that all registered nodes are up. */
export async function checkNodes(cluster: Cluster): Promise<readonly DoctorFinding[]> {
  const { quorum, quorumFault: quorumProblem } = await askQuorum(cluster)
  if (quorumProblem !== null) return [fail('nodes', quorumProblem, quorumAdvice.join('. '))]
  const down = await findDownNodes(cluster, quorum)
  const findings = findNodesWithoutVote(quorum)
    .map(missingVoteText)
    .map(({ summary, advice }) => warn('nodes', summary, advice))
  if (down.length > 0) {
    const full = await findFullNodes(cluster)
    const registered = (await registeredBrokers(cluster)).map(({ id }) => id)
    const { brokers = [], voters = [] } = Object.groupBy(down, (id) => (registered.includes(id) ? 'brokers' : 'voters'))
    const causes = [...causesOf(brokers, []), ...voters.map(downVoterCause)]
    const advice = full.length > 0 ? roomAdvice : adviceText(causes.flatMap((cause) => cause.advice))
    findings.push(warn('nodes', downNodesText(down, full), advice))
  }
  return findings.length > 0 ? findings : [ok('nodes', 'No node is known to be down')]
}

/** The conditions that brokers report about themselves. No finding if there are none. */
export async function checkConditions(cluster: Cluster): Promise<readonly DoctorFinding[]> {
  const conditions = await findBrokerConditions(cluster)
  return conditions.map(({ summary, isCritical, advice }) => (isCritical ? fail : warn)('condition', summary, advice))
}

/** No finding unless a cluster with queues could store their retries more cheaply. ZooKeeper mode has fixed levels. */
export async function checkFeatures(cluster: Cluster): Promise<readonly DoctorFinding[]> {
  const features = new Map((await listFeatures(cluster)).map((each) => [each.name, each]))
  const { level = 0, maxLevel = 0 } = features.get(scheduleVersion.feature) ?? {}
  const canRise = features.get(metadataVersion.feature)?.level === metadataVersion.latest
  if (!canRise || level >= scheduleVersion.updates || maxLevel < scheduleVersion.updates) return []
  const [stateTopic] = (await cluster.refresh([shareStateTopic])).topics
  if (stateTopic?.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) return []
  const summary = `${scheduleVersion.feature} is ${level}, so each failed job stores all jobs that wait for a retry, which can fill a disk`
  const command = suggested`rookery features upgrade ${scheduleVersion.feature}`
  return [warn('features', summary, `Run \`${command}\``)]
}

/** No finding unless a rescue of the quorum has left something to do. */
export async function checkRescue(cluster: Cluster): Promise<readonly DoctorFinding[]> {
  return (await findRescueWarnings(cluster)).map(({ summary, advice }) => warn('rescue', summary, advice))
}

/** The broker's clock beside this machine's. No API asks for the time; the leader of a quorum tells it when it is described. */
export async function checkClock(cluster: Cluster): Promise<DoctorFinding> {
  const beforeMs = Date.now()
  const startMs = performance.now()
  const quorum = await describeQuorum(cluster)
  const tripMs = performance.now() - startMs
  if (quorum === null || quorum.leaderTimestamp <= 0) {
    return ok('clock', "Unknown: reading this broker's clock requires writing a record (--write)")
  }
  return clockFinding(quorum.leaderTimestamp - (beforeMs + tripMs / 2), tripMs)
}

/** `skewMs`: how far the broker's clock is ahead; known to half of `tripMs`. */
export function clockFinding(skewMs: number, tripMs: number): DoctorFinding {
  const certainMs = Math.max(0, Math.abs(skewMs) - tripMs / 2)
  const side = skewMs > 0 ? 'ahead of' : 'behind'
  const text = `The broker's clock is ${durationText(Math.abs(skewMs))} ${side} this machine's`
  if (certainMs < skewWarnMs) {
    return ok('clock', `The broker's clock is within ${durationText(Math.abs(skewMs) + tripMs / 2)} of this machine's`)
  }
  const advice = 'Synchronize both clocks (NTP): record timestamps, retention and offset lookups by time depend on them'
  return certainMs < skewFailMs ? warn('clock', text, advice) : fail('clock', text, advice)
}

/** Partitions that can't be read or written to, or have fewer copies than they should. */
export async function checkPartitions(
  cluster: Cluster,
  topics: readonly TopicMetadata[],
): Promise<readonly DoctorFinding[]> {
  const { offline, failed, underReplicated, partitions } = await describeHealth(cluster, topics)
  const findings: DoctorFinding[] = []
  const explain = (names: readonly string[]) =>
    causesText(partitionCauses(topics, names, (id) => cluster.addresses.has(id)))
  if (offline.length > 0) {
    const message = `${offline.length} of ${partitions} partitions have no leader: ${someOf(offline)}`
    const allDown = topics.flatMap((topic) =>
      topic.partitions
        .filter(({ replicas, offlineReplicas }) => replicas.every((id) => offlineReplicas.includes(id)))
        .map(({ partition }) => partitionName(topic.name, partition)),
    )
    const waits = await findWaits(cluster, new Set(allDown))
    const advice = waits.flatMap(({ summary, advice }) => [summary, ...advice]).join('. ')
    findings.push(fail('partitions', message, advice || explain(offline)))
  }
  if (failed.length > 0) {
    const message = `${failed.length} of ${partitions} partitions cannot be read or written to: ${someOf(failed.map(({ partition, errorName }) => `${partition} (${errorName})`))}`
    findings.push(fail('partitions', message, unreadableAdvice(failed)))
  }
  if (underReplicated.length > 0) {
    const message = `${underReplicated.length} of ${partitions} partitions are under-replicated: ${someOf(underReplicated)}`
    findings.push(warn('partitions', message, explain(underReplicated)))
  }
  if (findings.length === 0)
    findings.push(ok('partitions', `All ${partitions} partitions have a leader and all their replicas in sync`))
  const overloaded = findOverloadedLeader(topics)
  if (overloaded !== null) findings.push(warn('leaders', overloadedLeaderText(overloaded), overloadedLeaderAdvice))
  return findings
}

/**
 * The keys of the replication factors that an internal topic has yet to meet. A factor counts only when its topic is created.
 * Unlike Kafka, Rookery then lowers a factor that nobody has set to the number of brokers.
 */
function bindingInternalFactors(configs: readonly ConfigEntry[], topics: readonly TopicMetadata[]): string[] {
  const sources = new Map(configs.map(({ key, source }) => [key, source]))
  const isRookery = sources.has('data.threads')
  return [
    { key: 'offsets.topic.replication.factor', topic: offsetsTopic },
    { key: 'transaction.state.log.replication.factor', topic: transactionsTopic },
  ]
    .filter(({ topic }) => !topics.some(({ name }) => name === topic))
    .filter(({ key }) => !isRookery || sources.get(key) !== 'default')
    .map(({ key }) => key)
}

/** Compares the replication of new and existing topics with the number of brokers. */
export async function checkReplication(
  cluster: Cluster,
  topics: readonly TopicMetadata[],
): Promise<readonly DoctorFinding[]> {
  // Replicas are also placed on brokers that are down.
  const count = (await registeredBrokers(cluster)).length
  const findings: DoctorFinding[] = []
  const id = await reachableBroker(cluster)
  if (id === undefined) return [warn('replication', 'Unknown: no broker is reachable', 'See the addresses above')]
  const configs = await describeConfigs(cluster, { kind: 'broker', name: String(id) })
  const value = (key: string) => Number(configs.find((each) => each.key === key)?.value ?? Number.NaN)
  const factor = value('default.replication.factor')
  const minIsrKey = 'min.insync.replicas'
  const sourceOf = (key: string) => configs.find((each) => each.key === key)?.source
  const isDerived = sourceOf('data.threads') !== undefined && sourceOf(minIsrKey) === 'default'
  const minIsr = isDerived ? derivedMinInSync({ replicas: { length: factor }, addingReplicas: [] }) : value(minIsrKey)
  for (const key of ['default.replication.factor', ...bindingInternalFactors(configs, topics)]) {
    if (value(key) > count) {
      const message = `${key}=${value(key)} with ${count === 1 ? 'one broker' : `${count} brokers`}`
      const what = key.startsWith('default')
        ? 'topics cannot be created with the default replication factor'
        : 'consumer groups or transactions cannot start'
      findings.push(fail('replication', `${message}: ${what}`, `Add brokers, or set ${key}=${count}`))
    }
  }
  if (minIsr > factor) {
    const message = `min.insync.replicas=${minIsr} is above default.replication.factor=${factor}`
    findings.push(
      warn(
        'replication',
        `${message}: for new topics acks=all waits for only ${factor}`,
        'Raise default.replication.factor, or lower min.insync.replicas',
      ),
    )
  } else if (minIsr === factor && count > 1 && factor > 1) {
    const message = `min.insync.replicas=${minIsr} equals default.replication.factor`
    findings.push(
      warn(
        'replication',
        `${message}: acks=all fails as soon as one broker is down`,
        'Keep min.insync.replicas one below the replication factor',
      ),
    )
  }
  const single = topics.filter(
    ({ isInternal, partitions }) => !isInternal && partitions.some((p) => p.replicas.length === 1),
  )
  if (count > 1 && single.length > 0) {
    const names = someOf(single.map(({ name }) => name))
    findings.push(
      warn(
        'replication',
        `${counted(single.length, 'topic has', 'topics have')} one replica: ${names}`,
        `Losing one disk loses their data: add replicas with \`${suggested`rookery topics alter ${single[0]!.name} --replication-factor ${Math.min(3, count)} --execute`}\``,
      ),
    )
  }
  findings.push(...(await checkMinIsr(cluster)))
  if (findings.length > 0) return findings
  const plain = `default.replication.factor=${factor}, min.insync.replicas=${minIsr}, ${count === 1 ? 'one broker' : `${count} brokers`}`
  return [ok('replication', plain)]
}

export function reachableBroker(cluster: Cluster): Promise<number | undefined> {
  return Promise.any([...cluster.addresses.keys()].map((id) => cluster.broker(id).then(() => id))).catch(
    () => undefined,
  )
}

/** Partitions that acks=all can't be written to. */
async function checkMinIsr(cluster: Cluster): Promise<readonly DoctorFinding[]> {
  if (!(await cluster.any()).serves(apis.DescribeConfigs)) return []
  const incomplete = await findIncompletePartitions(cluster)
  const tooFew = incomplete.filter((each) => !takesWrites(each, each.minIsr)).map(({ name }) => name)
  if (tooFew.length === 0) return []
  const message = `${tooFew.length} partitions have fewer replicas in sync than min.insync.replicas: ${someOf(tooFew)}`
  return [
    fail('replication', message, 'Writes with acks=all fail until the replicas catch up or the setting is lowered'),
  ]
}

/** Room on the brokers' disks, as far as they tell. */
export async function checkDisks(cluster: Cluster): Promise<readonly DoctorFinding[]> {
  const findings: DoctorFinding[] = []
  for (const id of cluster.addresses.keys()) {
    try {
      const connection = await cluster.broker(id)
      if (!connection.serves(apis.DescribeLogDirs)) continue
      const { errorCode: refusal, results } = await connection.call(apis.DescribeLogDirs, {
        topics: [],
        countsStrayLogs: true,
      })
      if (refusal !== ErrorCode.NONE) {
        const message = `Broker ${id} did not describe its log directories: ${errorName(refusal)}`
        findings.push(warn('disk', message, 'Run doctor as a user with Describe on the cluster'))
      }
      for (const { logDir, errorCode, isFull, damaged, strayLogCount, totalBytes, usableBytes } of results) {
        const name = `${logDir} of broker ${id}`
        for (const each of damaged) findings.push(damageFinding(id, each))
        if (strayLogCount > 0)
          findings.push(warn('disk', `${name} has set aside ${counted(strayLogCount, 'log')}`, strayAdvice))
        if (isFull) findings.push(fail('disk', `${name} is offline: disk full`, roomAdvice))
        else if (errorCode !== 0) {
          findings.push(
            fail('disk', `${name} is offline`, "See the broker's log for the cause, such as a full or failing disk"),
          )
        } else if (totalBytes > 0) findings.push(roomFinding(name, usableBytes, totalBytes))
      }
    } catch (error) {
      findings.push(
        warn(
          'disk',
          `Broker ${id} did not describe its log directories: ${messageOf(error)}`,
          'Run doctor from a machine that can reach this broker',
        ),
      )
    }
  }
  if (findings.length === 0) findings.push(ok('disk', 'Unknown: brokers before Kafka 3.3 do not report disk space'))
  return findings
}

const roomAdvice = diskAdvice.join('. ')

const strayAdvice =
  'Their records are not served. See `rookery strays list`, and the runbook "Logs that were set aside" or "Records that were cut"'

function damageFinding(brokerId: number, damage: { name: string; message: string; isOffline: boolean }): DoctorFinding {
  const state = damage.isOffline ? 'damaged and offline' : 'damaged'
  return fail(
    'disk',
    `${damage.name} of broker ${brokerId} is ${state}: ${damage.message}`,
    'It repairs itself once another replica leads. If no other has these records, stop the node and see what `rookery log repair` would cut',
  )
}

export function roomFinding(name: string, freeBytes: number, totalBytes: number): DoctorFinding {
  const space = diskSpaceOf(freeBytes, totalBytes)
  const text = `${name} has ${sizeText(freeBytes)} of ${sizeText(totalBytes)} left`
  if (space === 'critical') return fail('disk', text, roomAdvice)
  return space === 'low' ? warn('disk', text, roomAdvice) : ok('disk', text)
}

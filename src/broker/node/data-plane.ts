import type { ControlPlane, Coordination } from '../../control-plane/coordination/index.ts'
import { directoryOf } from '../../control-plane/metadata/index.ts'
import { type BrokerLoad, zeroUuid } from '../../foundation/base/index.ts'
import { type DynamicConfig, groupSettingsFrom } from '../../foundation/config/index.ts'
import type { Metrics } from '../../foundation/telemetry/index.ts'
import { type LogManager, StrayLogAccess } from '../../storage/log/index.ts'
import { createApiServices } from '../api/index.ts'
import type { FollowerWatch } from '../replication/index.ts'
import { heldRetention, PauseWatch, RetentionNotes } from '../retention/index.ts'
import type { NodeClock } from './clock/node-clock.ts'
import { ClientFailover } from './failover/client-failover.ts'
import type { OutboundWatch } from './inter-broker/outbound-watch.ts'
import { reachBroker } from './listeners/advertised-addresses.ts'
import type { ListenerCertificates } from './listeners/listener-certificates.ts'
import { interBrokerSecurity } from './listeners/listener-certificates.ts'
import { brokerLoadOf } from './load/load-watch.ts'
import type { HeapWatch } from './monitoring/heap-watch.ts'
import type { Instruments } from './monitoring/instruments.ts'
import { DirectoryAssignments } from './replicas/directory-assignments.ts'
import { askForIsrs } from './replicas/isr-results.ts'
import { type ReplicaPorts, topicConfigAt } from './replicas/replicas.ts'
import type { DataPlane, NodeOptions } from './running-node.ts'
import { createCoordinators } from './services/coordinators.ts'
import type { NodeThreads } from './threads/node-threads.ts'
import { assembleThread } from './threads/thread-parts.ts'
import type { ThreadTiering } from './tiering/thread-tiering.ts'

interface DataPlaneOptions
  extends Pick<NodeOptions, 'config' | 'platform' | 'time' | 'logger' | 'interceptor' | 'onChange' | 'onAssembled'> {
  readonly metrics: Metrics
  readonly heapWatch: HeapWatch
  readonly clusterId: string
  readonly dynamicConfig: DynamicConfig
  readonly certificates: ListenerCertificates
  readonly instruments: Instruments
  /** The connections' share of the open-file limit. */
  readonly maxConnections: number
  /** The logs of this thread. */
  readonly logs: LogManager
  readonly threads: NodeThreads
  readonly coordination: Coordination
  readonly followers: FollowerWatch
  readonly outbound: OutboundWatch
  readonly nodeClock: NodeClock
  readonly tiering: ThreadTiering | undefined
  readonly voterReach: ControlPlane['voterReach']
  /** Whether the node has had a fatal error. */
  readonly hasFailed: () => boolean
  /** Called as soon as a part exists, so that a failed start stops it too. The stops run in reverse order. */
  readonly addStop: (stop: () => Promise<void>) => void
}

/**
 * Creates the parts that serve Kafka requests: replicas, coordinators, API services and listeners. Resolves when the
 * listeners are bound. They are paused, and the broker is not registered yet.
 */
export async function openDataPlane(options: DataPlaneOptions): Promise<DataPlane> {
  const { config, dynamicConfig, certificates, platform, time, logger, metrics, instruments } = options
  const { logs, threads, coordination, followers, tiering, addStop } = options
  const { nodeId: brokerId } = config
  const heap = options.heapWatch.budget
  const onChange = options.onChange ?? (() => undefined)
  const security = interBrokerSecurity(config, certificates)
  const assignments = new DirectoryAssignments({ coordination, brokerId, timers: platform.timers, logger })
  const ports: ReplicaPorts = {
    askForIsrs: askForIsrs(coordination),
    reportReplicas: (reports) => coordination.reportReplicas(reports),
    membership: { confirm: (request) => coordinators.membership.confirm(request) },
    onFollowerFetch: (...input) => followers.onProgress(...input),
    shareStarts: async () => await coordinators.share.allStarts(),
    scheduleCall: (request) => coordinators.scheduleCall(request),
    onSlowFollower: (replica, isSlow) => {
      if (!followers.onSlow(replica, isSlow)) return
      // Only the controller can tell a dead follower from a slow one, and it may not have decided yet.
      if (isSlow) logger.warn({ replica }, 'follower is slow or down, removing it from ISRs')
      else if (coordination.image.cluster.broker(replica)?.fenced === false)
        logger.info({ replica }, 'follower is no longer kept out of ISRs')
    },
    // A broker with one directory fails as a whole, so report only to correct an existing assignment.
    onPlaced: (topicId, partition, directoryId) => {
      const known = coordination.image.topics.byId(topicId)?.partitions[partition]
      const isAssigned = known !== undefined && directoryOf(known, brokerId) !== zeroUuid
      if (config.logDirs.length > 1 || isAssigned) assignments.tell(topicId, partition, directoryId)
    },
  }
  const parts = assembleThread({
    ...options,
    ...ports,
    heap,
    image: () => coordination.image,
    brokerEpoch: () => coordination.brokerEpoch,
    thread: threads.loop,
    threadCount: instruments.dataThreadCount,
  })
  const { waitPlatform, steering } = parts
  const replicas = parts.replicas.manager
  addStop(async () => parts.stop())
  addStop(() => threads.stopReplicas())
  const service = threads.joinReplicas(parts.replicas, ports, waitPlatform.clock)
  coordination.onMetadata((delta, image) => threads.publish(delta, image))
  options.onAssembled?.({ coordination, replicas, logs })
  const groupSettings = groupSettingsFrom(
    (groupId) => coordination.image.configs.of('group', groupId),
    () => dynamicConfig.at(coordination.image.configs).values,
  )
  const coordinators = createCoordinators({
    config,
    clusterId: options.clusterId,
    groupSettings,
    platform,
    outbound: options.outbound,
    security,
    ruleTime: time?.rules,
    logger,
    metrics,
    heap,
    coordination,
    replicas,
    service,
    leaders: threads.joinLeaders(replicas, service, () => coordination.image),
    waitTime: waitPlatform,
    brokerValues: () => dynamicConfig.at(coordination.image.configs).values,
    topicConfig: (topic) => topicConfigAt(dynamicConfig, topic, coordination.image),
    isCutOff: () => failover.isCutOff,
    onChange,
  })
  addStop(async () => coordinators.stop())
  const { groups, transactions, share, producerIds } = coordinators
  instruments.replicas = threads.watch.viewWith(replicas)
  instruments.groups = groups
  instruments.share = share
  coordination.onMetadata(parts.applyDelta)
  const tieredReplicas = async () => [
    ...(tiering?.describeReplicas() ?? []),
    ...(await threads.describeTieredReplicas()),
  ]
  tiering?.serveBroker(coordination, tieredReplicas)
  // The schedulers use the coordinators, so they stop before those.
  addStop(async () => parts.schedules.stop())
  addStop(async () => followers.stop())
  coordination.onMetadata((delta) => followers.applyDelta(delta))
  const failover = new ClientFailover({ ...options, steering, publish: (order) => threads.steerClients(order) })
  addStop(async () => failover.stop())
  const currentConfig = () => dynamicConfig.at(coordination.image.configs)
  const retention = new RetentionNotes({
    config,
    currentConfig,
    coordination,
    logs: threads.logs,
    timers: waitPlatform.timers,
    logger,
  })
  addStop(async () => retention.stop())
  coordination.onMetadata(() => retention.onMetadata())
  const pauseWatch = new PauseWatch({
    config,
    coordination,
    platform,
    logger,
    publish: (facts) => {
      parts.keepReasons.setFacts(facts)
      threads.setRetentionFacts(facts)
    },
  })
  coordination.onCurrent((atMs) => pauseWatch.onCurrent(atMs))
  addStop(async () => pauseWatch.stop())
  coordination.onMetadata(() => pauseWatch.onMetadata())
  const conditions = () => [
    ...failover.conditions(),
    ...(tiering?.conditions() ?? []),
    ...retention.conditions(),
    ...options.heapWatch.conditions(),
    ...logs.conditions(),
    ...parts.lookups.conditions(),
    ...certificates.startProblems(),
    ...pauseWatch.conditions(),
    ...coordinators.share.conditions(),
    ...heldRetention(coordination.image, config.values.logRetentionShareExtensionMs),
  ]
  instruments.conditions = conditions
  addStop(async () => assignments.stop())
  coordination.onMetadata((delta, image) => assignments.applyDelta(delta, image))
  const load = async (): Promise<BrokerLoad> =>
    brokerLoadOf([listeners.load.report(), ...(await threads.watch.reportLoads())])
  const services = createApiServices({
    brokerId,
    clusterId: options.clusterId,
    config,
    dynamicConfig,
    groupSettings,
    authenticators: await parts.openAuthenticators(),
    replicas: service,
    traffic: replicas.metrics.topics,
    voterReach: options.voterReach,
    conditions,
    reachBroker: (id) => reachBroker({ platform, config, security, image: coordination.image }, id),
    load,
    certificates: {
      refusalOf: (keys, texts) => certificates.refusalOf(keys, texts),
      reload: async () => {
        await Promise.all([certificates.reload(), threads.reloadCertificates()])
      },
    },
    logDirectories: {
      states: () => threads.logs.directoryStates(),
      all: () => threads.logs.directories(),
      gather: () => threads.describeDirectories(),
      move: (topic, partition, path) => threads.logs.move(topic, partition, path),
      space: (path) => platform.files.space(path),
    },
    strayLogs: new StrayLogAccess({ platform, logger }, () => threads.logs.directoryStates()),
    tiering: tiering && {
      url: tiering.url,
      storage: tiering.storage,
      replicas: tieredReplicas,
      storedTopicIds: () => tiering.storedTopicIds(),
    },
    coordination,
    groups,
    shareGroups: groups.shareGroups,
    transactions,
    share,
    scheduleStats: async (...input) =>
      (await parts.schedules.stats(...input)) ?? (await threads.scheduleStats(...input)),
    scheduleLookups: {
      lookUp: async (...input) => (await parts.schedules.lookUp(...input)) ?? (await threads.lookUpJobs(...input)),
      change: async (...input) => (await parts.schedules.change(...input)) ?? (await threads.changeJobs(...input)),
      proveLeadership: coordinators.proveLeadership,
    },
    producerIds,
    mayCoordinate: coordinators.mayCoordinate,
    askBroker: coordinators.askDirectly,
    isCutOff: () => failover.isCutOff,
    platform: waitPlatform,
    log: logger,
    metrics,
    heap,
    threads: threads.loop?.usage,
  })
  const { maxConnections } = options
  const { dispatcher, listeners } = parts.serve({ services }, { maxConnections, threads: threads.listeners })
  // After an error, requests that wait for other nodes are never answered, so there is nothing to drain.
  addStop(() => listeners.close({ drain: !options.hasFailed() }))
  await threads.openDataPlanes(dispatcher, parts.scheduler)
  instruments.load = load
  const endpoints = await listeners.listen()
  coordination.onMetadata((_delta, image) => {
    listeners.applyConfig(dynamicConfig.at(image.configs), image)
    onChange()
  })
  const { schedules } = parts
  return {
    replicas,
    service,
    threads,
    groups,
    transactions,
    share,
    schedules,
    listeners,
    endpoints,
    clientChecks: services,
  }
}

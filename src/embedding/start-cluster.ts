import { topicRequests } from '../broker/node/index.ts'
import { noLeader } from '../control-plane/metadata/index.ts'
import { checkNodeVersion } from '../foundation/base/index.ts'
import { areTimersFaked, createRealPlatform } from '../foundation/platform/index.ts'
import type { Cluster, ClusterNode, ClusterOptions } from './cluster-types.ts'
import { consoleOnDemand } from './console-on-demand.ts'
import { groupRequests } from './declared-groups.ts'
import { knownOptions } from './helpers/arguments.ts'
import { localBackend } from './helpers/local-backend.ts'
import { waitForInSync, waitForLeader } from './helpers/replica-waits.ts'
import { testHelpers } from './helpers/test-helpers.ts'
import { loggerOf } from './logger.ts'
import { checkClusterOptions, checkProtocol, optionError, shown, warnOfDataThreads } from './option-checks.ts'
import type { WithSchemaRegistry } from './schema-registry.ts'
import { planSecurity } from './security-plan.ts'
import { planTiering } from './tiered-storage.ts'

/** Starts a cluster in this process. Throws `ConfigError` for settings or topics that can't be used. */
export async function startCluster(
  options: ClusterOptions & { readonly schemaRegistry: true },
): Promise<Cluster & WithSchemaRegistry>
export async function startCluster(options?: ClusterOptions): Promise<Cluster>
export async function startCluster(options: ClusterOptions = {}): Promise<Cluster> {
  checkNodeVersion()
  checkClusterOptions(options)
  // Only a warning: fake timers that advance by themselves work.
  if (areTimersFaked())
    process.emitWarning("startCluster needs real timers: fake timers stop gRPC between Rookery's nodes")
  const { nodes = 3, brokers, controllers = 0, topics = [], storage = 'memory', logger } = options
  const { config, openTieredStore } = planTiering(options.tieredStorage, options.config ?? {})
  const counts = { brokerCount: brokers ?? nodes, controllerCount: controllers }
  const { clusterNodeConfig, clusterView, LocalCluster } = await import('./cluster/index.ts')
  const hasSchemaRegistry = options.schemaRegistry === true
  const security =
    options.security && (await planSecurity(options.security, config, { isCluster: true, hasSchemaRegistry }))
  const settings = { ...counts, config: security?.config ?? config, security, hasSchemaRegistry }
  const checked = clusterNodeConfig(settings, 1, '/memory', 0) // refused before anything is made
  checkProtocol(checked, security)
  warnOfDataThreads(checked)
  const cluster = await LocalCluster.start({
    ...settings,
    topics: topicRequests(topics, 'topics'),
    groups: groupRequests(options.groups, checked.values),
    storage,
    openTieredStore,
    logger: (node, platform) => loggerOf(logger, platform).child({ node }),
  })
  const node = (id: number): ClusterNode => {
    const found = cluster.nodes.find((each) => each.id === id)
    if (found !== undefined) return found
    throw optionError(`node: ${shown(id)}: expected 1 to ${cluster.nodes.length}`)
  }
  const others = (id: number) => cluster.nodes.filter((each) => each.id !== node(id).id)
  const { clusterId, config: parsed } = cluster.newestNode()
  const { observation } = cluster
  const real = createRealPlatform()
  const web = consoleOnDemand(clusterView(cluster), real, loggerOf(logger, real))
  let stopping: Promise<void> | undefined
  const stop = () => {
    stopping ??= Promise.all([web.close(), cluster.end()]).then(() => undefined)
    return stopping
  }
  const addresses = cluster.nodes.filter(({ roles }) => roles.includes('broker')).map(({ port }) => `localhost:${port}`)
  const backend = localBackend(observation, cluster.fetches, {
    createsTopics: parsed.values.autoCreateTopicsEnable,
    now: () => real.clock.now(),
  })
  const started: Cluster = {
    ...testHelpers(addresses.join(','), backend),
    clusterId,
    certificateAuthority: security?.certificateAuthority,
    schemaRegistryUrl: node(1).schemaRegistryUrl,
    nodes: cluster.nodes,
    node,
    get controllerId() {
      return cluster.newestNode().controllerId ?? undefined
    },
    leaderOf: (topic, partition) => {
      const leader = cluster.newestNode().image?.topics.byName(topic)?.partitions[partition]?.leader
      return leader === noLeader ? undefined : leader
    },
    waitForLeader: async (topic, partition, waitOptions) =>
      node(await waitForLeader(observation, topic, partition, knownOptions('waitForLeader', waitOptions))),
    waitForInSync: (waitOptions) => waitForInSync(observation, knownOptions('waitForInSync', waitOptions)),
    faults: cluster.faults,
    reset: (resetOptions) => cluster.reset(resetOptions),
    cutLink: (one, other, cutOptions) =>
      cluster.cutLink(node(one).id, node(other).id, knownOptions('cutLink', cutOptions).oneWay),
    healLink: (one, other) => cluster.healLink(node(one).id, node(other).id),
    isolate: (id) => {
      for (const other of others(id)) cluster.cutLink(id, other.id)
    },
    healLinks: () => cluster.healLinks(),
    console: web.open,
    stop,
    [Symbol.asyncDispose]: stop,
  }
  if (options.restore !== undefined) {
    await (await import('./restore-backup.ts')).restoreBackup(options.restore, started, logger)
  }
  return started
}

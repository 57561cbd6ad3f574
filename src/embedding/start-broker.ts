import { resolve } from 'node:path'
import { memoryRaftStorage, raftStorageOnDisk, startNode, topicRequests } from '../broker/node/index.ts'
import { checkNodeVersion } from '../foundation/base/index.ts'
import { parseConfig } from '../foundation/config/index.ts'
import { createMemoryFiles, createRealPlatform, isDateFaked, type Platform } from '../foundation/platform/index.ts'
import type { Broker, BrokerOptions, BrokerWithClock, ManualClockOption } from './broker-types.ts'
import { consoleOnDemand } from './console-on-demand.ts'
import { groupRequests, setDeclaredGroups } from './declared-groups.ts'
import { createDeclaredSecurity } from './declared-security.ts'
import { embeddedDefaults } from './defaults.ts'
import { FaultInjector } from './fault-injection.ts'
import { ConsumerFetches } from './helpers/consumer-fetches.ts'
import { localBackend } from './helpers/local-backend.ts'
import { Observation } from './helpers/observation.ts'
import { ObservedBroker } from './helpers/observed-broker.ts'
import { type HelperBackend, testHelpers } from './helpers/test-helpers.ts'
import { loggerOf } from './logger.ts'
import { createManualClock } from './manual-clock/manual-clock.ts'
import { checkOptions, checkProtocol, warnOfDataThreads } from './option-checks.ts'
import { Resets, startStateOf } from './reset.ts'
import {
  openSchemaRegistry,
  type SchemaRegistryOption,
  type WithSchemaRegistry,
  withSchemaRegistry,
} from './schema-registry.ts'
import { planSecurity } from './security-plan.ts'
import { makeTemporaryStorage } from './temporary-storage.ts'
import { threadHook } from './thread-hook.ts'
import { planTiering } from './tiered-storage.ts'

/**
 * Starts a broker that is a cluster of its own. Throws `ConfigError` for settings or topics that can't be used,
 * `NetworkError` for a port that is taken, `DirectoryLockedError` for a directory that another broker uses.
 */
export async function startBroker(
  options: BrokerOptions & { readonly clock: ManualClockOption; readonly schemaRegistry: SchemaRegistryOption },
): Promise<BrokerWithClock & WithSchemaRegistry>
export async function startBroker(
  options: BrokerOptions & { readonly clock: ManualClockOption },
): Promise<BrokerWithClock>
export async function startBroker(
  options: BrokerOptions & { readonly schemaRegistry: SchemaRegistryOption },
): Promise<Broker & WithSchemaRegistry>
export async function startBroker(options?: BrokerOptions): Promise<Broker>
export async function startBroker(options: BrokerOptions = {}): Promise<Broker | BrokerWithClock> {
  return (await openBroker(options)).broker
}

/** `startBroker`, with access to the operations behind its helpers. */
export async function openBroker(
  options: BrokerOptions,
): Promise<{ readonly broker: Broker | BrokerWithClock; readonly backend: HelperBackend }> {
  checkNodeVersion()
  checkOptions(options)
  const { storage = 'memory', topics = [], port, schemaRegistry = false } = options
  const { config, openTieredStore } = planTiering(options.tieredStorage, options.config ?? {})
  const registryPort = schemaRegistry === true ? 0 : schemaRegistry ? schemaRegistry.port : undefined
  const security =
    options.security &&
    (await planSecurity(options.security, config, { isCluster: false, hasSchemaRegistry: registryPort !== undefined }))
  const inMemory = storage === 'memory'
  const real = platformOf(inMemory)
  const faults = new FaultInjector()
  const brokers: ObservedBroker[] = []
  const manual = options.clock && createManualClock(options.clock, real, faults, () => brokers[0])
  const { platform = real, time, clock, interceptor = faults } = manual ?? {}
  const givenPath = inMemory ? '/memory' : resolve(storage)
  // Validate before creating the directory, so that a refused start leaves nothing behind.
  const settings = (logDir: string) =>
    withSchemaRegistry(registryPort, (more) =>
      parseConfig({
        overrides: { ...(security?.config ?? config), ...more },
        allowsUnsignedTokens: security?.allowsUnsignedTokens,
        defaults: {
          ...embeddedDefaults,
          listeners: `${security?.protocol ?? 'PLAINTEXT'}://localhost:${port ?? 0}`,
          'log.dirs': logDir,
          ...(clock === undefined ? {} : { 'log.message.timestamp.after.max.ms': anyDistance }),
        },
      }),
    )
  const checked = settings(givenPath)
  checkProtocol(checked, security)
  warnOfDataThreads(checked)
  const groups = groupRequests(options.groups, checked.values)
  const requests = topicRequests(topics, 'topics')
  const temporary = storage === 'temporary' ? await makeTemporaryStorage(platform.files) : undefined
  const dataPath = temporary?.path ?? givenPath
  const cleanUp = async () => {
    manual?.handlers.close()
    await temporary?.remove()
  }
  try {
    manual?.handlers.open()
    const parsed = settings(dataPath)
    const observation = new Observation({ brokers: () => brokers, platform })
    const fetches = new ConsumerFetches(interceptor, observation.onChange)
    let resets!: Resets
    const { dataThreads, managers } = threadHook()(platform, {
      time,
      interceptor: fetches,
      openTieredStore,
    })
    const node = await startNode({
      config: parsed,
      platform,
      logger: loggerOf(options.logger, platform),
      topics: requests,
      interceptor: fetches,
      dataThreads,
      openSchemaRegistry,
      openTieredStore,
      onChange: observation.onChange,
      beforeServing: async (parts) => {
        const { coordination, listeners } = parts
        if (security !== undefined) await createDeclaredSecurity(coordination.admin, security, platform)
        await setDeclaredGroups(coordination.admin, groups)
        brokers.push(new ObservedBroker(parsed.nodeId, parts, managers))
        const atStart = startStateOf(coordination.image, [parsed.nodeId], requests)
        resets = new Resets({ subject: 'broker', requests: listeners, faults, fetches, observation, atStart })
      },
      openRaftStorage: inMemory ? memoryRaftStorage : raftStorageOnDisk,
      ...(time === undefined ? {} : { time }),
    })
    let stopping: Promise<void> | undefined
    const web = consoleOnDemand(node, platform, loggerOf(options.logger, platform))
    const stopNode = async () => {
      await resets.close() // or a reset could delete files after another node has taken the directory
      observation.end(undefined)
      await node.stop()
    }
    const stop = () =>
      (stopping ??= Promise.all([web.close(), stopNode()])
        .finally(cleanUp)
        .then(() => undefined))
    // A node that can't go on is closed, so that its clients notice.
    node.ended.catch((error: Error) => {
      observation.end(error)
      stop().catch(() => undefined)
    })
    const backend = localBackend(observation, fetches, {
      createsTopics: parsed.values.autoCreateTopicsEnable,
      now: () => (clock ?? platform.clock).now(),
    })
    const broker: Broker = {
      ...testHelpers(node.bootstrapServers, backend),
      port: Number(node.bootstrapServers.slice(node.bootstrapServers.lastIndexOf(':') + 1)),
      clusterId: node.clusterId,
      certificateAuthority: security?.certificateAuthority,
      schemaRegistryUrl: node.schemaRegistryUrl,
      dataDirectory: inMemory ? undefined : dataPath,
      faults,
      console: web.open,
      ended: node.ended,
      ...(clock === undefined ? {} : { clock }),
      reset: (resetOptions) => resets.run(resetOptions),
      stop,
      [Symbol.asyncDispose]: stop,
    }
    if (options.restore !== undefined) {
      await (await import('./restore-backup.ts')).restoreBackup(options.restore, broker, options.logger)
    }
    return { broker, backend }
  } catch (error) {
    await cleanUp()
    throw error
  }
}

function platformOf(inMemory: boolean): Platform {
  const real = createRealPlatform()
  return { ...real, clock: { ...real.clock, isFaked: isDateFaked }, files: inMemory ? createMemoryFiles() : real.files }
}

/** `log.message.timestamp.after.max.ms` that lets every timestamp pass. */
const anyDistance = String(2n ** 63n - 1n)

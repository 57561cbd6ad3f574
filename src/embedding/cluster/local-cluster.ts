import { createDeclaredTopics, type RunningNode } from '../../broker/node/index.ts'
import type { AlterConfigRequest, CreateTopicRequest } from '../../control-plane/coordination/index.ts'
import { loadGrpcNetwork, loadNodeMessages } from '../../control-plane/rpc/index.ts'
import { ConfigError, type ParsedConfig, parseConfig, type SettingValue } from '../../foundation/config/index.ts'
import {
  createMemoryFiles,
  createRealPlatform,
  type Platform,
  type ReservedPort,
  reservePort,
} from '../../foundation/platform/index.ts'
import type { Logger } from '../../foundation/telemetry/index.ts'
import { setDeclaredGroups } from '../declared-groups.ts'
import { createDeclaredSecurity } from '../declared-security.ts'
import { embeddedDefaults } from '../defaults.ts'
import { FaultInjector } from '../fault-injection.ts'
import { ConsumerFetches } from '../helpers/consumer-fetches.ts'
import { Observation } from '../helpers/observation.ts'
import { waitForInSync } from '../helpers/replica-waits.ts'
import { type ResetOptions, Resets, startStateOf } from '../reset.ts'
import { withSchemaRegistry } from '../schema-registry.ts'
import type { SecurityPlan } from '../security-plan.ts'
import { makeTemporaryStorage, type TemporaryStorage } from '../temporary-storage.ts'
import { ClientRequests } from './client-requests.ts'
import { Links } from './links.ts'
import { LocalNode, nodeName, type Surroundings } from './local-node.ts'

export interface LocalClusterOptions {
  /** Their ids are 1, 2, ... */
  readonly brokerCount: number
  /** Nodes that are controllers only, with the ids after those; 0: each broker is a controller too. */
  readonly controllerCount: number
  readonly config: Readonly<Record<string, SettingValue>>
  readonly security?: SecurityPlan | undefined
  readonly hasSchemaRegistry?: boolean
  readonly topics: readonly CreateTopicRequest[]
  readonly groups?: readonly AlterConfigRequest[]
  readonly storage: 'memory' | 'temporary'
  readonly openTieredStore?: Surroundings['openTieredStore']
  readonly logger: (nodeId: number, platform: Platform) => Logger
}

/** Never bound: CONTROLLER listeners are addressed by name, and each gets a free port. */
const placeholderPort = 9093
const defaultReplicationFactor = 3
/** Time for replicas to get in sync, at the start and in a reset. */
const syncTimeout = { timeoutMs: 60_000 }
/** Time for the first response from another node. The start itself has no limit, because a busy machine may be slow. */
const contactTimeoutMs = 30_000

/** The settings of node `id`. Throws `ConfigError`. */
export function clusterNodeConfig(
  options: Pick<LocalClusterOptions, 'brokerCount' | 'controllerCount' | 'config' | 'security' | 'hasSchemaRegistry'>,
  id: number,
  logDir: string,
  port: number,
  registryPort = 0,
): ParsedConfig {
  const { brokerCount, config } = options
  const voters = nodeIds(options).filter((each) => rolesOf(options, each).includes('controller'))
  const roles = rolesOf(options, id)
  const listeners = [
    ...(roles.includes('broker') ? [`${options.security?.protocol ?? 'PLAINTEXT'}://localhost:${port}`] : []),
    ...(roles.includes('controller') ? [`CONTROLLER://${nodeName(id)}:${placeholderPort}`] : []),
  ]
  const hasRegistry = options.hasSchemaRegistry === true && roles.includes('broker')
  const parsed = withSchemaRegistry(hasRegistry ? registryPort : undefined, (more) =>
    parseConfig({
      overrides: { ...config, ...more },
      allowsUnsignedTokens: options.security?.allowsUnsignedTokens,
      defaults: {
        ...embeddedDefaults,
        'process.roles': roles.join(','),
        'node.id': id,
        'controller.quorum.voters': voters.map((each) => `${each}@${nodeName(each)}:${placeholderPort}`).join(','),
        listeners: listeners.join(','),
        'controller.listener.names': 'CONTROLLER',
        // The controllers talk within the process.
        'allow.open.controller.listener': true,
        'log.dirs': logDir,
        'default.replication.factor': Math.min(brokerCount, defaultReplicationFactor),
        'group.initial.rebalance.delay.ms': 0,
      },
    }),
  )
  if (parsed.controllerTls === undefined && parsed.controllerLogin === undefined) return parsed
  const key = 'listener.security.protocol.map'
  const value = parsed.entries.get(key)?.text
  const message = `${key}=${value}: nodes in one process use neither TLS nor logins; expected PLAINTEXT for CONTROLLER`
  throw new ConfigError([{ key, message }])
}

type NodeRole = 'broker' | 'controller'
type NodeCounts = Pick<LocalClusterOptions, 'brokerCount' | 'controllerCount'>

function nodeIds({ brokerCount, controllerCount }: NodeCounts): number[] {
  return Array.from({ length: brokerCount + controllerCount }, (_, index) => index + 1)
}

function rolesOf({ brokerCount, controllerCount }: NodeCounts, id: number): readonly NodeRole[] {
  if (controllerCount === 0) return ['broker', 'controller']
  return id <= brokerCount ? ['broker'] : ['controller']
}

function unreachableError(cutOff: readonly LocalNode[], ids: readonly number[]): Error {
  const pairs = cutOff.map(({ id }) => `node ${id} cannot reach ${ids.filter((other) => other !== id).join(' or ')}`)
  return new Error(
    `startCluster: after ${contactTimeoutMs / 1000} s, ${pairs.join(', ')}. The nodes use HTTP/2 on the loopback address, which a library that intercepts requests can stall. With nock, call nock.restore() first`,
  )
}

/** Several nodes in this process, which talk to each other as if they were each in its own. */
export class LocalCluster {
  readonly nodes: readonly LocalNode[]
  readonly faults = new FaultInjector()
  readonly observation: Observation
  readonly fetches = new ConsumerFetches(this.faults, () => this.observation.onChange())
  readonly #requests = new ClientRequests(this.fetches)
  readonly #links = new Links()
  readonly #temporary: TemporaryStorage | undefined
  /** By broker id. Without them, another socket could get the port of a node that is down. */
  readonly #reserved = new Map<number, Record<'client' | 'registry', ReservedPort | undefined>>()
  /** Set when the start has finished. */
  #resets: Resets | undefined
  #isEnded = false

  /** Resolves when all nodes serve and the topics are there; leaves nothing behind when it fails. */
  static async start(options: LocalClusterOptions): Promise<LocalCluster> {
    const real = createRealPlatform()
    const [grpc, messages] = await Promise.all([loadGrpcNetwork(), loadNodeMessages()])
    const temporary = options.storage === 'memory' ? undefined : await makeTemporaryStorage(real.files)
    const cluster = new LocalCluster(options, real, temporary, { grpc, messages })
    try {
      await cluster.#reservePorts(options)
      await cluster.#start(options, real)
      return cluster
    } catch (error) {
      await cluster.end()
      throw error
    }
  }

  private constructor(
    options: LocalClusterOptions,
    real: Platform,
    temporary: TemporaryStorage | undefined,
    rpc: Pick<Surroundings, 'grpc' | 'messages'>,
  ) {
    const inMemory = temporary === undefined
    const directory = temporary?.path ?? '/memory'
    this.observation = new Observation({
      brokers: () => this.nodes.flatMap(({ broker }) => broker ?? []),
      absences: () => this.nodes.flatMap(({ id, state }) => (state === 'running' ? [] : `node ${id} is ${state}`)),
      platform: real,
    })
    const surroundings: Surroundings = {
      ...rpc,
      links: this.#links,
      openTieredStore: options.openTieredStore,
      interceptor: this.#requests,
      onChange: this.observation.onChange,
      controllerPorts: new Map(),
      idsByPort: new Map(),
    }
    this.nodes = nodeIds(options).map((id) => {
      const platform = inMemory ? { ...real, files: createMemoryFiles() } : real
      const config = (port: number, registryPort: number) => {
        const { client, registry } = this.#reserved.get(id) ?? {}
        const logDir = `${directory}/${nodeName(id)}`
        return clusterNodeConfig(options, id, logDir, client?.port ?? port, registry?.port ?? registryPort)
      }
      const logger = options.logger(id, platform)
      return new LocalNode({ id, roles: rolesOf(options, id), platform, inMemory, config, logger, surroundings })
    })
    this.#temporary = temporary
  }

  async #reservePorts({ hasSchemaRegistry }: LocalClusterOptions): Promise<void> {
    const brokers = this.nodes.filter(({ roles }) => roles.includes('broker'))
    const reserve = async ({ id }: LocalNode) => {
      const [client, registry] = await Promise.all([reservePort(), hasSchemaRegistry ? reservePort() : undefined])
      this.#reserved.set(id, { client, registry })
    }
    await Promise.all(brokers.map(reserve))
  }

  async #start({ topics, groups = [], logger, security }: LocalClusterOptions, real: Platform): Promise<void> {
    const { observation, faults, fetches } = this
    await this.#startNodes(real)
    if (security !== undefined) await createDeclaredSecurity(this.newestNode().admin, security, real)
    await setDeclaredGroups(this.newestNode().admin, groups)
    await createDeclaredTopics(this.newestNode().admin, topics, logger(1, real))
    // Every broker must know the users and topics: clients do not retry a rejected login, and any node may die next.
    await waitForInSync(observation, syncTimeout)
    const brokerIds = observation.brokers.map(({ id }) => id)
    const atStart = startStateOf(observation.image, brokerIds, topics)
    const recover = () => this.#recover()
    this.#resets = new Resets({
      subject: 'cluster',
      requests: this.#requests,
      recover,
      faults,
      fetches,
      observation,
      atStart,
    })
  }

  /** A node waits for the others without a limit, so nodes that cannot reach each other would hang the test silently. */
  async #startNodes({ timers }: Platform): Promise<void> {
    const overdue = Promise.withResolvers<never>()
    const check = () => {
      const ids = this.nodes.map(({ id }) => id)
      const cutOff = this.nodes.filter(({ state, hasResponse }) => state === 'starting' && !hasResponse)
      if (cutOff.length > 0) overdue.reject(unreachableError(cutOff, ids))
    }
    const timer = timers.set(contactTimeoutMs, check, { keepsAlive: true })
    await Promise.race([Promise.all(this.nodes.map((node) => node.start())), overdue.promise]).finally(() =>
      timer.cancel(),
    )
  }

  /** Whether any broker runs and is not paused. */
  get isServing(): boolean {
    return this.observation.newest !== undefined
  }

  /** The serving broker with the newest metadata. */
  newestNode(): RunningNode {
    const { newest } = this.observation
    const running = this.nodes.find(({ id }) => id === newest?.id)?.running
    if (running === undefined) throw new Error('No broker of the cluster is running')
    return running
  }

  /** Throws `ResetError`. */
  reset(options: ResetOptions | undefined): Promise<void> {
    return this.#resets!.run(options)
  }

  /** A node that missed a reset would return with old records in the same leader epoch, so all nodes take part. */
  async #recover(): Promise<void> {
    if (this.#isEnded) throw new Error('it is stopped')
    this.healLinks()
    for (const node of this.nodes) {
      node.resume()
      node.healDisk()
      node.setClockOffset(0)
    }
    let failure: { readonly error: unknown } | undefined
    const starts = this.nodes.filter(({ state }) => state !== 'running').map((node) => node.start())
    Promise.all(starts).catch((error: unknown) => {
      failure = { error }
      this.observation.onChange()
    })
    // Not the starts themselves: the start of a node that is killed never ends.
    const haveStarted = () => {
      if (failure !== undefined) throw failure.error
      return this.nodes.every(({ state }) => state === 'running') || undefined
    }
    await this.observation.until(syncTimeout.timeoutMs, haveStarted, () => 'not all nodes have started')
    await waitForInSync(this.observation, syncTimeout)
  }

  cutLink(a: number, b: number, isOneWay = false): void {
    this.#links.from(a, b).hold()
    if (!isOneWay) this.#links.from(b, a).hold()
  }

  healLink(a: number, b: number): void {
    this.#links.from(a, b).letGo()
    this.#links.from(b, a).letGo()
  }

  healLinks(): void {
    this.#links.healAll()
  }

  /** Kills all nodes at once and deletes their data. There is no node left to hand over to. */
  async end(): Promise<void> {
    this.#isEnded = true
    void this.#resets?.close() // a running reset fails when its nodes die
    this.observation.end(undefined)
    this.#links.healAll()
    for (const { client, registry } of this.#reserved.values()) {
      client?.release()
      registry?.release()
    }
    await Promise.all(this.nodes.map((node) => node.kill()))
    await this.#temporary?.remove()
  }
}

import { addressText, type Uuid, unlessAborted } from '../../../foundation/base/index.ts'
import type { ZooKeeperConfig } from '../../../foundation/config/index.ts'
import { type Platform, pauseUnlessAborted } from '../../../foundation/platform/index.ts'
import type { Logger } from '../../../foundation/telemetry/index.ts'
import { CoordinationError } from '../coordination-error.ts'
import { chrooted } from './chroot.ts'
import type { SessionState, ZooKeeperSession } from './client/session.ts'
import { openZooKeeperSession } from './client/zookeeper-client.ts'
import { acrossReconnects, failedWith } from './retries.ts'
import { create } from './znode-operations.ts'
import { json, layouts, parseClusterId, parseLayout, parseTopic, paths } from './znodes.ts'

const retryMs = 100
const lossAdvice =
  'check zookeeper.connect. If ZooKeeper has lost its data, restore that. Only if it is lost for good, ' +
  'run rookery quorum form-anew on each broker: it sets the partitions aside for a new cluster. ' +
  'The runbook "Metadata that is lost or older than the logs" has all steps'

/** A broker that opens a session. */
export interface JoiningBroker {
  readonly clusterId: string
  readonly brokerId: number
  /** The names of the topics on its disks, by topic id. */
  readonly storedTopics: () => Promise<ReadonlyMap<Uuid, string>>
  /** The newest state that this process has seen. `writeCount` is the version of /rookery/writes. Both only grow. */
  readonly seen: () => { readonly controllerEpoch: number; readonly writeCount: number }
}

/** Opens sessions with the ensemble of `zookeeper.connect`. Its methods wait for the ensemble until `signal` aborts. */
export class Ensemble {
  readonly #config: ZooKeeperConfig
  readonly #platform: Platform
  readonly #logger: Logger
  readonly #name: string
  /** Set while a running broker is connected to an ensemble that it cannot use. */
  #refusal: string | undefined

  constructor(config: ZooKeeperConfig, platform: Platform, logger: Logger) {
    this.#config = config
    this.#platform = platform
    this.#logger = logger
    this.#name = `ZooKeeper at ${config.servers.map(addressText).join(',')}${config.chroot}`
  }

  /** A server without a quorum closes connections, so a client cannot tell the two causes apart. */
  get outageReason(): string {
    return this.#refusal ?? `${this.#name} is unreachable or has no quorum; start a majority of its servers`
  }

  /** Returns the cluster's id. An empty ensemble gets a new cluster with `newClusterId`. */
  async findOrCreateCluster(newClusterId: string, signal: AbortSignal): Promise<string> {
    if (this.#config.chroot !== '') {
      const root = await this.#open('', signal, (session) => createPath(session, this.#config.chroot))
      await root.session.close()
    }
    const { session, result } = await this.#open(this.#config.chroot, signal, async (session) => {
      const found = await this.#readClusterId(session)
      if (found !== undefined) return found
      await unlessExists(session.multi(clusterCreation(newClusterId)))
      return await this.#readClusterId(session)
    })
    await session.close()
    if (result !== undefined) return result
    const advice = 'use an empty ensemble, or add a path such as /rookery-cluster to zookeeper.connect'
    throw refusal(
      `${this.#name} has znodes of Apache Kafka. Rookery cannot take them over and has changed nothing: ${advice}`,
    )
  }

  /**
   * Opens a session with an ensemble that holds this cluster. Otherwise a starting broker gets a `CoordinationError`. A
   * running one waits as in an outage, since it can still serve its partitions.
   */
  async join(
    broker: JoiningBroker,
    isRunning: boolean,
    signal: AbortSignal,
    onState: (state: SessionState) => void,
  ): Promise<ZooKeeperSession> {
    let joined: ZooKeeperSession | undefined
    let stateChange = Promise.withResolvers<void>()
    const untilUsable = async (session: ZooKeeperSession) => {
      for (;;) {
        try {
          return await this.checkHolds(session, broker)
        } catch (error) {
          if (!isRunning || !(error instanceof CoordinationError)) throw error
          this.#logger.error({ reason: error.message }, 'zookeeper lacks the metadata of this broker, waiting')
          this.#refusal = error.message
        }
        // Only a restart of the servers brings their data back. Further writes to an older copy must not make it pass.
        stateChange = Promise.withResolvers<void>()
        if (session.state === 'connected') await stateChange.promise
        this.#refusal = undefined
      }
    }
    const opened = await this.#open(this.#config.chroot, signal, untilUsable, (state) =>
      joined ? onState(state) : stateChange.resolve(),
    )
    joined = opened.session
    return joined
  }

  /** Throws `CoordinationError` unless the ensemble holds the broker's cluster, with all that the broker has seen. */
  async checkHolds(session: ZooKeeperSession, broker: JoiningBroker): Promise<void> {
    // Taken before the sync in `#checkCluster`, so that a server that only lags is not refused.
    const seen = broker.seen()
    await this.#checkCluster(session, broker)
    if (seen.controllerEpoch === 0) return
    const [epoch, writes] = await Promise.all([session.getData(paths.controllerEpoch), session.exists(paths.writes)])
    // A damaged znode is not an older copy. The election and the controller report it, and wait for its repair.
    const stored = Number.parseInt(String(epoch?.data), 10)
    const controllerEpoch = Number.isNaN(stored) ? seen.controllerEpoch : stored
    const writeCount = writes?.version ?? seen.writeCount
    if (controllerEpoch >= seen.controllerEpoch && writeCount >= seen.writeCount) return
    throw refusal(
      `${this.#name} holds an older copy of the metadata: controller epoch ${controllerEpoch} and ${writeCount} writes, but this broker has seen epoch ${seen.controllerEpoch} and ${seen.writeCount} writes; ` +
        'give ZooKeeper its newest data back. To go on from the copy, stop all brokers and then start them',
    )
  }

  /** The ensemble must hold the metadata under which the broker got its partitions. */
  async #checkCluster(session: ZooKeeperSession, { clusterId, brokerId, storedTopics }: JoiningBroker): Promise<void> {
    const found = await this.#readClusterId(session)
    if (found !== clusterId) {
      const holds = found === undefined ? 'no Rookery cluster' : `cluster ${found}`
      throw refusal(
        `This broker's data belongs to cluster ${clusterId}, but ${this.#name} holds ${holds}; ${lossAdvice}`,
      )
    }
    // The id proves nothing: with cluster.id set, an empty broker creates the same one in an empty ensemble.
    if ((await session.exists(paths.run(brokerId))) !== undefined) return
    const topics = await storedTopics()
    for (const [topicId, name] of topics) {
      const znode = await session.getData(paths.topic(name))
      if (znode !== undefined && parseTopic(paths.topic(name), znode).topic_id === topicId) return
    }
    const [example] = topics.values()
    if (example === undefined) return
    throw refusal(
      `This broker has partitions, such as those of ${example}, but ${this.#name} knows neither the broker nor any of its topics; ${lossAdvice}`,
    )
  }

  /** Opens sessions until `prepare` gets through on one. */
  async #open<Result>(
    chroot: string,
    signal: AbortSignal,
    prepare: (session: ZooKeeperSession) => Promise<Result>,
    onState: (state: SessionState) => void = () => undefined,
  ): Promise<{ session: ZooKeeperSession; result: Result }> {
    const options = { ...this.#config, platform: this.#platform, logger: this.#logger, signal, onState }
    for (;;) {
      const opened = await openZooKeeperSession(options).catch((error: unknown) => {
        throw signal.aborted ? signal.reason : error
      })
      const session = chrooted(opened, chroot)
      try {
        return {
          session,
          result: await unlessAborted(
            acrossReconnects(() => prepare(session)),
            signal,
          ),
        }
      } catch (error) {
        await session.close()
        if (!failedWith(error, 'session-ended')) throw error
      }
      await pauseUnlessAborted(this.#platform.timers, retryMs, signal)
    }
  }

  async #readClusterId(session: ZooKeeperSession): Promise<string | undefined> {
    await session.sync('/') // a new session may be on a server that lags
    const layout = await session.getData(paths.layout)
    if (!layout?.data?.length) return undefined
    const { version } = parseLayout(paths.layout, layout)
    if (version > layouts.jobIds) {
      throw refusal(
        `${this.#name} has layout ${version} in ${paths.layout}, from a newer Rookery; this one reads up to ${layouts.jobIds}`,
      )
    }
    return parseClusterId(paths.clusterId, await session.getData(paths.clusterId)).id
  }
}

function clusterCreation(clusterId: string) {
  const parents = ['/admin', '/brokers', '/cluster', '/config']
  const { deletions, brokers, topics, topicConfigs, brokerConfigs, producerIds, runs, writes } = paths
  return [
    create(paths.layout, json({ version: layouts.plain })),
    ...[...parents, deletions, brokers, topics, topicConfigs, brokerConfigs, producerIds, runs, writes].map((path) =>
      create(path, null),
    ),
    create(paths.clusterId, json({ version: '1', id: clusterId })),
    create(paths.controllerEpoch, json(0)),
  ]
}

async function createPath(session: ZooKeeperSession, path: string): Promise<void> {
  if (path === '' || (await session.exists(path)) !== undefined) return
  await createPath(session, path.slice(0, path.lastIndexOf('/')))
  await unlessExists(session.create(path, null))
}

async function unlessExists(creation: Promise<unknown>): Promise<void> {
  try {
    await creation
  } catch (error) {
    if (!failedWith(error, 'node-exists')) throw error
  }
}

function refusal(message: string): CoordinationError {
  return new CoordinationError('wrong-cluster', message)
}

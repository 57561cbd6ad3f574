/** Two clusters of three nodes with TLS, logins and ACLs. The second is the other side of the mirror commands. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect } from '../../../../src/client.ts'
import { openZooKeeperSession } from '../../../../src/control-plane/coordination/zookeeper/client/zookeeper-client.ts'
import { createRealPlatform } from '../../../../src/foundation/platform/index.ts'
import { silentLogger } from '../../../../src/foundation/telemetry/index.ts'
import { type Cluster, startCluster } from '../../../../src/index.ts'
import { openQueue, work } from '../../../../src/queue.ts'
import { until } from '../../../support/condition.ts'
import { queueBrokerConfig } from '../../../support/groups/queues.ts'
import { succeeds } from '../../../support/in-process/rookery-in-process.ts'
import { type Finished, RookeryProcess, rookery } from '../../../support/processes/rookery-process.ts'
import { scramModule } from '../../../support/security/logins.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'
import { startMemoryEnsemble } from '../../../support/zookeeper/memory-ensemble.ts'

const login = { username: 'ops', password: 'ops-secret' }
const longWait = { timeoutMs: 60_000 }

/** With two replicas, a broker can be drained, and the entry may have no replica at all. */
function startSecured(topics: string[]): Promise<Cluster> {
  const internal = ['offsets.topic', 'transaction.state.log', 'share.coordinator.state.topic'].flatMap((prefix) => [
    [`${prefix}.replication.factor`, 2],
    [`${prefix}.num.partitions`, 1],
  ])
  return startCluster({
    topics: topics.map((name) => ({ name, partitions: 1, replicationFactor: 2 })),
    groups: { readers: { 'share.auto.offset.reset': 'earliest' } },
    config: {
      ...queueBrokerConfig,
      ...Object.fromEntries(internal),
      'default.replication.factor': 2,
      'auto.leader.rebalance.enable': false,
    },
    security: { tls: 'self-signed', users: { ops: { password: login.password, superUser: true } }, allow: [] },
    schemaRegistry: true,
    // A broker without a log has no loggers.
    logger: silentLogger,
  })
}

export class Stage {
  readonly #cleanups = new AsyncDisposableStack()
  #cluster!: Cluster
  #old!: Cluster
  #zookeeper = ''
  #entryId = 0
  #otherId = 0
  directory = ''

  async start(): Promise<void> {
    this.directory = this.#cleanups.use(await temporaryFolder()).path
    this.#cluster = this.#cleanups.use(await startSecured(['orders', 'emails']))
    this.#old = this.#cleanups.use(await startSecured(['copied', 'moved', 'finished']))
    for (const topic of ['copied', 'moved', 'finished']) await this.#old.produce(topic, [{ value: 'one' }])
    this.#writeSettings('new', this.#cluster)
    this.#writeSettings('old', this.#old)
    writeFileSync(this.#path('order.avsc'), JSON.stringify({ type: 'record', name: 'Order', fields: [] }))
    await this.#startZooKeeper()
  }

  stop(): Promise<void> {
    return this.#cleanups.disposeAsync()
  }

  /** Chooses a broker that is not the controller, and takes all leaderships from it. So it coordinates nothing either. */
  async chooseEntry(): Promise<void> {
    const cluster = this.#cluster
    await until(() => cluster.controllerId !== undefined, 'a controller')
    if ([0, this.#entryId, this.#otherId].includes(cluster.controllerId!) || this.#entryId === 0) {
      ;[this.#entryId = 0, this.#otherId = 0] = [1, 2, 3].filter((id) => id !== cluster.controllerId)
    }
    if (cluster.nodes.every(({ state }) => state === 'running')) {
      await this.#prepare('leaders', 'demote', `${this.#entryId}`, '--execute')
    }
  }

  async run(line: string, input = ''): Promise<Finished> {
    const old = (flag: string) => [this.#old.bootstrapServers, `${flag}-config`, this.#path('old.properties')]
    const words = line
      .replace('ENTRY', `${this.#entryId}`)
      .replace('OTHER', `${this.#otherId}`)
      .replace('ZOOKEEPER', this.#zookeeper)
      .split(' ')
      .flatMap((word, index, all) => (word === 'OLD' ? old(all[index - 1]!) : word.replace('DIR', this.directory)))
    const args = [...words, ...this.#targetOf(words[0]!)]
    const options = { input, env: { XDG_CONFIG_HOME: this.directory } }
    if (!line.startsWith('mirror run')) return await rookery(args, options)
    const mirror = new RookeryProcess(args, options)
    const hasCopied = async () => (await this.#cluster.records('moved').catch(() => [])).length > 0
    await until(hasCopied, 'the mirror has copied').finally(() => mirror.signal('SIGTERM'))
    return await mirror.finished
  }

  async openTransaction(): Promise<void> {
    const client = this.#cleanups.use(await connect(this.#connection))
    const sent = Promise.withResolvers<void>()
    const isOver = Promise.withResolvers<void>()
    const ended = client.transaction(
      async (transaction) => {
        await transaction.send('wide', { value: 'open' }).then(() => sent.resolve())
        await isOver.promise
      },
      { id: 'payments' },
    )
    ended.catch(sent.reject)
    this.#cleanups.defer(() => isOver.resolve())
    await sent.promise
  }

  /** Leaves two failed jobs, and no worker. */
  async failJobs(): Promise<void> {
    const target = { ...this.#connection, topic: 'emails' }
    await using queue = await openQueue(target)
    for (const id of ['first', 'second']) await queue.add('bad', { id })
    const options = {
      ...target,
      group: 'mailers',
      from: 'earliest',
      deadLetters: true,
      concurrency: 1,
      onError() {},
    } as const
    await using _worker = await work(options, (job) => job.reject('No mailbox'))
    await this.#cluster.waitForQueue('mailers', 'emails', longWait)
  }

  placeAwayFromEntry(): Promise<void> {
    return this.#move([this.#cluster.controllerId!, this.#otherId], '--wait')
  }

  async beginBlockedMove(): Promise<void> {
    const leaderId = this.#cluster.controllerId!
    await this.#move([leaderId, this.#entryId], '--wait')
    await this.stopOther()
    await this.#move([leaderId, this.#otherId])
  }

  stopOther(): Promise<void> {
    return this.#cluster.node(this.#otherId).stop()
  }

  async startAll(): Promise<void> {
    await this.#cluster.node(this.#otherId).start()
    await this.#cluster.waitForInSync(longWait)
  }

  async #move(replicas: number[], ...options: string[]): Promise<void> {
    writeFileSync(
      this.#path('move.json'),
      JSON.stringify({ partitions: [{ topic: 'orders', partition: 0, replicas }] }),
    )
    await this.#prepare('reassign', 'start', this.#path('move.json'), '--yes', ...options)
  }

  #prepare(...args: string[]): Promise<string> {
    return succeeds(...args, ...this.#targetOf(args[0]!))
  }

  #targetOf(command: string): string[] {
    const { port, schemaRegistryUrl } = this.#cluster.node(this.#entryId)
    const server = ['--bootstrap-server', `localhost:${port}`]
    if (command === 'profiles') return server
    const settings = ['--command-config', this.#path('new.properties')]
    return [...(command === 'schemas' ? ['--url', schemaRegistryUrl!] : server), ...settings]
  }

  get #connection() {
    const { bootstrapServers, certificateAuthority } = this.#cluster
    return {
      bootstrapServers,
      tls: { ca: certificateAuthority! },
      sasl: { mechanism: 'SCRAM-SHA-512', ...login },
    } as const
  }

  #writeSettings(name: string, { certificateAuthority }: Cluster): void {
    writeFileSync(this.#path(`${name}.pem`), certificateAuthority!)
    const lines = [
      'security.protocol=SASL_SSL',
      `ssl.truststore.location=${this.#path(`${name}.pem`)}`,
      'ssl.truststore.type=PEM',
      'sasl.mechanism=SCRAM-SHA-512',
      'basic.auth.credentials.source=SASL_INHERIT',
      `sasl.jaas.config=${scramModule} username="${login.username}" password="${login.password}";`,
    ]
    writeFileSync(this.#path(`${name}.properties`), lines.join('\n'))
  }

  /** With the offset of a consumer from before Kafka 0.9. */
  async #startZooKeeper(): Promise<void> {
    const platform = createRealPlatform()
    const ensemble = await startMemoryEnsemble({ platform })
    this.#cleanups.defer(() => ensemble.stop())
    this.#zookeeper = ensemble.connectString
    const options = { platform, servers: ensemble.servers, sessionTimeoutMs: 100_000, logger: silentLogger }
    const session = await openZooKeeperSession({ ...options, onState: () => undefined })
    let path = ''
    for (const part of ['consumers', 'legacy', 'offsets', 'orders', '0']) {
      path += `/${part}`
      await session.create(path, part === '0' ? Buffer.from('2') : null)
    }
    await session.close()
  }

  #path(name: string): string {
    return join(this.directory, name)
  }
}

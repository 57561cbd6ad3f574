/** A broker for the suite of `rookery/client`: Rookery or Apache Kafka, behind TLS, with logins that expire quickly. */
import { readFileSync } from 'node:fs'
import { afterAll, beforeAll } from 'vitest'
import { connectCluster, type FetchedRecord } from '../../../src/client/engine/index.ts'
import { type Client, type ClientOptions, connect, type TopicOptions } from '../../../src/client.ts'
import { createRealPlatform } from '../../../src/foundation/platform/index.ts'
import { startBroker } from '../../../src/index.ts'
import { storedRecords } from '../../support/clients/stored-records.ts'
import { until } from '../../support/condition.ts'
import { freePorts } from '../../support/processes/free-ports.ts'
import { startKafkaBroker } from '../../support/processes/kafka-broker.ts'
import type { Peer } from '../../support/processes/peers.ts'
import { createAuthority } from '../../support/security/certificates.ts'
import { createIssuer, loginSettings } from '../../support/security/logins.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

/** Every connection of the suite has to log in again this often. */
export const loginLifetimeMs = 2000

export class Stage {
  readonly issuer = createIssuer()
  /** Reaches the broker as user `app`. */
  options!: ClientOptions
  readonly isKafka: boolean
  /** Undefined for Rookery. A listener without TLS and login, for Kafka's own tools. */
  plainServers: string | undefined
  readonly #started = new AsyncDisposableStack()
  #topicCount = 0

  /** Registers the hooks that start and stop the broker. Without `kafka` it is Rookery. */
  constructor(kafka?: Peer) {
    this.isKafka = kafka !== undefined
    beforeAll(() => this.#start(kafka))
    afterAll(() => this.#started.disposeAsync())
  }

  connect(options: Partial<ClientOptions> = {}): Promise<Client> {
    return connect({ ...this.options, ...options })
  }

  /** The engine's view of the cluster, for admin calls. They need retries, because a login may expire during a stall. */
  async cluster() {
    const cluster = await connectCluster(createRealPlatform(), this.options, 'admin')
    return Object.assign(cluster, { [Symbol.dispose]: () => cluster.close() })
  }

  /** Creates a topic that no other test uses, and returns its name. */
  async topic(options: TopicOptions = {}): Promise<string> {
    const name = `topic-${this.#topicCount++}`
    await using client = await this.connect()
    await client.createTopic(name, { partitions: 1, ...options })
    return name
  }

  /** The committed records by partition and offset, once no transaction is open. It does not use the public reader. */
  async stored(topic: string): Promise<FetchedRecord[]> {
    using cluster = await this.cluster()
    return await storedRecords(cluster, topic)
  }

  /** The values of `stored`, parsed as JSON. */
  async values(topic: string): Promise<unknown[]> {
    return (await this.stored(topic)).map(({ value }) => JSON.parse(`${value}`))
  }

  async #start(kafka: Peer | undefined): Promise<void> {
    const folder = this.#started.use(await temporaryFolder())
    const authority = createAuthority(folder.path, 'ca')
    const jwksUrl = await (await this.issuer).writeKeys(folder.path)
    const config = {
      ...loginSettings('SASL_SSL', jwksUrl),
      'ssl.keystore.type': 'PEM',
      'ssl.keystore.location': authority.issue('broker').keyStoreFile,
      'connections.max.reauth.ms': loginLifetimeMs,
      'connection.failed.authentication.delay.ms': 0,
      'group.initial.rebalance.delay.ms': 0,
      'offsets.topic.num.partitions': 2,
      'transaction.state.log.num.partitions': 2,
    }
    let bootstrapServers: string
    if (kafka === undefined) {
      const broker = await startBroker({ config: { ...config, listeners: 'SASL_SSL://127.0.0.1:0' } })
      bootstrapServers = this.#started.use(broker).bootstrapServers
    } else {
      const [saslPort = 0] = await freePorts(1)
      const args = [...kafka.args, `-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=${jwksUrl}`]
      const broker = await startKafkaBroker({ ...kafka, args }, { config, saslPort, saslProtocol: 'SASL_SSL' })
      this.plainServers = this.#started.use(broker).bootstrapServers
      bootstrapServers = `127.0.0.1:${saslPort}`
    }
    const sasl = { mechanism: 'PLAIN', username: 'app', password: 'secret' } as const
    this.options = { bootstrapServers, tls: { ca: readFileSync(authority.file) }, sasl }
    await until(() => this.admits(), 'the listener is open')
  }

  /** True if a client with these options can connect. */
  admits(options: Partial<ClientOptions> = {}): Promise<boolean> {
    return this.connect(options).then(
      (client) => client.close().then(() => true),
      () => false,
    )
  }
}

import type { KafkaClient } from '../../../src/foundation/network/index.ts'
import { connect } from '../clients/kafka-connection.ts'
import { createTopics, findCoordinators, makeMany, range, stateTopic, surely } from '../clients/state-makers.ts'
import { Scraped } from '../http/scraped.ts'
import { RegistryClient } from '../schemas/registry.ts'
import { standardAuthorizer } from '../security/acls.ts'
import { BrokerProcess, type BrokerProcessOptions } from './broker-process.ts'
import { freePorts } from './free-ports.ts'
import { heapProbeOptions } from './heap-probe.ts'

/** Every kind of state can be created, and no member or join waits. */
export const stateSettings = {
  ...standardAuthorizer,
  'super.users': 'User:ANONYMOUS',
  // With an authorizer, the metrics would otherwise not name the client behind a flood.
  'http.hide.names': 'false',
  'group.initial.rebalance.delay.ms': 0,
  'group.consumer.max.session.timeout.ms': 1_800_000,
  'group.consumer.session.timeout.ms': 1_800_000,
  'group.share.max.session.timeout.ms': 1_800_000,
  'group.share.session.timeout.ms': 1_800_000,
}

/** A broker in a process of its own, with the heap probe, metrics, a registry and the topic of the state makers. */
export class MeasuredBroker implements AsyncDisposable {
  process!: BrokerProcess
  client!: KafkaClient
  readonly registry: RegistryClient
  readonly httpAddress: string
  readonly #options: BrokerProcessOptions

  static async start(
    folder: string,
    heapMb: number,
    config: BrokerProcessOptions['config'] = {},
    main?: string,
  ): Promise<MeasuredBroker> {
    const broker = new MeasuredBroker(folder, await freePorts(2), config, main)
    try {
      await broker.launch(heapMb)
      await surely(() => createTopics(broker.client, [stateTopic], 6))
      await findCoordinators(broker.client)
      return broker
    } catch (error) {
      await broker.process.kill()
      throw error
    }
  }

  private constructor(
    folder: string,
    [httpPort, registryPort]: readonly number[],
    config: BrokerProcessOptions['config'],
    main: string | undefined,
  ) {
    const registryUrl = `http://127.0.0.1:${registryPort}`
    this.registry = new RegistryClient(registryUrl)
    this.httpAddress = `127.0.0.1:${httpPort}`
    const own = { 'http.port': httpPort!, 'schema.registry.listeners': registryUrl }
    this.#options = { folder, main, config: { ...stateSettings, ...own, ...config } }
  }

  /** Kills the process if it runs, and starts it again. */
  async launch(heapMb: number, options: readonly string[] = []): Promise<void> {
    await this[Symbol.asyncDispose]()
    const nodeOptions = [`--max-old-space-size=${heapMb}`, ...heapProbeOptions, ...options]
    this.process = new BrokerProcess({ ...this.#options, nodeOptions })
    await this.process.whenServing()
    this.client = await connect(this.process.bootstrapServers, 120_000)
  }

  /** Sends the ids below `count` over many connections. The requests of one would each wait for their own sync. */
  async makeMany(count: number, make: (client: KafkaClient, id: number) => Promise<number>): Promise<void> {
    const clients = await Promise.all(range(100).map(() => connect(this.process.bootstrapServers, 120_000)))
    try {
      await makeMany(count, 4 * clients.length, (id) => surely(() => make(clients[id % clients.length]!, id)))
    } finally {
      for (const client of clients) client.close()
    }
  }

  scrape(): Promise<Scraped> {
    return Scraped.from(this.httpAddress)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.client?.close()
    await this.process?.kill()
  }
}

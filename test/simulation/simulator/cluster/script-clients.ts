import { KafkaClient } from '../../../../src/foundation/network/index.ts'
import { type Platform, pause } from '../../../../src/foundation/platform/index.ts'
import { serverPort } from '../node/server.ts'
import { topic } from './script.ts'
import { type ClusterWorld, nodeName } from './world.ts'

/** The clients of a script. They find leaders in the newest metadata, and each request is tried once. */
export class ScriptClients {
  lastError = ''
  protected readonly world: ClusterWorld
  protected readonly platform: Platform
  readonly #timeoutMs: number
  readonly #clients = new Map<string, KafkaClient>()

  constructor(world: ClusterWorld, timeoutMs: number) {
    this.world = world
    this.platform = world.simulation.host('client').platform
    this.#timeoutMs = timeoutMs
  }

  /** Undefined without a response. Each `purpose` has its own connections, so that a request that waits delays no other. */
  async ask<T>(purpose: string, brokerId: number, send: (client: KafkaClient) => Promise<T>): Promise<T | undefined> {
    if (brokerId < 0) return undefined
    const key = `${purpose}/${brokerId}`
    const address = { host: nodeName(brokerId), port: serverPort, clientId: 'workload', timeoutMs: this.#timeoutMs }
    let client = this.#clients.get(key)
    try {
      if (!client?.isOpen) client = await KafkaClient.connect({ platform: this.platform, ...address })
      this.#clients.set(key, client)
      return await send(client)
    } catch (error) {
      this.lastError = `${key}: ${error}`
      client?.close()
      return undefined
    }
  }

  async retry(attempt: () => Promise<unknown>): Promise<void> {
    while (!(await attempt())) await this.sleep(100)
  }

  protected leaderOf(partition: number, name = topic): number {
    return this.world.watch.newest?.topics.byName(name)?.partitions[partition]?.leader ?? -1
  }

  protected sleep(delayMs: number): Promise<void> {
    return pause(this.platform.timers, delayMs)
  }
}

/** `read()` of `rookery/client` on the topics of a simulated cluster. At the end it must have seen what the logs hold. */

import { connectOn } from '../../../../src/client/api/client.ts'
import type { Tuning } from '../../../../src/client/api/consume-handling.ts'
import type { Client as KafkaClient } from '../../../../src/client.ts'
import { ClientError } from '../../../../src/client.ts'
import { PropertyViolation } from '../../simulator/checkers/checker.ts'
import type { ClusterWorld } from '../../simulator/cluster/world.ts'
import type { Client } from '../../simulator/node/client.ts'
import type { SimulatedTopic } from '../../simulator/node/history.ts'
import { readLog } from '../../simulator/node/reading.ts'
import { sleep } from '../../simulator/node/world.ts'

/** Connects the running process of a machine, whatever it takes. */
export async function connectClient(
  world: ClusterWorld,
  host: string,
  { clientId, ...tuning }: Tuning & { readonly clientId?: string } = {},
): Promise<KafkaClient> {
  const { platform } = world.simulation.host(host)
  const brokers = world.servers.slice(0, 3).map((server) => server.host.name)
  for (; ; await sleep(platform.timers, 200)) {
    const kafka = await connectOn(platform, { bootstrapServers: brokers, timeoutMs: 4000, clientId }, tuning).catch(
      unlessBug,
    )
    if (kafka !== undefined) return kafka
  }
}

/** Lets the faults of a cluster pass, and nothing else. */
export function unlessBug(error: unknown): undefined {
  if (!(error instanceof ClientError)) throw error
  return undefined
}

export class ClientReader {
  readonly name = 'client-reader'
  readonly #world: ClusterWorld
  readonly #readers: readonly PartitionReader[]

  constructor(world: ClusterWorld, topics: readonly SimulatedTopic[]) {
    this.#world = world
    this.#readers = topics.flatMap((topic) =>
      Array.from({ length: topic.partitionCount }, (_, partition) => new PartitionReader(world, topic, partition)),
    )
  }

  async run(): Promise<void> {
    const kafka = await connectClient(this.#world, this.name)
    const controller = new AbortController()
    const stopping = async () => {
      while (!this.#world.isDraining) await sleep(this.#world.timers, 300)
      controller.abort()
    }
    await Promise.all([stopping(), ...this.#readers.map((reader) => reader.read(kafka, controller.signal))])
    await kafka.close()
  }

  /** Reads on to the ends, and compares everything with the logs as plain requests show them. */
  async verify(auditor: Client): Promise<void> {
    const kafka = await connectClient(this.#world, this.name)
    for (const reader of this.#readers) await reader.verify(kafka, auditor)
    await kafka.close()
  }
}

/** Reads one partition from its start, and again from its position after each error. */
class PartitionReader {
  readonly #world: ClusterWorld
  readonly #topic: SimulatedTopic
  readonly #partition: number
  readonly #values = new Map<number, string>()
  #nextOffset = 0
  #from: number | 'earliest' = 'earliest'

  constructor(world: ClusterWorld, topic: SimulatedTopic, partition: number) {
    this.#world = world
    this.#topic = topic
    this.#partition = partition
  }

  /** Reads until the signal is aborted, or else to the end of the log. */
  async read(kafka: KafkaClient, signal?: AbortSignal): Promise<void> {
    const ending = signal === undefined ? ({ until: 'end' } as const) : { signal }
    for (; signal?.aborted !== true; await sleep(this.#world.timers, 200)) {
      try {
        const records = kafka.read(this.#topic.name, { partition: this.#partition, from: this.#from, ...ending })
        for await (const { offset, valueText } of records) this.#see(offset, valueText ?? '')
        return
      } catch (error) {
        if (error === signal?.reason) return
        unlessBug(error)
        const { code, message } = error as ClientError
        if (code === 'OFFSET_OUT_OF_RANGE' && this.#topic.hasRetention) this.#from = 'earliest'
        else if (/OUT_OF_RANGE|TRUNCATED|RECREATED|CORRUPT_BATCH/.test(code)) this.#fail('keeps its position', message)
      }
    }
  }

  async verify(kafka: KafkaClient, auditor: Client): Promise<void> {
    // Reading comes first, because retention may delete records between the two.
    await this.read(kafka)
    const { records } = await readLog(auditor, this.#topic, this.#partition, this.#world.watch.hasDamage)
    // A leader that has just been elected may have listed an earlier end.
    if (this.#nextOffset <= (records.at(-1)?.offset ?? -1)) await this.read(kafka)
    const missed = records.find(({ offset, value }) => this.#values.get(offset) !== value)
    if (missed !== undefined) this.#fail('reads every record', `offset ${missed.offset} was not read as it is stored`)
  }

  #see(offset: number, value: string): void {
    if (offset < this.#nextOffset) this.#fail('reads in order', `offset ${offset} came after ${this.#nextOffset - 1}`)
    this.#values.set(offset, value)
    this.#nextOffset = offset + 1
    this.#from = offset + 1
  }

  #fail(property: string, text: string): void {
    this.#world.history.fail(
      new PropertyViolation(`the client ${property}`, `${this.#topic.name}-${this.#partition}: ${text}`),
    )
  }
}

import { expect } from 'vitest'
import { loadShareParts } from '../../../../src/broker/coordinators/share/share-service.ts'
import {
  alterShareOffsets,
  Cluster,
  commitOffsets,
  createTopics,
  deleteTopics,
} from '../../../../src/client/engine/index.ts'
import type { Platform } from '../../../../src/foundation/platform/index.ts'
import { apis, buildBatch } from '../../../../src/foundation/protocol/index.ts'
import { describeTopics, endOffsets, setTopicSettings } from '../../../../src/operations/copy/index.ts'
import { Mirror, type MirrorOptions, promote } from '../../../../src/operations/mirror/index.ts'
import { pairTopics } from '../../../../src/operations/mirror/plan.ts'
import { Site } from '../../simulator/cluster/site.ts'
import { History } from '../../simulator/node/history.ts'
import { sleep } from '../../simulator/node/world.ts'
import { createSimulation } from '../../simulator/platform/index.ts'
import { Wire } from './wire.ts'

// A simulation cannot wait for an import.
await Promise.all([loadShareParts(), import('../../../../src/foundation/config/index.ts')])

export const orders = { topic: 'orders', partition: 0 }
export const ignore = () => undefined
/** Stands for an error in Rookery's own code. */
export const bug = new TypeError('A bug')

/** A cluster of one node. */
export class Side {
  readonly cluster: Cluster
  readonly wire: Wire

  constructor(cluster: Cluster, wire: Wire) {
    this.cluster = cluster
    this.wire = wire
  }

  async create(name: string, configs: Record<string, string> = {}, partitions = 1): Promise<void> {
    const created = await createTopics(this.cluster, [{ name, partitions, replicationFactor: 1, configs }])
    expect(created).toMatchObject([{ error: undefined }])
    await this.#settle()
  }

  async delete(name: string): Promise<void> {
    await deleteTopics(this.cluster, [name])
    await this.#settle()
  }

  async set(name: string, settings: Record<string, string | null>): Promise<void> {
    await setTopicSettings(this.cluster, new Map([[name, new Map(Object.entries(settings))]]))
    await this.#settle()
  }

  /** One batch for each record. A text is a key that is also the value. */
  async write(
    records: Iterable<string | readonly [key: string, value: string | null]>,
    name = 'orders',
    index = 0,
  ): Promise<void> {
    for (const each of records) {
      const [key, value] = typeof each === 'string' ? [each, each] : each
      const timestamp = this.cluster.platform.clock.now()
      const record = { timestamp, key: Buffer.from(key), value: value === null ? null : Buffer.from(value) }
      const topicData = [{ name, partitionData: [{ index, records: buildBatch({ records: [record] }) }] }]
      const { responses } = await (await this.cluster.any()).call(apis.Produce, {
        acks: -1,
        timeoutMs: 1000,
        topicData,
      })
      expect(responses[0]!.partitionResponses).toMatchObject([{ errorCode: 0 }])
    }
  }

  async commit(groupId: string, offset: number, topic = 'orders'): Promise<void> {
    expect(await commitOffsets(this.cluster, groupId, [{ topic, partition: 0, offset, metadata: '' }])).toBe(true)
  }

  startShareGroup(groupId: string, topic = 'orders'): Promise<void> {
    return alterShareOffsets(this.cluster, groupId, [{ topic, partition: 0, newOffset: 0 }])
  }

  async endOf(topic = 'orders'): Promise<number> {
    return (await endOffsets(this.cluster, [{ topic, partition: 0 }])).get(`${topic}-0`)!
  }

  async describe(name = 'orders') {
    return (await describeTopics(this.cluster, (each) => each === name)).topics[0]!
  }

  #settle(): Promise<unknown> {
    return sleep(this.cluster.platform.timers, 50)
  }
}

export type Move = ReturnType<typeof moveOf>

function moveOf({ timers }: Platform, from: Side, to: Side) {
  const clusters = { source: from.cluster, target: to.cluster }
  const notices: string[] = []
  const onNotice = (text: string) => void notices.push(text)
  const open = (options: Partial<MirrorOptions> = {}) => Mirror.open({ ...clusters, topics: [], onNotice, ...options })
  return {
    ...clusters,
    clusters,
    from,
    to,
    notices,
    onNotice,
    open,
    promoteAll: async (onBusy: (reason: string) => void = ignore) => promote(await open(), clusters, onBusy),
    pairs: async () => (await pairTopics(from.cluster, to.cluster, () => true)).pairs,
    pass: (delayMs: number) => sleep(timers, delayMs),
  }
}

/** Runs `script` in virtual time. The source has the topic `orders` with three records, and the target is empty. */
export function onMove(script: (move: Move) => Promise<void>): Promise<void> {
  return onSides(['s', 't'], (platform, [from, to]) => script(moveOf(platform, from!, to!)))
}

/** Like `onMove`, without a target. */
export function onSource(script: (side: Side) => Promise<void>, settings: readonly string[] = []): Promise<void> {
  return onSides(['s'], (_, [from]) => script(from!), settings)
}

function onSides(
  letters: string[],
  script: (platform: Platform, sides: Side[]) => Promise<void>,
  settings: readonly string[] = [],
): Promise<void> {
  const simulation = createSimulation({ seed: 1, tracing: 'none' })
  const { platform } = simulation.host('operator')
  const wires = Wire.tap(letters.map((letter) => `${letter}1`))
  const start = async (letter: string, index: number) => {
    const { servers, address } = new Site(simulation, new History([]), letter, 1, settings)
    servers[0]!.start()
    while (!servers[0]!.isUp) await sleep(platform.timers, 20)
    return new Side(await Cluster.connect({ platform, bootstrapServers: address, timeoutMs: 2000 }), wires[index]!)
  }
  const run = async () => {
    const sides = await Promise.all(letters.map(start))
    await sides[0]!.create('orders')
    await sides[0]!.write('abc')
    await script(platform, sides)
  }
  return simulation.run(run(), { maxVirtualMs: 120_000 })
}

import { loadShareParts } from '../../../../../src/broker/coordinators/share/share-service.ts'
import { loadSchedules } from '../../../../../src/broker/node/services/schedule-host.ts'
import { connectOn } from '../../../../../src/client/api/client.ts'
import { workOn } from '../../../../../src/client/queue/worker.ts'
import { RookeryError } from '../../../../../src/foundation/base/index.ts'
import { offsetsTopic, shareStateTopic, transactionsTopic } from '../../../../../src/foundation/config/index.ts'
import type { Platform } from '../../../../../src/foundation/platform/index.ts'
import { serviceSettings } from '../../../client/api/service.ts'
import type { Workload } from '../../cluster/workloads.ts'
import { nodeIdOf, nodeNames } from '../../cluster/world.ts'
import { createTopic } from '../../node/admin.ts'
import { Client } from '../../node/client.ts'
import { sleep } from '../../node/world.ts'
import { shuffled } from '../../platform/prng.ts'
import { planOf, type Stage, writeOnce } from './stage.ts'

// A simulation cannot wait for an import.
await Promise.all([loadShareParts(), loadSchedules(), import('../../../../../src/foundation/config/index.ts')])

const [feed, receipts] = ['feed', 'receipts']
const partitions = [0, 1, 2]
/** Many times the timeouts of these clients. */
const patienceMs = 60_000
const sessionTimeoutMs = 3000

export const newcomerSettings = [
  ...serviceSettings,
  'offsets.topic.replication.factor=3',
  'share.coordinator.state.topic.num.partitions=1',
  'group.share.min.heartbeat.interval.ms=1',
  'group.share.heartbeat.interval.ms=500',
  'group.share.min.record.lock.duration.ms=1000',
  'group.share.record.lock.duration.ms=5000',
]

type Kind = 'consumer' | 'worker' | 'transaction'

/**
 * Applications on `rookery/client` and `rookery/queue` start at any time, with the bootstrap servers in any order. Each is
 * a new group of up to three members that must get every record, or a transaction that must commit. One that starts
 * during a long cut must finish before the cut heals.
 */
export class Newcomers implements Workload {
  readonly #stage: Stage
  /** Acknowledged records of the feed, as `partition@offset`. */
  readonly #records: string[] = []
  readonly #counts = { newcomers: 0, newcomersInCuts: 0 }

  constructor(stage: Stage) {
    this.#stage = stage
  }

  async create(admin: Client) {
    const stage = this.#stage
    for (const topic of [feed, receipts])
      await createTopic(admin, planOf(topic, topic === feed ? partitions.length : 1))
    await this.#write()
    return { clients: [{ name: stage.name, run: () => stage.repeat(2500, 3, (number) => this.#visit(number)) }] }
  }

  async verify() {
    return this.#counts
  }

  async #write(): Promise<void> {
    const client = new Client(this.#stage.world, this.#stage.name, 1000)
    for (const partition of partitions) {
      let offset = await writeOnce(client, feed, partition)
      for (; offset === undefined; offset = await writeOnce(client, feed, partition)) await client.sleep(300)
      this.#records.push(`${partition}@${offset}`)
    }
    client.close()
  }

  async #visit(number: number): Promise<void> {
    const { world, random, longFaults } = this.#stage
    const { cut } = longFaults
    const kind = random.pick<Kind>(['consumer', cut ? 'consumer' : 'worker', 'worker', 'worker', 'transaction'])
    const group = `new-${kind}${number}`
    const started = `${group}, which started at ${Math.round(world.simulation.nowMs)} ms,`
    const memberCount = kind === 'transaction' ? 1 : random.pick([1, 1, 2, 3])
    const hosts = Array.from({ length: memberCount }, (_, index) => world.simulation.host(`${group}-${index}`))
    const done = new Set<string>()
    const errors = new Set<string>()
    for (const { platform, process } of hosts) {
      this.#supervise(platform, kind, group, done, errors).catch(
        (error: Error) => process!.isDead || world.history.fail(error),
      )
    }
    if (kind !== 'transaction') await this.#write()
    const wanted = kind === 'transaction' ? ['its commit'] : [...this.#records]
    const missing = () => wanted.filter((each) => !done.has(each))
    const waitWhile = async (condition: () => boolean) => {
      while (missing().length > 0 && condition()) await sleep(world.timers, 100)
    }
    const expectDone = async (property: string, isPossible: () => boolean) => {
      const endMs = world.simulation.nowMs + patienceMs
      await waitWhile(() => isPossible() && world.simulation.nowMs < endMs)
      if (isPossible() && missing().length > 0)
        this.#stage.fail(
          property,
          `${started} still lacks ${missing()}. Its errors: ${[...errors].join('; ') || 'none'}`,
        )
    }
    if (cut !== undefined && cut === longFaults.cut && this.#servesWithout(cut.nodeId)) {
      this.#counts.newcomersInCuts++
      cut.awaited.push(expectDone('a client that reaches a majority goes on', () => this.#servesWithout(cut.nodeId)))
    }
    await waitWhile(() => !world.isDraining)
    await expectDone('a new client does all its work', () => true)
    this.#counts.newcomers++
    for (const host of hosts) host.kill()
  }

  /** True if the partitions that a newcomer needs can take writes without that node. */
  #servesWithout(nodeId: number): boolean {
    const { topics, cluster } = this.#stage.world.watch.newest!
    // A quorum that has lost its majority fences nobody.
    if ([...cluster.brokers()].some((broker) => broker.fenced !== (broker.brokerId === nodeId))) return false
    return [feed, receipts, offsetsTopic, transactionsTopic, shareStateTopic].every((name) =>
      (topics.byName(name)?.partitions ?? []).every(({ isr }) => isr.filter((id) => id !== nodeId).length >= 2),
    )
  }

  /** A program that ends with an error is started again, with the same settings. */
  async #supervise(
    platform: Platform,
    kind: Kind,
    group: string,
    done: Set<string>,
    errors: Set<string>,
  ): Promise<void> {
    const { random, longFaults } = this.#stage
    const first = nodeNames.filter((name) => nodeIdOf(name) === longFaults.cut?.nodeId && random.chance(0.5))
    const target = { bootstrapServers: [...new Set([...first, ...shuffled(random, nodeNames)])], timeoutMs: 4000 }
    const tuning = { isClassic: random.chance(0.4), sessionTimeoutMs }
    const onError = (error: unknown) => void errors.add(`${error}`)
    const options = { group, from: 'earliest', onError } as const
    const handle = ({ partition, offset }: { partition: number; offset: number }) =>
      void done.add(`${partition}@${offset}`)
    const run = async () => {
      if (kind === 'worker')
        return await (await workOn(platform, { ...target, ...options, topic: feed, concurrency: 20 }, handle)).done
      const kafka = await connectOn(platform, target, tuning)
      try {
        if (kind === 'consumer') return await (await kafka.consume({ ...options, topics: feed }, handle)).done
        await kafka.transaction(({ send }) => send(receipts, { value: group }), { timeoutMs: 10_000 })
        done.add('its commit')
      } finally {
        await kafka.close()
      }
    }
    for (; ; await sleep(platform.timers, 500)) {
      try {
        return await run()
      } catch (error) {
        if (!(error instanceof RookeryError)) throw error
        onError(error)
      }
    }
  }
}

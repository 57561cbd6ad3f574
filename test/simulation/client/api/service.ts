/**
 * A service on `rookery/client` that turns each input into one output. Its instances share a group under both protocols, and
 * are stopped, killed and paused. The seed draws the guarantee, which the checks at the end hold it to. In some seeds an
 * operator also fences the instances' producers.
 */

import {
  Cluster,
  fenceProducer,
  fetchCommitted,
  latest,
  listOffsets,
  summarizeOpenTransactions,
} from '../../../../src/client/engine/index.ts'
import type { Client, ConsumedRecord, ConsumeOptions, ExactlyOnceContext } from '../../../../src/client.ts'
import { RookeryError } from '../../../../src/foundation/base/index.ts'
import { collect } from '../../../support/collect.ts'
import { PropertyViolation } from '../../simulator/checkers/checker.ts'
import type { Workload } from '../../simulator/cluster/workloads.ts'
import type { ClusterWorld } from '../../simulator/cluster/world.ts'
import { createTopic } from '../../simulator/node/admin.ts'
import type { Client as RawClient } from '../../simulator/node/client.ts'
import { numbered } from '../../simulator/node/run-clients.ts'
import { sleep } from '../../simulator/node/world.ts'
import { Prng } from '../../simulator/platform/prng.ts'
import { connectClient, unlessBug } from './readers.ts'

export type Guarantee = 'at least once' | 'at most once' | 'exactly once'

const group = 'service'
/** The prefix of the instances' transactional ids. */
const clientId = 'service'
const partitionCounts = { inputs: 3, outputs: 2 }
const keyCount = 5
const sessionTimeoutMs = 3000
/** The writer goes on for this long, also if the faults end sooner. */
const minRunMs = 6000

export const serviceSettings = [
  'group.min.session.timeout.ms=1000',
  'group.consumer.min.session.timeout.ms=1',
  'group.consumer.min.heartbeat.interval.ms=1',
  `group.consumer.session.timeout.ms=${sessionTimeoutMs}`,
  'group.consumer.heartbeat.interval.ms=500',
  'transaction.state.log.num.partitions=2',
]

export class ServiceWorkload implements Workload {
  readonly #world: ClusterWorld
  readonly #random: Prng
  readonly #guarantee: Guarantee
  readonly #isFenced: boolean
  readonly #started = new Set<number>()
  readonly #finished = new Set<number>()
  #isWriting = true
  #isDone = false
  #disturbanceCount = 0

  constructor(world: ClusterWorld, seed: number, guarantee?: Guarantee) {
    this.#world = world
    this.#random = new Prng(seed, 'service')
    this.#guarantee =
      guarantee ?? this.#random.pick(['exactly once', 'exactly once', 'at least once', 'at most once'] as const)
    this.#isFenced = this.#guarantee === 'exactly once' && seed % 3 === 0
    world.story.push(`the service processes ${this.#guarantee}`)
  }

  async create(admin: RawClient) {
    const plan = { isDurable: true, hasRetention: false, isCompacted: false, configs: {} }
    for (const [name, partitionCount] of Object.entries(partitionCounts))
      await createTopic(admin, { ...plan, name, partitionCount })
    const instances = numbered('instance', this.#random.between(2, 3), (name) => ({ run: () => this.#supervise(name) }))
    const fencers = this.#isFenced ? [{ name: 'fencer', run: () => this.#fence() }] : []
    return {
      clients: [{ name: 'input-writer', run: () => this.#write() }, ...instances, ...fencers],
      topicPartitions: Object.keys(partitionCounts).map((topic) => ({ topic, partition: 0 })),
    }
  }

  async verify() {
    const kafka = await connectClient(this.#world, 'service-auditor')
    await this.#untilEnds(
      'outputs',
      async (_, highWatermarks, stableEnds) => highWatermarks.join() === stableEnds.join(),
    )
    const [inputs, outputs] = [await this.#readAll(kafka, 'inputs'), await this.#readAll(kafka, 'outputs')]
    await kafka.close()
    const check = (property: string, text: string, value: number | undefined) => {
      if (value !== undefined) throw new PropertyViolation(property, `${text} ${value}`)
    }
    const isInput = new Set(inputs)
    check(
      'a handler sees only committed records',
      'it saw',
      [...this.#started].find((value) => !isInput.has(value)),
    )
    if (this.#guarantee !== 'at most once') {
      check(
        'no record is skipped',
        'no handler has finished',
        inputs.find((value) => !this.#finished.has(value)),
      )
    }
    if (this.#guarantee === 'exactly once') {
      const counts = Map.groupBy(outputs, (value) => value)
      check(
        'each input has one output',
        'there is none for',
        inputs.find((value) => !counts.has(value)),
      )
      check(
        'each input has one output',
        'there are several for',
        outputs.find((value) => counts.get(value)!.length > 1),
      )
      for (let key = 0; key < keyCount; key++) {
        const [given, made] = [inputs, outputs].map((all) => all.filter((value) => value % keyCount === key))
        check(
          'a key keeps its order',
          'the output is early for',
          made!.find((value, i) => value !== given![i]),
        )
      }
    }
    return { inputsProcessed: this.#finished.size, instancesDisturbed: this.#disturbanceCount }
  }

  /** Writes numbers, some of them in transactions that commit or abort. Then waits until the group has committed them all. */
  async #write(): Promise<void> {
    const { simulation, timers } = this.#world
    const kafka = await connectClient(this.#world, 'input-writer')
    const endMs = simulation.nowMs + minRunMs
    for (
      let next = 0;
      !this.#world.isDraining || simulation.nowMs < endMs;
      await sleep(timers, this.#random.between(50, 500))
    ) {
      const values = Array.from({ length: this.#random.between(1, 12) }, () => next++)
      const sendAll = ({ send }: Pick<Client, 'send'>) =>
        Promise.all(values.map((value) => send('inputs', { key: `${value % keyCount}`, value }).catch(unlessBug)))
      const abort = this.#random.chance(0.5) && new Error('The writer aborts')
      const inTransaction = () =>
        kafka.transaction((transaction) => sendAll(transaction).then(() => abort && Promise.reject(abort)), {
          timeoutMs: 5000,
        })
      await (this.#random.chance(0.2) ? inTransaction() : sendAll(kafka)).catch(
        (error) => error === abort || unlessBug(error),
      )
    }
    await kafka.close()
    this.#isWriting = false
    await this.#untilEnds('inputs', async (cluster, highWatermarks) => {
      const committed = (await fetchCommitted(cluster, group, true)).toSorted(
        (left, right) => left.partition - right.partition,
      )
      return committed.map(({ committedOffset }) => committedOffset).join() === highWatermarks.join()
    })
    this.#isDone = true
  }

  /** Aborts transactions of the instances. Under the other faults, an instance mostly loses its partitions with its transaction. */
  async #fence(): Promise<void> {
    let cluster: Cluster | undefined
    const fenceOpen = async () => {
      cluster ??= await Cluster.connect(this.#clusterOptions('fencer'))
      const { transactions } = await summarizeOpenTransactions(cluster)
      const open = transactions.find(({ transactionalId }) => transactionalId.startsWith(`${clientId}-`))
      if (open !== undefined) await fenceProducer(cluster, open)
    }
    for (; this.#isWriting; await sleep(this.#world.timers, this.#random.between(20, 300)))
      await fenceOpen().catch(unlessFault)
    cluster?.close()
  }

  /** Runs one process after another on a machine. */
  async #supervise(name: string): Promise<void> {
    const { simulation, timers, history } = this.#world
    const random = this.#random
    const host = simulation.host(name)
    while (!this.#isDone) {
      let kafka: Client | undefined
      const fail = (error: unknown) => history.fail(new PropertyViolation('a consumer goes on', `${name}: ${error}`))
      this.#runInstance(name, (client) => (kafka = client)).catch(fail)
      let fate: string
      do {
        await sleep(timers, this.#isWriting ? random.between(300, 4000) : 300)
        fate = this.#isDone ? 'stop' : this.#isWriting ? random.pick(['stop', 'kill', 'pause', 'none']) : 'none'
        if (fate !== 'none') this.#disturbanceCount++
        if (fate !== 'pause') continue
        host.pause()
        await sleep(timers, random.between(100, 2 * sessionTimeoutMs))
        host.resume()
      } while (fate === 'none' || fate === 'pause')
      if (fate === 'stop') await kafka?.close()
      host.kill()
      host.restart()
    }
  }

  async #runInstance(name: string, onClient: (kafka: Client) => void): Promise<void> {
    const random = this.#random
    const { timers } = this.#world.simulation.host(name).platform
    const kafka = await connectClient(this.#world, name, { isClassic: random.chance(0.4), sessionTimeoutMs, clientId })
    onClient(kafka)
    const isAtMostOnce = this.#guarantee === 'at most once'
    const options: ConsumeOptions = {
      group,
      topics: 'inputs',
      from: 'earliest',
      concurrency: random.pick([1, 4, 20]),
      ...(isAtMostOnce ? { atMostOnce: true } : { attempts: 1000, backoff: { initialMs: 20, maxMs: 200 } }),
      exactlyOnce: this.#guarantee === 'exactly once',
      onError: () => {},
    }
    /** The signal of each key's running handler. */
    const running = new Map<string | null, AbortSignal>()
    const handle = async (record: ConsumedRecord<number>, { send, signal }: ExactlyOnceContext) => {
      const [key, value] = [record.keyText, record.json()]
      if (isAtMostOnce && this.#started.has(value)) this.#fail('no record is repeated', `${name} got ${value} again`)
      if (running.get(key)?.aborted === false)
        this.#fail('a key keeps its order', `${name} runs two handlers of key ${key}`)
      this.#started.add(value)
      running.set(key, signal)
      if (options.exactlyOnce === true) send('outputs', { key, value })
      await sleep(timers, random.chance(0.1) ? random.between(100, 600) : random.between(0, 20))
      if (running.get(key) === signal) running.delete(key)
      if (!isAtMostOnce && random.chance(0.05)) throw new Error('The handler fails')
      if (!signal.aborted) this.#finished.add(value)
    }
    for (; ; await sleep(timers, 200)) {
      const consumer = await kafka.consume(options as ConsumeOptions & { exactlyOnce: true }, handle).catch(unlessBug)
      if (consumer === undefined) continue
      // A stop in an outage may miss its last commit.
      return await consumer.done.catch((error) => (error.code === 'COMMIT_FAILED' ? undefined : Promise.reject(error)))
    }
  }

  /** Asks for a topic's high watermarks and last stable offsets until they satisfy `isReached`. */
  async #untilEnds(
    topic: keyof typeof partitionCounts,
    isReached: (cluster: Cluster, highWatermarks: number[], stableEnds: number[]) => Promise<boolean>,
  ): Promise<void> {
    const options = this.#clusterOptions('service-auditor')
    const topicPartitions = Array.from({ length: partitionCounts[topic] }, (_, partition) => ({ topic, partition }))
    const clusters: Cluster[] = []
    const ask = async () => {
      const ends: number[][] = []
      for (const [i, isolation] of (['read_uncommitted', 'read_committed'] as const).entries()) {
        clusters[i] ??= await Cluster.connect({ ...options, isolation })
        const offsets = await listOffsets(clusters[i], topicPartitions, latest)
        ends.push(topicPartitions.map(({ partition }) => offsets.get(`${topic}-${partition}`)!))
      }
      return await isReached(clusters[0]!, ends[0]!, ends[1]!)
    }
    while (!(await ask().catch(unlessFault))) await sleep(this.#world.timers, 500)
    for (const cluster of clusters) cluster.close()
  }

  #clusterOptions(host: string) {
    const { simulation, servers } = this.#world
    const bootstrapServers = servers
      .map((server) => server.host.name)
      .slice(0, 3)
      .join()
    return { platform: simulation.host(host).platform, bootstrapServers, timeoutMs: 4000 }
  }

  async #readAll(kafka: Client, topic: string): Promise<number[]> {
    for (; ; await sleep(this.#world.timers, 200)) {
      const records = await collect(kafka.read<number>(topic, { until: 'end' })).catch(unlessBug)
      if (records !== undefined) return records.map((record) => record.json())
    }
  }

  #fail(property: string, text: string): void {
    this.#world.history.fail(new PropertyViolation(property, text))
  }
}

function unlessFault(error: unknown): false {
  if (!(error instanceof RookeryError)) throw error
  return false
}

/** An application that sends to a healthy cluster with no option set. Under any hardship, each record is stored once and in order. */

import { connectOn } from '../../../../src/client/api/client.ts'
import type { Client } from '../../../../src/client.ts'
import { PropertyViolation } from '../../simulator/checkers/checker.ts'
import { Site } from '../../simulator/cluster/site.ts'
import { History } from '../../simulator/node/history.ts'
import { sleep } from '../../simulator/node/world.ts'
import { createSimulation, type SimulatedHost } from '../../simulator/platform/index.ts'
import { Prng } from '../../simulator/platform/prng.ts'
import { hardships, imposeHardships, ProgressChecker } from './hardships.ts'

const topics = ['orders', 'invoices']
const maxBlockMs = 45_000
const limit = { maxVirtualMs: 3_000_000 }

export async function runProducers(seed: number, recordTrace = false) {
  const random = new Prng(seed, 'producers')
  const simulation = createSimulation({ seed, tracing: recordTrace ? 'lines' : 'none' })
  const site = new Site(simulation, new History([]), 's', random.chance(0.15) ? 3 : 1, [])
  for (const server of site.servers) server.start()
  await simulation.runUntil(() => site.servers.every(({ isUp }) => isUp))
  const bootstrapServers = site.servers.map(({ host }) => host.name)
  const { platform } = simulation.host('admin')
  const admin = await simulation.run(site.connect(platform))
  const auditor = await simulation.run(connectOn(platform, { bootstrapServers }))
  for (const topic of topics) await simulation.run(auditor.createTopic(topic, { partitions: random.pick([1, 4, 30]) }))

  const host = simulation.host('application')
  const maxBufferBytes = random.pick([undefined, undefined, 200_000])
  const kafka = await simulation.run(connectOn(host.platform, { bootstrapServers, clientId: 'app', maxBufferBytes }))
  const application = new Application(host, kafka, random, () => checker.heard())
  // A block and a freeze may each come twice, around the wait for a dropped connection.
  const checker = new ProgressChecker(simulation, 'The application', 6 * maxBlockMs, () => !application.isDone)
  const kinds = hardships.filter(() => random.chance(0.4))
  let isOver = false
  const imposing = imposeHardships({
    ...{ simulation, admin, host: host.name, clientId: 'app', random, kinds },
    ...{ bytesPerSecond: [20_000, 100_000], maxFreezeMs: maxBlockMs, calmMs: 2 * maxBlockMs + 40_000 },
    isOver: () => isOver,
  })
  const stop = () => (isOver = true)
  // Each hardship costs virtual time, so only a few come in a run.
  platform.timers.set(random.between(1000, 60_000), stop)
  await simulation
    .run(Promise.race([application.run(), imposing.then(() => new Promise(() => {}))]), limit)
    .catch((error) => {
      if (error instanceof Error) error.message += ` (with ${kinds.join(', ') || 'no hardship'})`
      throw error
    })
  stop()
  for (const topic of topics) await simulation.run(audit(auditor, topic, application.numbersByOffset.get(topic)!))
  return { ...simulation.result(), recordsSent: application.sentCount, hardships: kinds.length }
}

class Application {
  /** For each topic, the number of the record that was acknowledged at `partition@offset`. */
  readonly numbersByOffset = new Map(topics.map((topic) => [topic, new Map<string, number>()]))
  sentCount = 0
  isDone = false
  readonly #host: SimulatedHost
  readonly #kafka: Client
  readonly #random: Prng
  readonly #onResult: () => void

  constructor(host: SimulatedHost, kafka: Client, random: Prng, onResult: () => void) {
    this.#host = host
    this.#kafka = kafka
    this.#random = random
    this.#onResult = onResult
  }

  async run(): Promise<void> {
    const random = this.#random
    const steps = { burst: () => this.#burst(0), import: () => this.#burst(maxBlockMs), trickle: () => this.#trickle() }
    for (let count = random.between(2, 4); count > 0; count--) {
      const [name, step] = random.pick(Object.entries(steps))
      await step().catch((error) =>
        Promise.reject(new PropertyViolation('a healthy cluster takes every send', `${name}: ${error}`)),
      )
      await sleep(this.#host.platform.timers, random.pick([0, 10, 2000]))
    }
    await this.#kafka.close()
    this.isDone = true
  }

  /** Sends from a synchronous loop that takes up to `maxLoopMs`, and awaits all sends at its end. */
  async #burst(maxLoopMs: number): Promise<void> {
    const random = this.#random
    const [length, loopMs] = [random.pick([3, 40, 300]), random.between(0, maxLoopMs)]
    const sendAndWork = () => {
      const sending = this.#send(random.between(10, 16_000))
      if (loopMs > 0) this.#host.block(loopMs / length)
      return sending
    }
    await Promise.all(Array.from({ length }, sendAndWork))
  }

  /** Sends single records. Synchronous work may begin at any point of a send. */
  async #trickle(): Promise<void> {
    const random = this.#random
    for (let count = random.between(1, 4); count > 0; count--) {
      const work = () => this.#host.block(random.between(1, maxBlockMs))
      if (random.chance(0.3)) this.#host.platform.timers.set(random.float() * 3, work)
      await this.#send(100)
    }
  }

  async #send(sizeBytes: number): Promise<void> {
    const [topic, number] = [this.#random.pick(topics), this.sentCount++]
    const value = Buffer.alloc(sizeBytes)
    value.writeInt32BE(number)
    const { partition, offset } = await this.#kafka.send(topic, { key: `${number}`, value })
    this.numbersByOffset.get(topic)!.set(`${partition}@${offset}`, number)
    this.#onResult()
  }
}

async function audit(kafka: Client, topic: string, numbersByOffset: ReadonlyMap<string, number>): Promise<void> {
  const lastNumbers = new Map<number, number>()
  let count = 0
  for await (const { partition, offset, value } of kafka.read(topic, { until: 'end' })) {
    const number = value!.readInt32BE()
    if (numbersByOffset.get(`${partition}@${offset}`) !== number || number <= (lastNumbers.get(partition) ?? -1))
      throw new PropertyViolation('records are in order and once', `${topic}-${partition} has ${number} at ${offset}`)
    lastNumbers.set(partition, number)
    count++
  }
  if (count !== numbersByOffset.size)
    throw new PropertyViolation('acknowledged records stay', `${topic} has ${count} of ${numbersByOffset.size}`)
}

import { connectOn } from '../../../../src/client/api/client.ts'
import { type Cluster, describeGroup } from '../../../../src/client/engine/index.ts'
import type { Client, ClientOptions, ConsumedRecord, ConsumeOptions, HandlerContext } from '../../../../src/client.ts'
import { collect } from '../../../support/collect.ts'
import { Site } from '../../simulator/cluster/site.ts'
import { History } from '../../simulator/node/history.ts'
import { sleep } from '../../simulator/node/world.ts'
import { createSimulation } from '../../simulator/platform/index.ts'

export const protocols = ['consumer', 'classic'] as const

interface StageOptions {
  readonly protocol?: (typeof protocols)[number]
  readonly nodes?: 1 | 3
  readonly partitions?: number
  readonly settings?: readonly string[]
  /** The options of each instance's client. */
  readonly client?: Partial<ClientOptions>
}

type Handler = (record: ConsumedRecord, context: HandlerContext & Pick<Client, 'send'>) => unknown

/** A cluster in virtual time with the topics `orders` and `invoices`, and instances of a service in the group `billing`. */
export async function consumerStage({
  protocol = 'consumer',
  nodes = 1,
  partitions = 1,
  settings = [],
  client: clientOptions = {},
}: StageOptions = {}) {
  const simulation = createSimulation({ seed: 1, tracing: 'none' })
  const site = new Site(simulation, new History([]), 's', nodes, [
    'group.initial.rebalance.delay.ms=0',
    ...(protocol === 'classic' ? ['group.coordinator.rebalance.protocols=classic'] : []),
    ...settings,
  ])
  for (const server of site.servers) server.start()
  await simulation.runUntil(() => site.servers.every(({ isUp }) => isUp))
  const run = <T>(work: Promise<T>) => simulation.run(work, { maxVirtualMs: 200_000 })
  const until = (condition: () => boolean, maxVirtualMs = 20_000) => simulation.runUntil(condition, { maxVirtualMs })
  const bootstrapServers = site.servers.map(({ host }) => host.name)
  const connect = (host: string, options: Partial<ClientOptions> = {}) =>
    run(connectOn(simulation.host(host).platform, { bootstrapServers, ...options }))
  const { platform } = simulation.host('admin')
  const admin: Cluster = await run(site.connect(platform))
  const kafka = await connect('admin')
  await run(
    Promise.all([kafka.createTopic('orders', { partitions }), kafka.createTopic('invoices', { partitions: 1 })]),
  )
  await simulation.runFor(500)

  let nextValue = 0
  /** Sends the next numbers, to the partitions in turn. */
  const send = (count: number, keyOf: (value: number) => string | null = () => null, topic = 'orders') => {
    const values = Array.from({ length: count }, () => nextValue++)
    return run(
      Promise.all(
        values.map((value) => kafka.send(topic, { key: keyOf(value), value, partition: value % partitions })),
      ),
    )
  }

  /** Starts an instance on its own machine. `seen` has the value of each call of the handler. */
  const start = async (host: string, options: Partial<ConsumeOptions> = {}, handler: Handler = () => undefined) => {
    const client = await connect(host, clientOptions)
    const seen: number[] = []
    const errors: (Error & { code?: string })[] = []
    const onError = (error: unknown) => errors.push(error as Error)
    const all = { group: 'billing', topics: 'orders', from: 'earliest', onError, ...options } as const
    const consumer = await run(
      client.consume(all, (record, context) => {
        seen.push(record.json())
        return handler(record, context as Parameters<Handler>[1])
      }),
    )
    const failure = consumer.done.then(
      () => undefined,
      (error: unknown) => error,
    )
    return { client, consumer, seen, errors, failure, host: simulation.host(host) }
  }

  const group = () => run(describeGroup(admin, 'billing'))
  const committed = async () => (await group()).offsets.map(({ committedOffset }) => committedOffset)
  const read = async (topic: string) => await run(collect(kafka.read(topic, { until: 'end' })))
  const values = async (topic: string) => (await read(topic)).map((record): number => record.json())
  const wait = (delayMs: number) => sleep(platform.timers, delayMs)
  return { simulation, site, admin, kafka, run, until, connect, send, start, group, committed, read, values, wait }
}

export function numbers(count: number, first = 0): number[] {
  return Array.from({ length: count }, (_, i) => first + i)
}

export function sorted(...lists: readonly (readonly number[])[]): number[] {
  return lists.flat().sort((left, right) => left - right)
}

export function never(): Promise<never> {
  return new Promise(() => {})
}

/** Restores, mirrors and commands on clusters that hold more than one request may change, or one commit may hold. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { apis, resourceTypes } from '../../../src/foundation/protocol/index.ts'
import { type Broker, type BrokerOptions, startBroker } from '../../../src/index.ts'
import { connect } from '../../support/clients/kafka-connection.ts'
import { commit, findCoordinators, produceToEach, range, surely } from '../../support/clients/state-makers.ts'
import { until } from '../../support/condition.ts'
import { rookeryInProcess } from '../../support/in-process/rookery-in-process.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

const inTime = { timeout: 900_000 }
const ways = ['a restore', 'a mirror'] as const

async function start(options: BrokerOptions = {}) {
  const broker = await startBroker(options)
  const client = await connect(broker.bootstrapServers, 120_000)
  onTestFinished(async () => {
    client.close()
    await broker.stop()
  })
  return { broker, client }
}

const run = (broker: Broker, args: readonly string[]) =>
  rookeryInProcess(...args, '-b', broker.bootstrapServers, '--timeout', '120s')

async function succeeds(broker: Broker, ...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await run(broker, args)
  expect(code, `${args.join(' ')}: ${stderr.slice(0, 1000)}`).toBe(0)
  return stdout
}

/** The command that copies all of `source` into another cluster. */
async function copyCommand(way: (typeof ways)[number], source: Broker, folder: string): Promise<string[]> {
  if (way === 'a mirror') return ['mirror', 'promote', '--yes', '--from', source.bootstrapServers]
  await succeeds(source, 'backup', '--to', folder)
  return ['restore', '--from', folder]
}

/** Fails the change that opens `topic`. The last step before that change is a search for open transactions in closing topics. */
async function refuseToOpen({ broker: { faults }, client }: Awaited<ReturnType<typeof start>>, topic: string) {
  const resources = [{ resourceType: resourceTypes.topic, resourceName: topic, configurationKeys: ['mirror.state'] }]
  const pauseSearch = () => faults.delay({ api: 'DescribeProducers', times: 1 }, inTime.timeout)
  for (let pause = pauseSearch(); ;) {
    await until(() => pause.hits > 0, 'a search for open transactions', inTime.timeout)
    const { results } = await client.request(apis.DescribeConfigs, 4, { resources })
    if (results[0]!.configs[0]?.value === 'closing') {
      faults.failNext({ api: 'IncrementalAlterConfigs', topic, error: 'POLICY_VIOLATION' })
      return pause.remove()
    }
    const next = pauseSearch()
    pause.remove()
    pause = next
  }
}

test.for(ways)('%s opens 3,400 topics, also after a first run has opened only some', inTime, async (way) => {
  await using folder = await temporaryFolder()
  const topics = range(3400).map((i) => `orders-${1000 + i}`)
  const ends = [topics[0]!, topics.at(-1)!]
  const [source, target] = [await start({ topics }), await start()]
  for (const topic of ends) await source.broker.produce(topic, [{ value: 'old' }])
  const command = await copyCommand(way, source.broker, folder.path)
  const refusing = refuseToOpen(target, ends[1]!)
  expect((await run(target.broker, command)).stderr).toContain('POLICY_VIOLATION')
  await refusing
  await target.broker.produce(ends[0]!, [{ value: 'new' }])
  await expect(target.broker.produce(ends[1]!, [{ value: 'new' }])).rejects.toThrow('being promoted')

  await succeeds(target.broker, ...command)
  await target.broker.produce(ends[1]!, [{ value: 'new' }])
  for (const topic of ends) {
    expect((await target.broker.records(topic)).map(({ valueText }) => valueText)).toEqual(['old', 'new'])
  }
})

test.for(ways)('%s brings a group with 20,000 offsets', inTime, async (way) => {
  await using folder = await temporaryFolder()
  const topics = range(20).map((i) => ({ name: `shop.orders.events-${i}`, partitions: 1000 }))
  const [source, target] = [await start({ topics }), await start()]
  await findCoordinators(source.client)
  for (const { name } of topics) await surely(() => commit(source.client, 'warehouse', 1000, '', name))
  await succeeds(source.broker, 'groups', 'reset-offsets', 'warehouse', '--to', 'earliest', '--execute')
  await succeeds(target.broker, ...(await copyCommand(way, source.broker, folder.path)))
  const stored = await target.client.request(apis.OffsetFetch, 7, { groupId: 'warehouse', topics: null })
  const offsets = stored.topics.flatMap(({ partitions }) => partitions.map((each) => each.committedOffset))
  expect(offsets).toEqual(range(20_000).map(() => 0))
})

test.for(ways)('%s opens a topic whose 1,000 partitions each have 260 producers', inTime, async (way) => {
  await using folder = await temporaryFolder()
  const [source, target] = [await start({ topics: [{ name: 'orders', partitions: 1000 }] }), await start()]
  for (const id of range(260)) await surely(() => produceToEach(source.client, id, range(1000), Date.now()))
  await succeeds(target.broker, ...(await copyCommand(way, source.broker, folder.path)))
  await target.broker.produce('orders', [{ value: 'new', partition: 0 }])
  expect(await target.broker.records('orders', { partition: 0 })).toHaveLength(261)
})

test('a plan with over 10,000 partitions starts', inTime, async () => {
  await using folder = await temporaryFolder()
  const topics = range(11).map((i) => ({ name: `orders-${i}`, partitions: 1000 }))
  const { broker } = await start({ topics })
  const partitions = topics.flatMap(({ name }) =>
    range(1000).map((partition) => ({ topic: name, partition, replicas: [1] })),
  )
  const path = join(folder.path, 'plan.json')
  await writeFile(path, JSON.stringify({ version: 1, partitions }))
  const output = await succeeds(broker, 'reassign', 'start', path, '--yes')
  expect(output.match(/reassignment started/g)).toHaveLength(11_000)
})

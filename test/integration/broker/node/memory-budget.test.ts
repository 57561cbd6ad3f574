import { expect, onTestFailed, test } from 'vitest'
import { KafkaClient } from '../../../../src/foundation/network/index.ts'
import { createRealPlatform } from '../../../../src/foundation/platform/index.ts'
import { apis, ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import { startBroker } from '../../../../src/index.ts'
import * as make from '../../../support/clients/state-makers.ts'
import { until } from '../../../support/condition.ts'
import { committedOffset } from '../../../support/groups/raw-group.ts'
import { readHeap } from '../../../support/processes/heap-probe.ts'
import { MeasuredBroker } from '../../../support/processes/measured-broker.ts'
import { rookery } from '../../../support/processes/rookery-process.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'

const { NONE, POLICY_VIOLATION } = ErrorCode
const { range, stateTopic, surely } = make
const mb = 2 ** 20
/** A longer text would lie outside the heap. */
const note = 'x'.repeat(127)
const wide = { topic: 'wide', partitionCount: 120 }

function connectAs({ process }: MeasuredBroker, clientId: string): Promise<KafkaClient> {
  const platform = createRealPlatform()
  return KafkaClient.connect({ platform, host: '127.0.0.1', port: process.port, clientId, timeoutMs: 60_000 })
}

/** Returns the number of groups that were accepted. Each takes 22 KB. */
async function floodGroups(client: KafkaClient): Promise<number> {
  for (let count = 0; ; count += 10) {
    const commit = (id: number) => make.commit(client, `run-${id}`, wide.partitionCount, note, wide.topic)
    const errors = await Promise.all(range(10, count).map(commit))
    if (errors.includes(POLICY_VIOLATION)) return count
    expect(count).toBeLessThan(5000)
  }
}

test('a flood of groups is refused and named, others go on, and the memory returns after a restart', {
  tags: 'long',
  timeout: 300_000,
}, async () => {
  await using folder = await temporaryFolder()
  await using broker = await MeasuredBroker.start(folder.path, 160, { 'offsets.topic.num.partitions': 4 })
  onTestFailed(() => void process.stderr.write(broker.process.program.stderr))
  const flooder = await connectAs(broker, 'runner-17')
  await surely(() => make.commit(flooder, 'existing'))
  await surely(() => make.createTopics(flooder, [wide.topic], wide.partitionCount))
  const count = await floodGroups(flooder)
  expect((count * 22_000) / mb).toBeGreaterThan(0.6 * 132)

  const joins = [make.joinClassic, make.joinConsumer, make.joinShare]
  const name = (i: number) => `new-${i}-`.padEnd(15_000, 'x')
  for (const [i, join] of joins.entries()) expect(await join(flooder, name(i))).toBe(POLICY_VIOLATION)
  expect([await make.commit(flooder, 'existing', 6), await make.joinClassic(flooder, 'existing')]).toEqual([NONE, NONE])
  for (const [i, join] of joins.entries()) expect(await join(broker.client, `service-${i}`)).toBe(NONE)
  // Each other kind has room for a little, and no more.
  const names = (length: number) => range(length).map(make.randomName)
  for (const [length, expected] of [
    [1, NONE],
    [500, POLICY_VIOLATION],
  ] as const) {
    for (const add of [make.createTopics, make.createUsers, make.setQuotas, make.setGroupSettings]) {
      expect(await add(flooder, names(length)), add.name).toBe(expected)
    }
    expect(await make.createAcls(flooder, range(length))).toBe(expected)
  }
  await broker.registry.register('small', make.schemaOf(1, 100))
  const large = make.schemaOf(2, 200_000)
  expect(await broker.registry.error('POST /subjects/large/versions', large)).toMatch(
    /^42205 .*no memory for more schemas/,
  )

  const client = 'User:ANONYMOUS at 127.0.0.1 with client id runner-*'
  const scraped = await broker.scrape()
  expect(scraped.sum('rookery_state_used_ratio', { largest: 'groups', client })).toBeCloseTo(1, 1)
  expect(scraped.sum('rookery_state_refusals_total', { kind: 'acls' })).toBe(1)
  const { stdout } = await rookery(['doctor', '--bootstrap-server', broker.process.bootstrapServers])
  expect(stdout).toContain('The largest part is groups')
  expect(stdout).toContain(client)
  expect(broker.process.logLines()).toContainEqual(
    expect.objectContaining({ msg: 'new state refused', kind: 'groups' }),
  )
  flooder.close()

  // A quick load ends with V8's largest young generation, and that leaves the least room for garbage.
  await broker.launch(128, ['--min-semi-space-size=64'])
  const isShort = () => broker.process.program.stdout.includes('does not fit into the heap. The largest part is groups')
  await until(isShort, 'the node names the memory that it needs')
  await surely(() => make.produceOnce(broker.client, 1, { topic: stateTopic, partition: 0 }, Date.now()))

  await broker.launch(160)
  for (const id of range(8)) expect(await committedOffset(broker.client, `run-${id}`, wide.topic)).toBe(123_456)
  const loaded = await readHeap(broker.process)
  await broker.client.request(apis.DeleteTopics, 5, { topicNames: [stateTopic, wide.topic], timeoutMs: 60_000 })
  const groupBytes = async () => (await broker.scrape()).sum('rookery_state_bytes', { kind: 'groups' })
  await until(async () => (await groupBytes()) < 20_000, 'only the groups with members are left')
  expect((loaded.liveBytes - (await readHeap(broker.process)).liveBytes) / mb).toBeGreaterThan(70)
})

test('subjects with the same schema share its text, also after a restart', { tags: 'long' }, async () => {
  await using folder = await temporaryFolder()
  await using broker = await MeasuredBroker.start(folder.path, 128, { 'offsets.topic.num.partitions': 1 })
  await broker.registry.register('first', make.schemaOf(1, 200_000))
  const before = await readHeap(broker.process)
  for (const id of range(60)) await broker.registry.register(`topic-${id}-value`, make.schemaOf(1, 200_000))
  await broker.launch(128)
  expect(await broker.registry.call('GET /subjects')).toHaveLength(61)
  expect(((await readHeap(broker.process)).liveBytes - before.liveBytes) / mb).toBeLessThan(4)
  expect((await broker.scrape()).sum('rookery_state_bytes', { kind: 'schemas' }) / mb).toBeCloseTo(0.2, 1)
})

test('node.memory.bytes gives a broker the budget of a container of that size', async () => {
  await using broker = await startBroker({ config: { 'node.memory.bytes': 256 * mb } })
  const metrics = await (await fetch(new URL('metrics', await broker.console()))).text()
  expect(Number(/^rookery_state_limit_bytes\S* (\S+)$/m.exec(metrics)?.[1]) / mb).toBeCloseTo(0.7 * (128 - 28))
})

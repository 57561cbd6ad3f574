/** A mirror follows all that changes in the source, also at a bad moment, and names what it cannot follow. */
import { expect, onTestFinished, test } from 'vitest'
import {
  commitOffsets,
  createPartitions,
  createTopics,
  deleteGroup,
  deleteTopics,
  describeTopic,
  listGroups,
  TopicWriter,
} from '../../../src/client/engine/index.ts'
import { type Broker, type BrokerOptions, startBroker } from '../../../src/index.ts'
import { ownSettingsOf } from '../../../src/operations/copy/group-settings.ts'
import { copyBack, Mirror, promote } from '../../../src/operations/mirror/index.ts'
import { Clients } from '../../smoke/clients.ts'
import { until } from '../../support/condition.ts'
import { startWorker, workOff } from '../../support/groups/jobs.ts'
import { rookeryInProcess } from '../../support/in-process/rookery-in-process.ts'
import { freePorts } from '../../support/processes/free-ports.ts'
import { clientOf, startMirror } from '../../support/storage/mirrors.ts'

const inTime = { timeoutMs: 60_000 }

async function start(options: BrokerOptions = {}): Promise<Broker> {
  const broker = await startBroker(options)
  onTestFinished(() => broker.stop())
  return broker
}

async function on(broker: Broker, line: string): Promise<string> {
  const { code, stdout, stderr } = await rookeryInProcess(...line.split(' '), '-b', broker.bootstrapServers)
  expect(code, `${line}: ${stderr}`).toBe(0)
  return stdout
}

const values = async (broker: Broker, topic: string) =>
  (await broker.records(topic, inTime)).map((each) => each.valueText)
const settingsOf = async (broker: Broker, topic: string) =>
  (await describeTopic(await clientOf(broker), topic, { allConfigs: false })).configs

async function startPromotion(from: Broker, to: Broker) {
  const clusters = { source: await clientOf(from), target: await clientOf(to) }
  const reasons: string[] = []
  const mirror = await Mirror.open({ ...clusters, topics: [], onNotice: () => {} })
  const ended = promote(mirror, clusters, (reason) => reasons.push(reason))
  return { ended, waitsFor: (text: string) => until(() => reasons.some((each) => each.includes(text)), text) }
}

test('promote waits for workers, and copies the partitions and topics that were added meanwhile', async () => {
  const [source, target] = [await start({ topics: ['jobs', 'orders', 'gone'] }), await start()]
  await on(source, 'configs alter group workers --set share.delivery.count.limit=7')
  await source.produce(
    'jobs',
    [...'012345'].map((value) => ({ value })),
    inTime,
  )
  const worker = await startWorker(source, (value) => '024'.includes(value))
  await worker.untilOpen(3)
  const promotion = await startPromotion(source, target)
  await promotion.waitsFor('Group workers has members')
  const moved = startWorker(target)
  const client = await clientOf(source)
  await createPartitions(client, ['orders'], 2)
  await createTopics(client, [{ name: 'late', partitions: 1, replicationFactor: 1, configs: {} }])
  await deleteTopics(client, ['gone'])
  await source.produce('orders', { partition: 1, value: 'a' }, inTime)
  await source.produce('late', { value: 'b' }, inTime)
  await worker.stop()

  const { groups, leftOut } = await promotion.ended
  expect([groups?.copied, leftOut]).toEqual([['workers'], [expect.stringContaining('The source has deleted gone')]])
  expect([await values(target, 'orders'), await values(target, 'late')]).toEqual([['a'], ['b']])
  expect(await ownSettingsOf(await clientOf(target), 'workers')).toEqual({ 'share.delivery.count.limit': '7' })
  await (await moved).untilOpen(0)
  await (await moved).stop()
  expect((await moved).seen.sort()).toEqual([...'135'])
})

test('a promotion removes what an earlier mirror copied and the source has removed, and nothing else', async () => {
  const config = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS',
  }
  const source = await start({ config, topics: [{ name: 'orders', configs: { 'segment.ms': 60_000 } }] })
  const target = await start({ config })
  const acl = (user: string) => `--user ${user} --topic orders --allow write`
  for (const user of ['kept', 'revoked']) await on(source, `acls add ${acl(user)}`)
  await on(source, 'quotas set --user revoked --produce 1000')
  await on(source, 'configs alter group billing --set consumer.session.timeout.ms=50000')
  await commitOffsets(await clientOf(source), 'billing', [{ topic: 'orders', partition: 0, offset: 0, metadata: '' }])
  const running = await startMirror(source, target, { acls: true, quotas: true })
  const client = await clientOf(target)
  await until(
    async () => Object.keys((await ownSettingsOf(client, 'billing'))!).length > 0,
    'the group is copied',
    60_000,
    50,
  )
  await running.stop()
  expect(await on(target, 'acls list')).toContain('revoked')
  expect(await listGroups(client)).toHaveLength(1)
  await on(target, `acls add ${acl('local')}`)
  await on(target, 'configs alter topic orders --set flush.ms=5')

  await on(source, `acls remove ${acl('revoked')} --yes`)
  await on(source, 'quotas remove --user revoked')
  await on(source, 'configs alter topic orders --delete segment.ms')
  await on(source, 'configs alter group billing --delete consumer.session.timeout.ms')
  await deleteGroup(await clientOf(source), 'billing')
  const output = await on(target, `mirror promote --from ${source.bootstrapServers}`)
  expect(output).toContain('ACLs that only this cluster has: allow User:local')
  expect((await on(target, 'acls list')).match(/kept|revoked|local/g)!.sort()).toEqual(['kept', 'local'])
  expect(await on(target, 'quotas list')).not.toContain('revoked')
  expect([await listGroups(client), await ownSettingsOf(client, 'billing')]).toEqual([[], {}])
  const settings = await settingsOf(target, 'orders')
  expect([settings['segment.ms'], settings['flush.ms']]).toEqual([undefined, '5'])
})

test('a topic that the source has recreated counts as stopped in the metrics', async () => {
  const [source, target] = [await start({ topics: ['orders:2'] }), await start()]
  await (await startMirror(source, target)).stop()
  const client = await clientOf(source)
  await deleteTopics(client, ['orders'])
  await createTopics(client, [{ name: 'orders', partitions: 2, replicationFactor: 1, configs: {} }])
  const [port] = await freePorts(1)
  const running = on(target, `mirror run --from ${source.bootstrapServers} --metrics 127.0.0.1:${port}`)
  const scrape = () => fetch(`http://127.0.0.1:${port}/metrics`).then((response) => response.text(), String)
  await until(
    async () => (await scrape()).includes('stopped_partitions{topic="orders"} 2'),
    'the metric shows',
    60_000,
    50,
  )
  expect(await scrape()).toContain('rookery_mirror_problems{kind="sync"} 0')
  process.listeners('SIGINT').at(-1)!('SIGINT')
  await running
})

test("mirror back keeps within the former cluster's max.message.bytes, and takes share groups along", async () => {
  const former = await start({ topics: [{ name: 'jobs', configs: { 'max.message.bytes': 100_000 } }] })
  const current = await start()
  await on(current, `mirror copy --from ${former.bootstrapServers}`)
  const producer = await TopicWriter.open(await clientOf(current), { topic: 'jobs', acks: -1, codec: 'gzip' })
  const texts = [...Array.from({ length: 200 }, (_, index) => `${index}`.padEnd(1000)), 'large'.padEnd(300_000)]
  for (const text of texts) producer.add({ timestamp: Date.now(), value: Buffer.from(text) })
  await producer.flush()
  const worker = await startWorker(current, (value) => value.trim() !== '150')
  await worker.untilOpen(1)
  await worker.stop()
  await on(current, `mirror back --to ${former.bootstrapServers}`)
  expect(await values(former, 'jobs')).toEqual(texts)
  expect(await workOff(former)).toEqual([texts[150]])
})

test('a scheduled record is delivered by exactly one cluster, and a copy or a forced promotion is paused', async () => {
  const source = await start({ topics: ['emails', { name: 'later', configs: { 'schedule.target': 'emails' } }] })
  const schedule = (key: string, delay: string) =>
    source.produce('later', { key, value: key, headers: { 'deliver-after': delay } }, inTime)
  await schedule('sent', '0s')
  await source.waitForRecords('emails', 1, inTime)
  await schedule('pending', '1h')
  const [copied, forced] = [await start(), await start()]
  await using target = await startBroker({ clock: 'manual' })
  const paused = 'To deliver them, run: rookery configs alter topic later --delete schedule.paused'
  expect(await on(copied, `mirror copy --from ${source.bootstrapServers}`)).toContain(paused)
  await (await startMirror(source, forced)).stop()
  expect(await on(forced, 'mirror promote --force --yes')).toContain(paused)
  for (const broker of [copied, forced])
    expect(await settingsOf(broker, 'later')).toMatchObject({ 'schedule.paused': 'true' })

  const running = await startMirror(source, target)
  await target.waitForRecords('later', 3, inTime)
  await target.clock.advance(2 * 3_600_000)
  expect(await values(target, 'emails')).toEqual(['sent'])
  expect((await (await startPromotion(source, target)).ended).pausedTopics).toEqual([])
  await running.stop()
  expect(await settingsOf(source, 'later')).toMatchObject({ 'schedule.paused': 'true' })
  await target.clock.advance(1000)
  await target.waitForRecords('emails', 2, inTime)
  expect([await values(source, 'emails'), await values(target, 'emails')]).toEqual([['sent'], ['sent', 'pending']])
})

test('ACLs that a promoted topic needs stay when the source removes them', async () => {
  const config = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS',
  }
  const [source, target] = [await start({ config, topics: ['orders', 'payments'] }), await start({ config })]
  const acls = [
    '--user moved --topic orders --allow read',
    '--user moved --group billing --allow read',
    '--user moved --topic payments --allow read',
    '--user other --group audit --allow read',
  ]
  for (const acl of acls) await on(source, `acls add ${acl}`)
  await on(target, `mirror copy --from ${source.bootstrapServers} --acls orders`)
  for (const acl of acls) await on(source, `acls remove ${acl} --yes`)

  const running = await startMirror(source, target, { acls: true })
  await running.stop()
  expect((await on(target, 'acls list')).match(/orders|payments|billing|audit/g)?.sort()).toEqual(['billing', 'orders'])
  expect(running.notices.filter((text) => text.includes('It stays here'))).toHaveLength(2)
})

test('mirror back returns scheduled records with their times, and names the pause before it waits', async () => {
  const topics = ['emails', { name: 'later', configs: { 'schedule.target': 'emails' } }]
  await using former = await startBroker({ topics, clock: 'manual' })
  await using current = await startBroker({ clock: 'manual' })
  const schedule = (broker: Broker, key: string, delay: string) =>
    broker.produce('later', { key, value: key, headers: { 'deliver-after': delay } }, inTime)
  await schedule(former, 'sent', '1h')
  await on(current, `mirror copy --from ${former.bootstrapServers}`)
  await on(current, 'configs alter topic later --delete schedule.paused')
  await schedule(current, 'pending', '3h')
  await on(former, 'configs alter topic later --set schedule.paused=true')
  for (const { clock } of [former, current]) await clock.advance(2 * 3_600_000)
  await current.waitForRecords('emails', 1, inTime)

  const notices: string[] = []
  const clusters = { target: await clientOf(current), source: await clientOf(former) }
  const listeners = { onBusy: () => {}, onProgress: () => {}, onNotice: (text: string) => notices.push(text) }
  expect((await copyBack({ ...clusters, topics: [], ...listeners })).pausedTopics).toEqual(['later'])
  expect(notices).toContainEqual(expect.stringContaining('run here: rookery configs alter topic later --delete'))
  await on(former, 'configs alter topic later --delete schedule.paused')
  await former.clock.advance(3_600_000 + 600_000)
  await former.waitForRecords('emails', 2, inTime)
  expect(await values(former, 'emails')).toEqual(['sent', 'pending'])
})

test('mirror back names a compacted topic whose tombstones may be gone', async () => {
  const configs = { 'cleanup.policy': 'compact', 'delete.retention.ms': 1 }
  const topics = [
    { name: 'prices', configs },
    { name: 'recent', configs: { 'cleanup.policy': 'compact' } },
  ]
  const [former, current] = [await start({ topics }), await start()]
  await on(current, `mirror copy --from ${former.bootstrapServers}`)
  await using clients = new Clients(current)
  const producer = await clients.producer({ transactionalId: 'prices', idempotent: true, maxInFlightRequests: 1 })
  // An aborted record leaves a hole, as compaction does.
  const transaction = await producer.transaction()
  for (const { name } of topics) await transaction.send({ topic: name, messages: [{ key: 'a', value: 'a' }] })
  await transaction.abort()
  for (const { name } of topics) await current.produce(name, { key: 'b', value: 'b' }, inTime)
  const output = await on(current, `mirror back --to ${former.bootstrapServers}`)
  expect(output.match(/Topic \w+ was promoted more than/g)).toEqual(['Topic prices was promoted more than'])
})

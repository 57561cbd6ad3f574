/** A move with the tools that a team runs around Kafka, and MirrorMaker on the way out. */
import { expect, onTestFinished, test } from 'vitest'
import { connect } from '../../src/client.ts'
import { startBroker } from '../../src/index.ts'
import { workOff } from '../support/groups/jobs.ts'
import { rookeryInProcess } from '../support/in-process/rookery-in-process.ts'
import { inlineCommand } from '../support/manual/readme.ts'
import { startKafkaBroker } from '../support/processes/kafka-broker.ts'
import { describeWithPeer, type Peer } from '../support/processes/peers.ts'
import { rookeryMain, runProgram, startProgram } from '../support/processes/programs.ts'
import { avroRecord, RegistryClient, withSchemaId } from '../support/schemas/registry.ts'
import {
  clientOf,
  listedSettings,
  reconcileSettings,
  repairsIn,
  replaceSettings,
  startMirror,
} from '../support/storage/mirrors.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'
import { polling, startConnect, startPostgres } from './connect-worker.ts'
import { appTimeoutMs, kill, writeLines } from './programs.ts'

interface Address {
  readonly bootstrapServers: string
}

const config = {
  'offsets.topic.num.partitions': 1,
  'transaction.state.log.num.partitions': 1,
  'group.initial.rebalance.delay.ms': 0,
  'log.retention.check.interval.ms': 500,
  'log.initial.task.delay.ms': 500,
}
const slow = { timeout: 4 * appTimeoutMs }

describeWithPeer('all-apps', 'a whole installation', (peer) => {
  test('moves from Kafka by the guide, back, and in again, while its declared settings are applied', slow, () =>
    expectMove(peer),
  )
  test('is copied by MirrorMaker to Kafka and to Rookery, and no scheduled record is delivered twice', slow, () =>
    expectMirrorMaker(peer),
  )
})

async function on({ bootstrapServers }: Address, line: string, expectedCode = 0): Promise<string> {
  const { code, stdout, stderr } = await rookeryInProcess(...line.split(' '), '-b', bootstrapServers)
  expect(code, `${line}: ${stdout}${stderr}`).toBe(expectedCode)
  return stdout + stderr
}

function beside({ bootstrapServers }: Address, line: string) {
  const program = startProgram(process.execPath, [rookeryMain, ...line.split(' '), '-b', bootstrapServers])
  onTestFinished(() => kill(program))
  return program
}

/** The committed values. */
async function valuesOf({ bootstrapServers }: Address, topic: string): Promise<string[]> {
  const { stdout } = await runProgram('kcat', [
    '-C',
    '-b',
    bootstrapServers,
    '-t',
    topic,
    '-e',
    '-q',
    '-X',
    'fetch.wait.max.ms=10',
  ])
  return stdout.split('\n').slice(0, -1)
}

const rows = 'shop.public.orders'
const compact = { 'cleanup.policy': 'compact' }
const declared = {
  [rows]: {},
  audit: { 'cleanup.policy': 'delete' },
  'connect-offset': compact,
  'connect-config': compact,
}
const rowIdsIn = (lines: readonly string[]) => lines.map((line) => Number(/row-(\d+)/.exec(line)?.[1]))

async function expectMove(peer: Peer): Promise<void> {
  await using kafka = await startKafkaBroker(peer, {
    config: { ...config, 'log.retention.hours': 2160, 'message.max.bytes': 2_000_000 },
  })
  const { port, sql } = await startPostgres()
  const guide = (command: string) =>
    inlineCommand(`rookery mirror ${command}`).slice('rookery '.length).replace('old:9092', kafka.bootstrapServers)
  const ids: number[] = []
  const insert = async () => {
    await sql(`insert into orders select n, 'row-' || n from generate_series(${ids.length}, ${ids.length + 99}) n`)
    for (let count = 0; count < 100; count++) ids.push(ids.length)
  }
  const expectRows = (cluster: Address) =>
    expect.poll(async () => rowIdsIn(await valuesOf(cluster, rows)), polling).toEqual(ids)
  const consumed: string[] = []
  const startApplications = async (cluster: Address, isFirst = false) => {
    const worker = await startConnect(cluster)
    if (isFirst) await worker.add('orders', debeziumOn(port))
    await expectRows(cluster)
    const group = beside(cluster, `consume ${rows} --group billing --from beginning --isolation read_committed`)
    const stopGroup = async () => {
      await expect.poll(() => rowIdsIn([...consumed, ...group.lines()]), polling).toEqual(ids)
      group.kill('SIGINT')
      await group.ended()
      consumed.push(...group.lines())
    }
    return { stopGroup, stopWorker: worker.stop }
  }
  /** A replacement does no harm. Deleting the other keys is refused, unless the move is finished. */
  const applyDeclarations = async (target: Address, step: 'following' | 'promoted' | 'finished') => {
    const [client, status] = [await clientOf(target), guide('status --from old:9092')]
    for (const [topic, settings] of Object.entries(declared)) await replaceSettings(client, topic, settings)
    await on(target, status)
    for (const [topic, settings] of Object.entries(declared)) await reconcileSettings(client, topic, settings)
    if (step !== 'finished') {
      const repairs = repairsIn(await on(target, step === 'following' ? status : guide('back --to old:9092'), 1))
      expect(repairs).toHaveLength(Object.keys(declared).length)
      for (const repair of repairs) await on(target, repair)
    }
    await on(target, status)
  }

  await sql('create table orders (id int primary key, what text)')
  await insert()
  await on(kafka, `topics create audit ${rows}`)
  await using producer = await connect({ bootstrapServers: kafka.bootstrapServers })
  await producer.send('audit', { value: Buffer.from('a month old'), timestamp: Date.now() - 30 * 86_400_000 })
  let applications = await startApplications(kafka, true)

  const moveTo = async (target: Address) => {
    expect(await on(target, guide('check --from old:9092'))).toMatch(
      /log\.retention\.ms=7776000000.*Group connect of Kafka Connect/s,
    )
    expect(await on(target, `${guide('check --from old:9092')} audit`)).not.toContain('Group connect')
    const run = beside(target, guide('run --from old:9092 --defaults'))
    await expectRows(target)
    await expect
      .poll(() => on(target, `${guide('status --from old:9092')} --max-lag 0`), polling)
      .toContain('following')
    await applyDeclarations(target, 'following')
    await insert()
    await expectRows(target)
    await applications.stopGroup()
    const promote = beside(target, guide('promote --from old:9092'))
    await promote.until(({ stderr }) => stderr.includes('Waiting: Group connect'), 'it waits for the quiet worker')
    expect(promote.stderr).toMatch(/idle producers.*audit/)
    await applyDeclarations(target, 'following')
    await insert()
    await expectRows(kafka)
    await applications.stopWorker()
    await insert()
    for (const program of [promote, run]) {
      const { exitCode, output } = await program.ended()
      expect(exitCode, output).toBe(0)
    }
    await applyDeclarations(target, 'promoted')
    applications = await startApplications(target)
    await applyDeclarations(target, 'promoted')
  }

  await using first = await startBroker({ config })
  await moveTo(first)
  await writeLines(first.bootstrapServers, 'audit', ['moved'])
  await applications.stopGroup()
  expect(await on(first, `${guide('back --to old:9092')} --wait 3s`, 1)).toContain('Group connect')
  await applications.stopWorker()
  await on(first, guide('back --to old:9092'))
  await insert()
  applications = await startApplications(kafka)

  await using second = await startBroker({ config })
  await moveTo(second)
  await producer.send('audit', { value: Buffer.from('late') })
  expect(await on(second, guide('finish --from old:9092'), 1)).toMatch(/1 late record of audit.*--append-late/)
  for (const _ of [1, 2]) await on(second, `${guide('finish --from old:9092')} --append-late`)
  await applyDeclarations(second, 'finished')
  await insert()
  await expectRows(second)
  await applications.stopGroup()
  expect(await valuesOf(second, 'audit')).toEqual(['a month old', 'moved', 'late'])
  expect(await listedSettings(await clientOf(second), 'audit')).toEqual(declared.audit)
}

/** It sends no heartbeats, which is its default. */
function debeziumOn(port: string): object {
  return {
    'connector.class': 'io.debezium.connector.postgresql.PostgresConnector',
    'plugin.name': 'pgoutput',
    'database.hostname': '127.0.0.1',
    'database.port': port,
    'database.user': 'postgres',
    'database.dbname': 'postgres',
    'topic.prefix': 'shop',
  }
}

async function expectMirrorMaker(peer: Peer): Promise<void> {
  await using folder = await temporaryFolder()
  await using kafka = await startKafkaBroker(peer, { config })
  await using rookery = await startBroker({ config, schemaRegistry: true, topics: ['jobs'] })
  const topics = [
    'jobs',
    { name: 'later', configs: { 'schedule.target': 'jobs', 'schedule.max.pending': 10, 'schedule.paused': true } },
    { name: 'validated', configs: { 'confluent.value.schema.validation': true } },
    { name: 'dead', configs: { 'errors.deadletterqueue.group.enable': true } },
    { name: 'tiered', configs: { 'remote.storage.enable': true, 'local.retention.ms': 1 } },
  ]
  await using source = await startBroker({ topics, schemaRegistry: true, tieredStorage: `${folder.path}/store` })
  const copies = ['following', 'promoted', 'finished', 'restored']
  await using former = await startBroker({ topics: copies })
  for (const topic of copies) await former.produce(topic, { value: topic })
  await on(source, `mirror copy promoted finished --from ${former.bootstrapServers}`)
  await on(source, `mirror finish finished --from ${former.bootstrapServers}`)
  await on(former, `backup restored --to ${folder.path}/backup`)
  await on(source, `restore --from ${folder.path}/backup`)
  const standby = await startMirror(former, source, { topics: ['following'] })
  await source.waitForRecords('following', 1)
  await standby.stop()
  const id = await new RegistryClient(source.schemaRegistryUrl).register('validated-value', avroRecord('a'))
  for (const topic of ['validated', 'dead', 'tiered']) await source.produce(topic, { value: withSchemaId(id) })
  await source.tier('tiered')

  for (const [index, target] of [kafka, rookery].entries()) {
    await on(source, 'configs alter topic later --set schedule.paused=true')
    await source.produce('later', { key: `${index}`, value: `job ${index}`, headers: { 'deliver-after': '1' } })
    const worker = await startConnect(target)
    const bytes = 'org.apache.kafka.connect.converters.ByteArrayConverter'
    await worker.add('mirror', {
      'connector.class': 'org.apache.kafka.connect.mirror.MirrorSourceConnector',
      'source.cluster.alias': 'old',
      'source.cluster.bootstrap.servers': source.bootstrapServers,
      'target.cluster.bootstrap.servers': target.bootstrapServers,
      'replication.factor': 1,
      'offset-syncs.topic.replication.factor': 1,
      ...Object.fromEntries(['key', 'value', 'header'].map((part) => [`${part}.converter`, bytes])),
    })
    await expect.poll(() => valuesOf(target, 'old.later'), polling).toContain(`job ${index}`)
    await on(source, 'configs alter topic later --delete schedule.paused')
    await source.waitForRecords('jobs', index + 1)
    expect(await workOff(source)).toEqual([`job ${index}`])
    const client = await clientOf(target)
    for (const topic of ['jobs', 'later', 'validated', 'dead', 'tiered', '_schemas', ...copies]) {
      const expected = await valuesOf(source, topic)
      expect(expected, topic).not.toEqual([])
      await expect.poll(() => valuesOf(target, `old.${topic}`), polling).toEqual(expected)
      expect(Object.keys(await listedSettings(client, `old.${topic}`)).join()).not.toMatch(/mirror|sche/)
    }
    expect(await listedSettings(client, 'old._schemas')).toMatchObject(compact)
    expect(await worker.status('mirror')).not.toContain('FAILED')
    await worker.stop()
  }
  expect([await valuesOf(rookery, 'old.jobs'), await valuesOf(rookery, 'jobs')]).toEqual([['job 0', 'job 1'], []])
}

import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, test } from 'vitest'
import { apis, ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import { startBroker } from '../../../../src/index.ts'
import { connect } from '../../../support/clients/kafka-connection.ts'
import { produceBatch } from '../../../support/clients/producing.ts'
import { until } from '../../../support/condition.ts'
import { startLoggedBroker } from '../../../support/in-process/logged-broker.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'
import { testThreadCount } from '../../../support/vitest/test-threads.ts'

function put(root: string, names: string[]) {
  for (const name of names) {
    mkdirSync(dirname(join(root, name)), { recursive: true })
    writeFileSync(join(root, name), name)
  }
}

async function produce(bootstrapServers: string, topic: string) {
  const client = await connect(bootstrapServers)
  await produceBatch(client, topic, 0, { records: [{ timestamp: Date.now(), key: null, value: Buffer.from('a') }] })
  client.close()
}

test('a starting broker leaves files and directories that it did not create alone, and warns once', async () => {
  await using folder = await temporaryFolder()
  const names = [
    '.lock.backup',
    '.probe',
    'logs-2024/app.log',
    'node-1/meta.properties',
    'orders-0.old-future/notes',
    'sales-2025/report.csv',
    'to-delete/list.txt',
  ]
  put(folder.path, names)
  for (let start = 0; start < 2; start++) {
    await using logged = await startLoggedBroker({ storage: folder.path, topics: ['orders'] })
    expect(names.map((name) => readFileSync(join(folder.path, name), 'utf8'))).toEqual(names)
    // Each data thread warns of the entries that have the names of its partitions.
    const warned = logged.complaints().map(({ fields }) => fields.entries as string[])
    expect(warned.length).toBeLessThanOrEqual(testThreadCount)
    expect(warned.flat().sort()).toEqual(names.map((name) => name.split('/')[0]))
  }
})

test("a topic or partition whose directory would collide with a user's file is refused by name", async () => {
  await using folder = await temporaryFolder()
  put(folder.path, ['sales-1/report.csv', 'notes-0'])
  await expect(startBroker({ storage: folder.path, topics: ['notes'] })).rejects.toThrow(join(folder.path, 'notes-0'))
  await using logged = await startLoggedBroker({ storage: folder.path })
  const client = await connect(logged.bootstrapServers)
  const create = async (names: string[], numPartitions: number) => {
    const topics = names.map((name) => ({ name, numPartitions, replicationFactor: 1, assignments: [], configs: [] }))
    return (await client.request(apis.CreateTopics, 7, { topics, timeoutMs: 30_000 })).topics
  }
  const errorMessage = expect.stringContaining(join(folder.path, 'sales-1'))
  expect(await create(['sales', 'orders'], 2)).toMatchObject([
    { name: 'sales', errorCode: ErrorCode.INVALID_TOPIC_EXCEPTION, errorMessage },
    { name: 'orders', errorCode: ErrorCode.NONE },
  ])
  expect(await create(['sales'], 1)).toMatchObject([{ errorCode: ErrorCode.NONE }])
  expect(await create(['sales'], 2)).toMatchObject([{ errorCode: ErrorCode.TOPIC_ALREADY_EXISTS }])
  const topics = [{ name: 'sales', count: 2, assignments: null }]
  const { results } = await client.request(apis.CreatePartitions, 3, { topics, timeoutMs: 30_000, validateOnly: false })
  expect(results).toMatchObject([{ errorCode: ErrorCode.INVALID_PARTITIONS, errorMessage }])
  client.close()
})

test("reset() keeps a user's file when it deletes the partition around it, and logs the new path of that file", async () => {
  await using folder = await temporaryFolder()
  const config = { 'log.segment.delete.delay.ms': 0 }
  await using logged = await startLoggedBroker({ storage: folder.path, topics: ['orders'], config })
  await produce(logged.bootstrapServers, 'orders')
  put(folder.path, ['orders-0/notes.tmp'])
  await logged.broker.reset()
  await until(() => logged.complaints().length > 0, 'the deleted directory is emptied')
  const { directory, entries } = logged.complaints()[0]!.fields
  expect([entries, readdirSync(String(directory))]).toEqual([['notes.tmp'], ['notes.tmp']])
  expect(logged.logLines.map(({ message }) => message)).toContain('partition deleted')
  await produce(logged.bootstrapServers, 'orders')
  expect(await logged.broker.records('orders')).toHaveLength(1)
})

test('a manual copy of a partition directory, and a symlinked partition directory, keep their records', async () => {
  await using folder = await temporaryFolder()
  const storage = join(folder.path, 'data')
  const options = { storage, topics: ['orders'], config: { 'log.segment.delete.delay.ms': 0 } }
  {
    await using broker = await startBroker(options)
    await produce(broker.bootstrapServers, 'orders')
  }
  const copies = ['data/orders-0-20250101', 'data/orders-20250101']
  for (const copy of copies) cpSync(join(storage, 'orders-0'), join(folder.path, copy), { recursive: true })
  renameSync(join(storage, 'orders-0'), join(folder.path, 'other-disk'))
  symlinkSync(join(folder.path, 'other-disk'), join(storage, 'orders-0'))
  {
    await using broker = await startBroker(options)
    expect(await broker.records('orders')).toHaveLength(1)
    await broker.reset()
  }
  for (const kept of [...copies, 'other-disk']) {
    expect(existsSync(join(folder.path, kept, '00000000000000000000.log')), kept).toBe(true)
  }
})

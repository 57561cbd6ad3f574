import { expect, test } from 'vitest'
import { startBroker, startCluster } from '../../../src/index.ts'
import { connect } from '../../support/clients/kafka-connection.ts'
import { produceBatch } from '../../support/clients/producing.ts'
import { rookeryInProcess } from '../../support/in-process/rookery-in-process.ts'

const hourMs = 3_600_000

test('topics alter warns of the records that a shorter retention would delete', async () => {
  await using broker = await startBroker({
    config: { 'log.retention.hours': 2, 'log.initial.task.delay.ms': hourMs },
    topics: [{ name: 'orders', configs: { 'retention.ms': -1 } }],
  })
  const client = await connect(broker.bootstrapServers)
  const records = [5, 3, 1].map((hours) => ({ key: null, value: null, timestamp: Date.now() - hours * hourMs }))
  await produceBatch(client, 'orders', 0, { records }).finally(() => client.close())
  const alter = async (...args: string[]) => {
    const { code, stderr } = await rookeryInProcess(
      'topics',
      'alter',
      'orders',
      ...args,
      '--yes',
      '-b',
      broker.bootstrapServers,
    )
    expect(code, stderr).toBe(0)
    return stderr
  }
  expect(await alter('--config', `retention.ms=${6 * hourMs}`)).toBe('')
  expect(await alter('--delete-config', 'retention.ms')).toContain('=7200000 would delete up to 2 records of orders')
  expect(await alter('--config', 'retention.ms=1000')).toContain('up to 3 records')
  expect(await alter('--config', 'retention.ms=2000')).toBe('')
  const preview = async (...args: string[]) => {
    const line = 'configs alter topic orders --dry-run --set retention.ms=1 -b'
    return (await rookeryInProcess(...line.split(' '), broker.bootstrapServers, ...args)).stderr
  }
  expect(await preview('--append', 'cleanup.policy=compact')).toContain('up to 3 records')
  expect(await preview('--subtract', 'cleanup.policy=compact')).toContain('up to 3 records')
  expect(await preview('--set', 'cleanup.policy=compact')).toBe(
    "rookery: Compaction would delete all but each key's last record of orders\n",
  )
})

test('a script needs --yes to let compaction delete stored records or tombstones sooner', async () => {
  const configs = { 'min.compaction.lag.ms': 9 * hourMs }
  await using broker = await startBroker({
    topics: [
      { name: 'plain', configs },
      { name: 'table', configs: { ...configs, 'cleanup.policy': 'compact' } },
    ],
  })
  for (const topic of ['plain', 'table'])
    await broker.produce(topic, [{ key: 'k', value: null, timestamp: Date.now() - 2 * hourMs }])
  const run = (line: string) => rookeryInProcess(...line.split(' '), '-b', broker.bootstrapServers)
  for (const [line, loss] of [
    ['topics alter table --config min.compaction.lag.ms=0', 'overwritten records of table'],
    ['topics alter table --delete-config min.compaction.lag.ms', 'overwritten records of table'],
    ['topics alter table --config delete.retention.ms=1000', 'tombstones of table'],
    ['configs alter broker --set log.cleaner.delete.retention.ms=1000', 'tombstones of table'],
  ] as const) {
    expect(await run(line)).toMatchObject({ code: 1, stderr: expect.stringMatching(`${loss}\\n.*add --yes`) })
  }
  for (const line of [
    'topics alter plain --config min.compaction.lag.ms=0',
    `topics alter table --config min.compaction.lag.ms=${3 * hourMs}`,
    `topics alter table --config delete.retention.ms=${99 * hourMs}`,
    'topics alter table --config min.compaction.lag.ms=0 --yes',
  ]) {
    expect((await run(line)).code, line).toBe(0)
  }
})

test("configs alter warns of a size limit, a new policy, and the brokers' defaults", async () => {
  await using broker = await startBroker({
    config: { 'log.retention.hours': 2, 'log.initial.task.delay.ms': hourMs },
    topics: [
      'empty',
      'plain',
      { name: 'kept', configs: { 'retention.ms': -1, 'retention.bytes': -1, 'cleanup.policy': 'delete' } },
      { name: 'table', configs: { 'cleanup.policy': 'compact' } },
    ],
  })
  const alter = async (line: string) => {
    const { code, stderr } = await rookeryInProcess(
      'configs',
      'alter',
      ...line.split(' '),
      '-b',
      broker.bootstrapServers,
    )
    expect(code, stderr).toBe(0)
    return stderr.match(/\S+ (would|may) delete.*/g) ?? []
  }
  const preview = (line: string) => alter(`${line} --dry-run`)
  const client = await connect(broker.bootstrapServers)
  const records = [3, 1].map((hours) => ({
    key: Buffer.from('k'),
    value: null,
    timestamp: Date.now() - hours * hourMs,
  }))
  for (const topic of ['plain', 'kept', 'table']) await produceBatch(client, topic, 0, { records })
  client.close()

  expect(await preview('topic kept --set retention.bytes=1000')).toEqual([])
  expect(await preview('topic kept --set retention.bytes=10')).toEqual([
    'retention.bytes=10 would delete up to 70 bytes of kept',
  ])
  expect(await preview('topic table --set retention.bytes=10')).toEqual([])
  for (const change of ['--delete cleanup.policy', '--append cleanup.policy=delete']) {
    expect(await preview(`topic table ${change}`)).toEqual([
      'retention.ms=7200000 would delete up to 1 record of table',
    ])
  }
  expect(await preview('broker --set log.cleanup.policy=compact')).toEqual([
    "Compaction would delete all but each key's last record of plain",
  ])
  expect(await preview('broker --set log.retention.bytes=0 --set log.retention.ms=1')).toEqual([
    'retention.ms=1 would delete up to 2 records of plain',
    'retention.bytes=0 would delete up to 80 bytes of plain',
  ])

  expect(await alter('broker 1 --set log.retention.ms=-1')).toEqual([])
  expect(await preview('broker --set log.retention.ms=1')).toEqual([])
  expect(await preview('broker 1 --delete log.retention.ms')).toEqual([
    'retention.ms=7200000 would delete up to 1 record of plain',
  ])
})

test("topics alter warns a user who may not read the broker's defaults", async () => {
  await using broker = await startBroker({
    config: {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'allow.everyone.if.no.acl.found': true,
    },
    topics: [{ name: 'orders', configs: { 'retention.bytes': -1 } }],
  })
  const client = await connect(broker.bootstrapServers)
  const records = [{ key: null, value: null, timestamp: Date.now() - hourMs }]
  await produceBatch(client, 'orders', 0, { records }).finally(() => client.close())
  const run = (line: string) => rookeryInProcess(...line.split(' '), '-b', broker.bootstrapServers)
  expect(await run('acls add --user admin --cluster --allow all')).toMatchObject({ code: 0 })
  expect((await run('configs alter broker --set log.retention.ms=-1')).stderr).not.toContain('may delete')
  const { stderr } = await run('topics alter orders --delete-config retention.bytes --config retention.ms=1000')
  expect(stderr.match(/\S+ (would|may) delete.*/g)).toEqual([
    'This may delete records of orders: the settings that would apply could not be read',
    'retention.ms=1000 would delete up to 1 record of orders',
  ])
})

test('a script needs --yes to change the retention of a topic that its user may not describe', async () => {
  await using broker = await startBroker({
    config: {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'allow.everyone.if.no.acl.found': true,
    },
    topics: ['orders'],
  })
  const run = (line: string) => rookeryInProcess(...line.split(' '), '-b', broker.bootstrapServers)
  expect(await run('acls add --user ANONYMOUS --topic orders --allow alter-configs')).toMatchObject({ code: 0 })
  expect(await run('topics alter orders --config retention.ms=1000')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('This may delete records of orders'),
  })
  expect(await run('topics alter orders --config retention.ms=1000 --yes')).toMatchObject({ code: 0 })
  expect((await run('topics alter mistyped --config retention.ms=1000')).stderr).not.toContain('may delete')
})

test("configs alter also considers the retention of a partition's followers", async () => {
  await using cluster = await startCluster({
    nodes: 3,
    config: { 'log.initial.task.delay.ms': hourMs },
    topics: [{ name: 'orders', partitions: 1, replicationFactor: 3 }],
  })
  await cluster.produce('orders', { value: 'tea', timestamp: Date.now() - hourMs })
  const { id: nodeId } = await cluster.waitForLeader('orders', 0)
  const alter = async (id: number, ms: number, ...args: string[]) => {
    const line = `configs alter broker ${id} --set log.retention.ms=${ms} -b ${cluster.bootstrapServers}`
    return (await rookeryInProcess(...line.split(' '), ...args)).stderr
  }
  expect(await alter((nodeId % 3) + 1, 1000, '--dry-run')).toContain('up to 1 record of orders')
  await alter(nodeId, 1000)
  expect(await alter(nodeId, 2000)).toContain('up to 1 record of orders')
})

test('topics alter warns if it cannot count the records of a partition', { tags: 'long' }, async () => {
  await using cluster = await startCluster({
    nodes: 3,
    topics: [{ name: 'orders', partitions: 1, replicationFactor: 1, configs: { 'retention.ms': -1 } }],
  })
  await (await cluster.waitForLeader('orders', 0)).stop()
  const line = 'topics alter orders --delete-config retention.ms -b'
  const { code, stderr } = await rookeryInProcess(...line.split(' '), cluster.bootstrapServers)
  expect(code, stderr).toBe(1)
  expect(stderr).toContain('retention.ms=604800000 may delete records of orders: 1 partition could not be checked')
})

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
    const { code, stderr } = await rookeryInProcess('topics', 'alter', 'orders', ...args, '-b', broker.bootstrapServers)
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
  expect(await preview('--set', 'cleanup.policy=compact')).toBe('')
})

test('topics alter warns if it cannot count the records of a partition', { tags: 'long' }, async () => {
  await using cluster = await startCluster({
    nodes: 3,
    topics: [{ name: 'orders', partitions: 1, replicationFactor: 1, configs: { 'retention.ms': -1 } }],
  })
  await (await cluster.waitForLeader('orders', 0)).stop()
  const line = 'topics alter orders --delete-config retention.ms -b'
  const { code, stderr } = await rookeryInProcess(...line.split(' '), cluster.bootstrapServers)
  expect(code, stderr).toBe(0)
  expect(stderr).toContain('retention.ms=604800000 may delete records in 1 unavailable partition of orders')
})

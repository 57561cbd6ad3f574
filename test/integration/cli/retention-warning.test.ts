import { expect, test } from 'vitest'
import { startBroker } from '../../../src/index.ts'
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
})

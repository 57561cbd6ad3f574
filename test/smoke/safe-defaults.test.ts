/** Single mistakes that used to cost records. */
import { expect, test } from 'vitest'
import { connect } from '../../src/client.ts'
import { startBroker } from '../../src/index.ts'
import { openQueue } from '../../src/queue.ts'
import { rookeryInProcess } from '../support/in-process/rookery-in-process.ts'
import { Clients } from './clients.ts'

const dayMs = 86_400_000

/** The manual clock stops at each check, and at the default intervals a year has hundreds of thousands. */
const dailyChecks = {
  'log.retention.check.interval.ms': dayMs,
  'offsets.retention.check.interval.ms': dayMs,
  'producer.id.expiration.check.interval.ms': dayMs,
  'transaction.remove.expired.transaction.cleanup.interval.ms': dayMs,
}

async function withOffsets(config = {}) {
  const broker = await startBroker({ topics: ['orders'], clock: 'manual', config })
  const run = (line: string) => rookeryInProcess(...line.split(' '), '-b', broker.bootstrapServers)
  await broker.produce('orders', { value: 'tea' })
  await run('consume orders --group billing --exit')
  return { broker, run, [Symbol.asyncDispose]: () => broker.stop() }
}

test('a request that replaces all settings leaves offsets compacted and delayed jobs scheduled', async () => {
  await using stage = await withOffsets()
  const { broker } = stage
  await using clients = new Clients(broker)
  await using queue = await openQueue({ bootstrapServers: broker.brokers, topic: 'jobs' })
  await queue.add('renewal', { delay: '30d' })
  const admin = await clients.admin()
  const configEntries = [{ name: 'max.message.bytes', value: '2000000' }]
  const resources = ['jobs.scheduled', '__consumer_offsets'].map((name) => ({ type: 2, name, configEntries }))
  await admin.alterConfigs({ validateOnly: false, resources })

  expect((await stage.run('topics describe __consumer_offsets')).stdout).toMatch(/cleanup.policy\W+compact/)
  await broker.clock.advance(31 * dayMs)
  expect(await broker.records('jobs')).toHaveLength(1)
})

test('the commands neither delete the committed offsets nor let them expire with their topic', async () => {
  await using stage = await withOffsets()
  for (const line of ['alter __consumer_offsets --config cleanup.policy=delete', 'delete __consumer_offsets --yes']) {
    const { code, stderr } = await stage.run(`topics ${line}`)
    expect([code === 0, stderr]).toEqual([false, expect.stringContaining('__consumer_offsets')])
  }
})

test('consume --group asks for --from once the offsets have expired', async () => {
  await using stage = await withOffsets(dailyChecks)
  await stage.broker.clock.advance(366 * dayMs)
  await stage.broker.produce('orders', { value: 'unread' })
  expect(await stage.run('consume orders --group billing --max 1')).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('--from beginning'),
  })
})

test('a timestamp in seconds is refused, since retention would delete its record at once', async () => {
  await using broker = await startBroker({ topics: ['orders', { name: 'kept', configs: { 'retention.ms': -1 } }] })
  await using kafka = await connect({ bootstrapServers: broker.brokers })
  const timestamp = 1_800_000_000
  await expect(kafka.send('orders', { value: 1, timestamp })).rejects.toThrow('seconds')
  await expect(kafka.send('orders', { value: 1, timestamp: new Date(timestamp) })).rejects.toThrow('INVALID_TIMESTAMP')
  await kafka.send('kept', { value: 1, timestamp: new Date(timestamp) })
})

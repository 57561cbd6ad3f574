import { AsyncLocalStorage } from 'node:async_hooks'
import { tracingChannel } from 'node:diagnostics_channel'
import { expect, onTestFinished, test } from 'vitest'
import { connect, type NewRecord } from '../../../../src/client.ts'
import { startBroker } from '../../../../src/index.ts'
import { openQueue, work } from '../../../../src/queue.ts'
import { numbers } from '../../../support/clients/send-outcomes.ts'
import { until } from '../../../support/condition.ts'

const orders = { group: 'billing', topics: 'orders', from: 'earliest' } as const

/** A tracer as a library would write it: a handler takes its trace from the record, and a send adds it as a header. */
function installTracer() {
  const trace = new AsyncLocalStorage<string | undefined>()
  const sends = tracingChannel('rookery.client.send')
  const { start } = tracingChannel<object, string | undefined>('rookery.client.handle')
  const counts = { started: 0, ended: 0 }
  const onStart = (message: unknown) => {
    const context = message as { record: NewRecord }
    context.record = { ...context.record, headers: { ...context.record.headers, trace: trace.getStore() ?? 'none' } }
    counts.started++
  }
  const onEnd = () => counts.ended++
  sends.start.subscribe(onStart)
  sends.asyncEnd.subscribe(onEnd)
  start.bindStore(trace, (message) =>
    (message as { records: { header(name: string): string }[] }).records[0]!.header('trace'),
  )
  onTestFinished(() => {
    sends.start.unsubscribe(onStart)
    sends.asyncEnd.unsubscribe(onEnd)
    start.unbindStore(trace)
  })
  return { trace, counts }
}

test("a trace passes through an exactlyOnce handler's send, and through a job", async () => {
  const { trace, counts } = installTracer()
  await using broker = await startBroker({ topics: ['orders', 'invoices', 'emails'] })
  const emails = { bootstrapServers: broker.brokers, topic: 'emails' }
  await using kafka = await connect({ bootstrapServers: broker.brokers })
  await using queue = await openQueue(emails)
  const seen: unknown[] = []
  await kafka.consume({ ...orders, exactlyOnce: true }, (_, { send }) => send('invoices', { value: 1 }))
  await kafka.consume({ ...orders, group: 'mail', topics: 'invoices' }, () =>
    queue.addMany([{ value: 1, id: 'mail-1', attempts: 2, headers: { to: 'anna' } }]),
  )
  await using _worker = await work({ ...emails, group: 'mailers', from: 'earliest' }, (job) =>
    seen.push(trace.getStore(), job.id, job.header('to')),
  )
  await trace.run('checkout', () => kafka.send('orders', { value: 1 }))
  await until(() => seen.length > 0 && counts.ended === 3, 'the job has run')
  expect([seen, counts.started]).toEqual([['checkout', 'mail-1', 'anna'], 3])
})

test('every handler begins in the context in which its consumer or worker was started', async () => {
  await using broker = await startBroker({ topics: ['orders'] })
  await using kafka = await connect({ bootstrapServers: broker.brokers })
  await Promise.all(numbers(20).map((value) => kafka.send('orders', { value })))
  const storage = new AsyncLocalStorage<string>()
  const stores: unknown[] = []
  const handler = async () => {
    stores.push(storage.getStore())
    storage.enterWith('an earlier record')
  }
  const consumer = await storage.run('start', () => kafka.consume(orders, handler))
  consumer.pause()
  await until(() => consumer.status().lag === 20, 'the records are fetched')
  storage.run('a request', () => consumer.resume())
  const options = { bootstrapServers: broker.brokers, topic: 'orders', group: 'workers', from: 'earliest' } as const
  await using _worker = await storage.run('start', () => work({ ...options, concurrency: 4 }, handler))
  await until(() => stores.length === 40, 'all records are handled')
  expect(new Set(stores)).toEqual(new Set(['start']))
})

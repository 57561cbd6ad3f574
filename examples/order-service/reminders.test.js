import { startBroker } from 'rookery'
import { expect, onTestFinished, test, vi } from 'vitest'
import { startOrderService } from './order-service.js'
import { startReminders } from './reminders.js'

const patiently = { timeoutMs: 50_000 }
const dayMs = 24 * 3600 * 1000

async function setUp(sendMail) {
  const broker = await startBroker({
    topics: ['orders', 'invoices', 'reminders'],
    groups: { reminders: { 'share.isolation.level': 'read_committed' } },
    clock: 'manual',
  })
  onTestFinished(() => broker.stop())
  const reminders = await startReminders(broker.brokers, sendMail)
  onTestFinished(() => reminders.stop())
  return { broker, reminders }
}

test('an unpaid invoice gets its reminder a day later, although the first mail fails', async () => {
  const sendMail = vi.fn().mockRejectedValueOnce(new Error('The mail server is down'))
  const { broker, reminders } = await setUp(sendMail)
  const service = await startOrderService(broker.brokers, reminders)
  await broker.produce('orders', { key: 'anna', value: { item: 'latte', quantity: 2 } })
  await broker.waitForCatchUp('order-service', patiently).finally(() => service.stop())

  await broker.clock.advance(dayMs - 1)
  expect(await broker.records('reminders')).toEqual([])
  await broker.clock.advance(1)
  await broker.waitForQueue('reminders', 'reminders', patiently)
  const mail = { customer: 'anna', totalCents: 800 }
  expect(sendMail.mock.calls).toEqual([[mail], [mail]])
})

test('a paid invoice gets no reminder', async () => {
  const { broker, reminders } = await setUp(vi.fn())
  await reminders.schedule('invoice-7', { customer: 'ben', totalCents: 250 })
  await reminders.cancel('invoice-7')

  await broker.clock.advance(dayMs)
  expect(await broker.records('reminders')).toEqual([])
})

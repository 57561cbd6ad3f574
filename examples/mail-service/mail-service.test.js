import { startBroker } from 'rookery'
import { expect, onTestFinished, test, vi } from 'vitest'
import { startJobs } from './jobs.js'
import { startServer } from './server.js'

const patiently = { timeout: 50_000 }
const reset = { to: 'anna', subject: 'Reset your password' }

async function setUp(sendMail) {
  const broker = await startBroker({ clock: 'manual' })
  onTestFinished(() => broker.stop())
  const jobs = await startJobs(broker.brokers, sendMail)
  onTestFinished(() => jobs.stop())
  const server = await startServer(jobs, 0)
  onTestFinished(() => server.stop())
  const call = async (path, body) =>
    await (await fetch(server.url + path, body && { method: 'PUT', body: JSON.stringify(body) })).json()
  return { broker, call }
}

test('a repeated request sends one mail, and each caller gets its receipt', async () => {
  const sendMail = vi.fn().mockResolvedValue({ messageId: 'm1' })
  const { call } = await setUp(sendMail)
  const receipts = [...(await Promise.all([1, 2].map(() => call('/mails/7', reset)))), await call('/mails/7', reset)]

  expect(receipts).toEqual(Array(3).fill({ messageId: 'm1' }))
  expect(sendMail).toHaveBeenCalledOnce()
})

test('an id can be used again after a week', async () => {
  const sendMail = vi.fn().mockResolvedValueOnce({ messageId: 'm1' }).mockResolvedValueOnce({ messageId: 'm2' })
  const { broker, call } = await setUp(sendMail)
  await call('/mails/7', reset)
  await broker.clock.advance(7 * 24 * 3600 * 1000)

  expect(await call('/mails/7')).toEqual({ error: 'Not found' })
  expect(await call('/mails/7', reset)).toEqual({ messageId: 'm2' })
})

test('a mail tells its error while it waits for a retry', async () => {
  const sendMail = vi.fn().mockRejectedValueOnce(new Error('The mail server is down')).mockResolvedValue('sent')
  const { broker, call } = await setUp(sendMail)
  await call('/newsletters/may', { subject: 'News', readers: ['ben'] })
  const status = () => call('/mails/may-ben')
  await expect.poll(status, patiently).toEqual({ state: 'scheduled', attempt: 1, error: 'The mail server is down' })

  await broker.clock.advance(10_000)
  await expect.poll(status, patiently).toEqual({ state: 'done', attempt: 2, result: 'sent' })
})

test('a failed mail is listed, and is sent after a retry', async () => {
  const sendMail = vi.fn().mockRejectedValue(new Error('The mail server is down'))
  const { broker, call } = await setUp(sendMail)
  await call('/newsletters/may', { subject: 'News', readers: ['ben'] })
  await broker.clock.advance(3_600_000)
  await expect.poll(() => call('/failed'), patiently).toMatchObject([{ id: 'may-ben', mail: { to: 'ben' } }])

  sendMail.mockResolvedValue('sent')
  expect(await call('/retries/may-ben', {})).toMatchObject({ failures: [] })
  await expect.poll(() => call('/mails/may-ben'), patiently).toMatchObject({ state: 'done', result: 'sent' })
})

test('an urgent mail passes a newsletter', async () => {
  const sent = []
  const mailServer = Promise.withResolvers()
  const { call } = await setUp((mail) => sent.push(mail.to) && (mail.to === 'anna' ? 'sent' : mailServer.promise))
  await call('/newsletters/may', { subject: 'News', readers: Array.from({ length: 300 }, (_, n) => `reader${n}`) })
  await expect.poll(() => sent.length, patiently).toBe(2)

  expect(await call('/mails/7', reset)).toBe('sent')
  expect(sent.indexOf('anna')).toBe(2)
  mailServer.resolve('sent')
})

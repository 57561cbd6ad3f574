import { expect, test } from 'vitest'
import { connect } from '../../../src/client.ts'
import { RequestHold } from '../../../src/embedding/manual-clock/request-hold.ts'
import { startBroker } from '../../../src/index.ts'
import { until } from '../../support/condition.ts'

test('clock.advance ends beside clients that never pause, and they lose no record', async () => {
  await using broker = await startBroker({
    clock: 'manual',
    topics: [{ name: 'orders', configs: { 'retention.ms': -1 } }],
  })
  await using kafka = await connect({ bootstrapServers: broker.bootstrapServers })
  const seen = new Set<number>()
  const options = { group: 'billing', topics: 'orders', from: 'earliest', onError: () => undefined } as const
  await kafka.consume(options, (record) => seen.add(record.json()))
  let sentCount = 0
  let isSending = true
  const sending = (async () => {
    while (isSending) await kafka.send('orders', { value: sentCount++ })
  })()
  await until(() => seen.size > 0, 'the first record is handled')

  const startMs = broker.clock.now()
  await broker.clock.advance(8 * 24 * 3600_000)
  expect(broker.clock.now() - startMs).toBe(8 * 24 * 3600_000)

  isSending = false
  await sending
  await until(() => seen.size === sentCount, 'every record is handled')
})

test('clients are served while calls of clock.advance keep overlapping', async () => {
  await using broker = await startBroker({ clock: 'manual', topics: ['orders'] })
  await using kafka = await connect({ bootstrapServers: broker.bootstrapServers })
  let isAdvancing = true
  const advanceOn = async () => {
    while (isAdvancing) await broker.clock.advance(3600_000)
  }
  const advancing = Promise.all([advanceOn(), advanceOn()])
  // The sends go on for longer than a jump may last before it holds requests.
  let sentCount = 0
  for (const endMs = performance.now() + 2500; performance.now() < endMs; sentCount++) {
    const { offset } = await kafka.send('orders', { value: sentCount })
    expect(offset).toBe(sentCount)
  }
  isAdvancing = false
  await advancing
})

test('a client that only keeps up with a repeated record is not held in a jump of a day', async () => {
  let deliveredCount = 0
  const hold = new RequestHold({ isActive: false } as never, () => deliveredCount)
  const send = () => hold.intercept({ handle: () => 'none' } as never, {}, { connection: {}, session: {} } as never)
  await hold.during(async () => {
    for (; deliveredCount < 1440; deliveredCount++) expect([send(), send(), send()]).toEqual(['none', 'none', 'none'])
    // A client that never pauses still is.
    expect(Array.from({ length: 30_000 }, send).at(-1)).toBeInstanceOf(Promise)
  })
})

test('a client that schedules another record for each one that it gets is held in the end', async () => {
  let deliveredCount = 0
  const hold = new RequestHold({ isActive: false } as never, () => deliveredCount)
  const send = () => hold.intercept({ handle: () => 'none' } as never, {}, { connection: {}, session: {} } as never)
  await hold.during(async () => {
    while (send() === 'none' && deliveredCount < 100_000) deliveredCount++
    expect(deliveredCount).toBe(40_000)
  })
})

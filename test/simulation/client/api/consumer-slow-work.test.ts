import { describe, expect, test } from 'vitest'
import { commitOffsets } from '../../../../src/client/engine/index.ts'
import { apis, ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import { consumerStage, numbers, protocols } from './consumer-stage.ts'
import { intercept } from './producer-scene.ts'

// Handlers that block the event loop, and transactions that cannot end.

describe.each(protocols)('a handler that blocks for a whole session, with the %s protocol,', (protocol) => {
  test('has its record committed once the partition is back', async () => {
    const { simulation, until, send, start, committed } = await consumerStage({ protocol })
    await send(2)
    const { seen, errors } = await start('a', {}, ({ offset }) => offset === 0 && simulation.host('a').block(50_000))
    await until(() => seen.length === 2, 70_000)
    await simulation.runFor(1000)
    expect([seen, await committed()]).toEqual([[0, 1], [2]])
    expect(errors).toMatchObject([
      { code: 'PARTITION_LOST', message: expect.stringMatching(/for 50 s.*worker thread/) },
    ])
  })

  test('leaves an offset alone that was reset meanwhile', async () => {
    const { simulation, admin, run, until, send, start } = await consumerStage({ protocol })
    await send(3)
    await run(commitOffsets(admin, 'billing', [{ topic: 'orders', partition: 0, offset: 2, metadata: null }]))
    let blockMs = 55_000
    const { seen } = await start('a', {}, () => {
      simulation.host('a').block(blockMs)
      blockMs = 0
    })
    await simulation.runFor(50_000)
    expect(
      await run(commitOffsets(admin, 'billing', [{ topic: 'orders', partition: 0, offset: 0, metadata: null }])),
    ).toBe(true)
    await until(() => seen.length === 4)
    expect(seen).toEqual([2, 0, 1, 2])
  })
})

test('a handler that was aborted after its block stays unfinished', async () => {
  const { simulation, until, send, start, committed, wait } = await consumerStage()
  await send(1)
  const { seen } = await start('a', {}, () => {
    simulation.host('a').block(50_000)
    return wait(50_100)
  })
  await until(() => seen.length === 2, 70_000)
  expect([seen, await committed()]).toEqual([[0, 0], [0]])
})

test('outputs of one record that need more than the short timeout are written', async () => {
  const { simulation, until, send, start, read } = await consumerStage()
  await send(1)
  simulation.network.limit('a', 100_000)
  const { consumer, errors } = await start('a', { exactlyOnce: true }, (_, { send }) => {
    for (const _ of numbers(5)) void send('invoices', { value: Buffer.alloc(500_000) })
  })
  await until(() => errors.length > 0, 100_000)
  expect(errors[0]).toMatchObject({
    code: 'TRANSACTION_TIMED_OUT',
    message: expect.stringContaining('a quota or a slow link'),
  })
  await until(() => consumer.status().state === 'running', 150_000)
  expect(await read('invoices')).toHaveLength(5)
})

test('transactions that are aborted again and again are reported', async () => {
  const { until, send, start } = await consumerStage()
  await send(1)
  intercept(apis.EndTxn, async (request, pass) =>
    request.committed ? { errorCode: ErrorCode.INVALID_TXN_STATE, producerId: -1 } : await pass(),
  )
  const { errors } = await start('a', { exactlyOnce: true })
  await until(() => errors.length > 0)
  expect(errors[0]).toMatchObject({ code: 'TRANSACTION_ABORTED', message: expect.stringContaining('in a row') })
})

test('a loop over read() lets timers run', async () => {
  const { simulation, connect, run, send } = await consumerStage()
  await send(50)
  const [host, kafka] = [simulation.host('reader'), await connect('reader')]
  const seen: (number | 'timer')[] = []
  const loop = async () => {
    for await (const { offset } of kafka.read('orders', { until: 'end' })) {
      if (offset === 0) host.platform.timers.set(1, () => seen.push('timer'))
      seen.push(offset)
      host.block(5)
    }
  }
  await run(loop())
  expect(seen.slice(0, 6)).toContain('timer')
  expect(seen.filter((each) => each !== 'timer')).toEqual(numbers(50))
})

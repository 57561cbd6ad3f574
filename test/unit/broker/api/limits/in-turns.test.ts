import { expect, test } from 'vitest'
import { inTurns, writeInTurns } from '../../../../../src/broker/api/limits/in-turns.ts'
import { ConnectionClosedError, LoopScheduler } from '../../../../../src/foundation/network/index.ts'
import type { Platform } from '../../../../../src/foundation/platform/index.ts'
import { ManualTime } from '../../../foundation/network/memory-network.ts'

const time = new ManualTime()
const servicesWith = (threadBytes: number) => ({ platform: { memory: { threadBytes } } as Platform })
const connect = (timers = time.timers, services = servicesWith(2 ** 28)) => ({
  services,
  connection: { loop: new LoopScheduler({ clock: time.clock, timers }).open('10.0.0.9') },
})

test('many are answered in their order, and others get their turn in between', async () => {
  const asked = Array.from({ length: 2100 }, (_, i) => i)
  let turns = 0
  let inFlight = 0
  let most = 0
  const answered = inTurns(asked, connect(), async (each) => {
    time.nowMs += 0.02
    most = Math.max(most, ++inFlight)
    await Promise.resolve()
    inFlight--
    return each * 2
  })
  let isOver = false
  const over = answered.finally(() => {
    isOver = true
  })
  while (!isOver) {
    turns++
    await new Promise((resolve) => setImmediate(resolve))
  }
  await over
  expect(await answered).toEqual(asked.map((each) => each * 2))
  expect(turns).toBeGreaterThanOrEqual(4)
  expect(most).toBeLessThanOrEqual(500)
})

test('few are answered in the turn in which they can be', async () => {
  const refuse = connect({ ...time.timers, defer: () => expect.unreachable('no turn is given up') })
  expect(await inTurns([1, 2, 3], refuse, (each) => -each)).toEqual([-1, -2, -3])
})

test('a fault of one is the fault of all', async () => {
  const asked = Array.from({ length: 1000 }, (_, i) => i)
  const fail = (each: number) => (each === 700 ? Promise.reject(new Error('700')) : each)
  await expect(inTurns(asked, connect(), fail)).rejects.toThrow('700')
})

test('answers that outgrow half of the heap are refused while they are built, and free their part', async () => {
  const context = connect(time.timers, servicesWith(2 ** 23))
  const asked = Array.from({ length: 100_000 }, (_, i) => i)
  let builtCount = 0
  const answer = () => ({ id: builtCount++, settings: Array.from({ length: 20 }, () => ({ name: 'a', value: 'b' })) })
  await expect(inTurns(asked, context, answer)).rejects.toThrow('more than 4194304 bytes (half of the heap)')
  expect(builtCount).toBe(4000)
  expect(await inTurns(asked.slice(0, 3000), context, answer)).toHaveLength(3000)
})

test('of several responses that outgrow half of the heap together, the larger ones are refused', async () => {
  const services = servicesWith(2 ** 23)
  const asked = Array.from({ length: 3000 }, (_, i) => i)
  const ask = (size: number) =>
    inTurns(asked, connect(time.timers, services), () => {
      time.nowMs += 0.02
      return Array(size).fill(0)
    })
  const results = await Promise.allSettled([ask(150), ask(150), ask(1)])
  expect(results.map(({ status }) => status).join()).toMatch(/^(rejected,fulfilled|fulfilled,rejected),fulfilled$/)
})

test('a read ends with its connection, and a write goes on', async () => {
  const asked = Array.from({ length: 2000 }, (_, i) => i)
  const context = connect()
  let readCount = 0
  const [read, written] = [inTurns(asked, context, () => readCount++), writeInTurns(asked, context, (each) => each)]
  context.connection.loop.close()
  await expect(read).rejects.toThrow(ConnectionClosedError)
  expect(readCount).toBe(500)
  expect(await written).toEqual(asked)
})

test('a client counts as working while a slice waits for its turn, however long that takes', async () => {
  const { loop } = connect().connection
  expect(loop.msSinceSlice).toBe(Number.POSITIVE_INFINITY)
  const turn = loop.nextTurn()
  time.advance(60_000)
  expect(loop.msSinceSlice).toBe(0)
  await turn
  time.advance(7000)
  expect(loop.msSinceSlice).toBe(7000)
})

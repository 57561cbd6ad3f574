import { afterAll, afterEach, expect, test, vi } from 'vitest'
import { startBroker } from '../../../src/index.ts'

const broker = await startBroker({ topics: ['orders'] })
afterAll(() => broker.stop())
afterEach(() => {
  vi.restoreAllMocks()
})

async function warningsOf(call: () => unknown): Promise<unknown[]> {
  const emitWarning = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined)
  await Promise.allSettled([call()])
  return emitWarning.mock.calls.map(([message]) => message)
}

const startWithClock = async (clock: object) => await (await startBroker({ clock } as never)).stop()

test.each<[string, string, (options: never) => unknown]>([
  ['waitForRecords', 'timeoutMs', (options) => broker.waitForRecords('orders', 1, options)],
  ['records', 'isolationLevel', (options) => broker.records('orders', options)],
  ['waitForGroup', 'timeoutMs', (options) => broker.waitForGroup('billing', 'Dead', options)],
  ['waitForCatchUp', 'timeoutMs', (options) => broker.waitForCatchUp('billing', options)],
  ['produce', 'timeoutMs', (options) => broker.produce('orders', [], options)],
  ['reset', 'topics', (options) => broker.reset(options)],
  ['faults.disconnect', 'when', (options) => broker.faults.disconnect({}, options).remove()],
  ['clock', 'startAt', (options: object) => startWithClock({ ...options, startAt: 0 })],
])('%s warns of an unknown option, and names %s', async (method, known, call) => {
  const options = { timeout: 200, ...(method.startsWith('waitFor') && { timeoutMs: 1 }) }
  expect(await warningsOf(() => call(options as never))).toEqual([
    expect.stringMatching(`^${method} ignores the unknown option timeout. Its options are: .*${known}`),
  ])
})

test('waitForGroup() ignores a number passed instead of { timeoutMs }, and warns', async () => {
  const call = async () => expect(await broker.waitForGroup('billing', 'Dead', 200 as never)).toBeDefined()
  expect(await warningsOf(call)).toEqual([expect.stringMatching(/ignores the argument 200.*timeoutMs/)])
})

test('known options, and the test context that afterEach passes to broker.reset, cause no warning', async (context) => {
  const calls = () => Promise.all([broker.records('orders', { partition: 0 }), broker.reset(context as never)])
  expect(await warningsOf(calls)).toEqual([])
})

test('startBroker warns that it ignores data.threads, unless that is 1', async () => {
  const start = async (threads: string) => await (await startBroker({ config: { 'data.threads': threads } })).stop()
  expect(await warningsOf(() => start('4'))).toEqual([expect.stringMatching(/^data\.threads=4 is ignored: /)])
  vi.restoreAllMocks()
  expect(await warningsOf(() => start('1'))).toEqual([])
})

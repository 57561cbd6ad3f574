import { expect, test } from 'vitest'
import { pause, Resolver, within } from '../../../../src/foundation/platform/index.ts'
import { createSimulation } from '../../../simulation/simulator/platform/index.ts'

/** A resolver in virtual time, whose name server gives `server.answer` after `server.delayMs`. */
function setUp() {
  const simulation = createSimulation({ seed: 1 })
  const { platform } = simulation.host('node')
  const server = { delayMs: 1, answer: '10.0.0.1', askCount: 0 }
  const resolver = new Resolver(platform, async () => {
    const { delayMs, answer } = server
    server.askCount++
    await pause(platform.timers, delayMs)
    return answer.startsWith('E') ? { addresses: [], systemCode: answer } : { addresses: [answer] }
  })
  /** The address or the error code, or 'overdue' after half a second. */
  const attempt = async () => {
    const found = await simulation.run(within(platform.timers, 500, resolver.resolve('kafka-1')))
    return found === 'overdue' ? found : (found.addresses[0] ?? found.systemCode)
  }
  return { simulation, server, attempt }
}

test('a new address is used by the next connection', async () => {
  const { server, attempt } = setUp()
  expect(await attempt()).toBe('10.0.0.1')
  server.answer = '10.0.0.2'
  expect(await attempt()).toBe('10.0.0.2')
})

test('a slow look-up is shared, and outlives the attempts that wait for it', async () => {
  const { simulation, server, attempt } = setUp()
  server.delayMs = 5000
  expect([await attempt(), await attempt(), server.askCount]).toEqual(['overdue', 'overdue', 1])
  await simulation.runFor(60_000)
  expect(await attempt()).toBe('10.0.0.1')
})

test('the last good address is used until a slow look-up brings a new one', async () => {
  const { simulation, server, attempt } = setUp()
  await attempt()
  Object.assign(server, { delayMs: 5000, answer: '10.0.0.2' })
  expect(await attempt()).toBe('10.0.0.1')
  await simulation.runFor(5000)
  expect(await attempt()).toBe('10.0.0.2')
})

test('the last good address survives every failed look-up, until the name has another', async () => {
  const { server, attempt } = setUp()
  await attempt()
  server.answer = 'EAI_AGAIN'
  expect(await attempt()).toBe('10.0.0.1')
  server.answer = 'ENOTFOUND'
  expect(await attempt()).toBe('10.0.0.1')
  server.answer = '10.0.0.2'
  expect(await attempt()).toBe('10.0.0.2')
})

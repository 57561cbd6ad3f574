import { expect, test } from 'vitest'
import type { NodeView } from '../../../src/broker/node/index.ts'
import { LoopScheduler } from '../../../src/foundation/network/index.ts'
import { nextTurn } from '../../../src/foundation/platform/index.ts'
import { HttpTurns } from '../../../src/http/http-turns.ts'
import { createSimulation } from '../../simulation/simulator/platform/index.ts'

test("a scrape and its later slices are charged under the scraper's address", async () => {
  const simulation = createSimulation({ seed: 1 })
  const host = simulation.host('node')
  const scheduler = new LoopScheduler(host.platform)
  const turns = new HttpTurns({ brokerAccess: { scheduler } } as NodeView, host.platform, { name: 'metrics' })
  const scrape = async () => {
    await turns.admit('10.0.0.9')
    host.block(100)
    await nextTurn(turns.platform.timers)
    host.block(200)
  }
  await simulation.run(scrape())
  const names = { user: '(http)', clientId: 'metrics', address: '10.0.0.9' }
  expect(scheduler.usage()).toMatchObject([{ ...names, requestsPerSecond: 1, loopShare: expect.closeTo(0.3) }])
})

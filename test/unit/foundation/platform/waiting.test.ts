import { getEventListeners } from 'node:events'
import { expect, test } from 'vitest'
import { pauseUnlessAborted } from '../../../../src/foundation/platform/index.ts'
import { createSimulation } from '../../../simulation/simulator/platform/index.ts'

test('a pause leaves no listener on its signal, and ends when that is aborted', async () => {
  const simulation = createSimulation({ seed: 1 })
  const { timers } = simulation.host('node').platform
  const aborter = new AbortController()
  await simulation.run(pauseUnlessAborted(timers, 100, aborter.signal))
  expect(getEventListeners(aborter.signal, 'abort')).toEqual([])

  const long = pauseUnlessAborted(timers, 60_000, aborter.signal)
  aborter.abort()
  await simulation.run(long)
  expect(simulation.nowMs).toBeLessThan(60_000)
})

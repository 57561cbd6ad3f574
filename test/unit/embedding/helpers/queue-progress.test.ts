import { expect, test } from 'vitest'
import { Observation } from '../../../../src/embedding/helpers/observation.ts'
import { QueueProgress } from '../../../../src/embedding/helpers/queue-progress.ts'
import { createSimulation } from '../../../simulation/simulator/platform/index.ts'

test.each([
  { title: 'ends after 4 s without progress', options: {}, busyMs: 0, endMs: 4000 },
  { title: 'ends after 4 s if the progress was early', options: {}, busyMs: 1500, endMs: 4000 },
  { title: 'ends 2 s after the last progress', options: {}, busyMs: 9000, endMs: 11_000 },
  { title: 'ends after 30 s despite progress', options: {}, busyMs: 60_000, endMs: 30_000 },
  { title: "keeps the caller's timeout", options: { timeoutMs: 4000 }, busyMs: 9000, endMs: 4000 },
])('a wait for a share group $title', async ({ options, busyMs, endMs }) => {
  const simulation = createSimulation({ seed: 1, tracing: 'none' })
  const { platform } = simulation.host('test')
  const observation = new Observation({ brokers: () => [], platform })
  const progress = new QueueProgress(observation)
  const counts = { acquired: 1, accepted: 0, archived: 0 }
  for (let atMs = 1500; atMs <= busyMs; atMs += 1500) {
    platform.timers.set(atMs, () => {
      counts.archived++
      observation.onChange()
    })
  }
  const startMs = simulation.nowMs
  const check = async () => progress.note('jobs', counts)
  const waiting = progress.until(options, check, async (timeoutMs) => `${timeoutMs}`)
  const message = await simulation.run(waiting.catch((error: Error) => error.message))
  expect(Number(message)).toBeCloseTo(endMs, -2)
  expect(simulation.nowMs - startMs).toBeCloseTo(endMs, -2)
})

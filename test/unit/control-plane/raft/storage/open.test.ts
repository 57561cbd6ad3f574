import { expect, test, vi } from 'vitest'
import { MemoryStore, openDurableStorage } from '../../../../../src/control-plane/raft/index.ts'
import { createSimulation } from '../../../../simulation/simulator/platform/index.ts'
import { keepChunksOf, membership, snapshot } from './store-fixture.ts'

test("openDurableStorage() syncs the store's directory entry before the first write, and schedules only syncs", async () => {
  const simulation = createSimulation({ seed: 1 })
  const { files, timers } = simulation.host('node').platform
  const steps: string[] = []
  vi.spyOn(files, 'syncDirectory').mockImplementation(async (path) => void steps.push(path))
  const opening = openDurableStorage({
    files,
    timers,
    directory: '/raft',
    bootstrap: membership,
    openStore: async () => new MemoryStore(),
    scheduleSync: (work) => work().then(() => void steps.push('scheduled')),
  })
  await keepChunksOf(await simulation.run(opening), snapshot(9, 1))
  expect(steps).toEqual(['/', '/raft', 'scheduled', '/raft'])
})

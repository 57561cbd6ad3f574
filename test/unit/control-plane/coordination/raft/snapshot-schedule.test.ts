import { expect, test, vi } from 'vitest'
import { SnapshotSchedule } from '../../../../../src/control-plane/coordination/raft/snapshot-schedule.ts'
import { emptyImage } from '../../../../../src/control-plane/metadata/index.ts'
import { pause } from '../../../../../src/foundation/platform/index.ts'
import { createSimulation } from '../../../../simulation/simulator/platform/index.ts'
import { entry } from '../../raft/storage/store-fixture.ts'

test('an interval that ends during a slow snapshot still leads to the next one', async () => {
  const simulation = createSimulation({ seed: 1 })
  const { platform } = simulation.host('node')
  const save = vi.fn(() => pause(platform.timers, 5000))
  const limits = { maxBytes: 1 << 20, maxEntries: 1000, maxIntervalMs: 1000 }
  const schedule = new SnapshotSchedule({ limits, platform, image: () => emptyImage, save })
  schedule.onCommitted([entry(1, 1)])
  await simulation.runFor(2000)
  schedule.onCommitted([entry(2, 1)])
  await simulation.runFor(60_000)
  expect(save).toHaveBeenCalledTimes(2)
})

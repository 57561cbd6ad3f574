import { expect, test } from 'vitest'
import { HeapWatch } from '../../../../../src/broker/node/monitoring/heap-watch.ts'
import { heapUse, realMemoryLimits } from '../../../../../src/foundation/platform/real/memory-limits.ts'
import { Metrics } from '../../../../../src/foundation/telemetry/index.ts'
import { type Line, recorder } from '../../../control-plane/coordination/control-planes.ts'
import { ManualTime } from '../../coordinators/runtime/support.ts'

test('a nearly full heap is a condition and a warning, although the memory budget is unused', async () => {
  const [time, lines] = [new ManualTime(), [] as Line[]]
  let ratio = heapUse()
  expect(ratio).toBeGreaterThan(0)
  const watch = new HeapWatch({
    clock: time,
    timers: time,
    memory: realMemoryLimits(),
    logger: recorder(lines, {}),
    metrics: new Metrics(),
    heapUse: () => ratio,
  })
  await time.advance(10_000)
  expect([watch.conditions(), lines]).toEqual([[], []])
  ratio = 0.93
  await time.advance(10_000)
  expect(watch.conditions()).toMatchObject([{ kind: 'full-heap', message: 'The heap is 93 % full' }])
  expect(lines).toMatchObject([{ message: 'heap is nearly full' }])
})

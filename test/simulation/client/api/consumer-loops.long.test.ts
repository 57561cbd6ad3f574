import { expect, test } from 'vitest'
import { Backlog } from '../../../../src/client/engine/consumer/backlog.ts'
import { Dispatcher } from '../../../../src/client/engine/consumer/dispatcher.ts'
import { replacing, together } from '../../simulator/cluster/replacing.ts'
import { expectCaught, timeout } from '../../simulator/series.ts'
import { type Plan, runConsumers } from './consumer-run.ts'

const exactlyOnce = {
  kind: 'exactly once',
  concurrency: 1,
  instanceCount: 1,
  isClassic: false,
  maxRunMs: 200_000,
} as const
const loops: Record<string, Partial<Plan>> = {
  'handlers that block': {
    ...exactlyOnce,
    hardships: [],
    blockMs: 12_000,
    blocks: 'without an await',
    recordCount: 3,
    outputBytes: 10,
  },
  'a slow link': { ...exactlyOnce, hardships: ['slow link'], blockMs: 0, recordCount: 150, outputBytes: 24_000 },
}

test.for(Object.entries(loops))(
  'the checker finds the loop of exactlyOnce with %s, once its fix is taken out',
  { timeout },
  async ([, plan]) => {
    expect((await runConsumers(1, false, plan)).recordsHandled).toBeGreaterThanOrEqual(plan.recordCount!)
    const install = () =>
      together(
        replacing(Dispatcher, 'hold', () => {}),
        replacing(Backlog, 'onTimedOut', () => {}),
        replacing(Backlog, 'onCommitted', (_original, _args, backlog) => {
          backlog.maxBytes = 8 * 1024 * 1024
        }),
      )
    const property = /^(slow work ends|an application makes progress or is told)/
    await expectCaught({ property, install }, 3, (seed) => runConsumers(seed, false, plan))
  },
)

test('two members whose handlers together outlast the session keep their lowered concurrency', {
  timeout,
}, async () => {
  const blocking = { blockMs: 12_000, blocks: 'after an await', recordCount: 3, outputBytes: 10 } as const
  const group = { concurrency: 3, partitions: 3, instanceCount: 2, isClassic: true }
  const { recordsHandled } = await runConsumers(67_000_673, false, {
    ...exactlyOnce,
    ...blocking,
    ...group,
    hardships: [],
  })
  expect(recordsHandled).toBeLessThan(12)
})

import { expect, test } from 'vitest'
import type { NodeView } from '../../../../../src/broker/node/index.ts'
import { Input } from '../../../../../src/http/console/api/input.ts'
import { SummaryCache } from '../../../../../src/http/console/api/summary-cache.ts'

const usual = { key: 'a', isRepeat: true, itemCount: 10_000, nowMs: 59_000, ok: true, cluster: {} }

test.each<[string, number, Partial<typeof usual>]>([
  ['a repeat', 1, {}],
  ['a new visit', 2, { isRepeat: false }],
  ['another key', 2, { key: 'b' }],
  ['a repeat after a minute', 2, { nowMs: 60_000 }],
  ['a repeat on a small cluster', 2, { itemCount: 300, nowMs: 3000 }],
  ['a repeat on a node that is not ready', 2, { ok: false }],
  ['a repeat after a change of brokers', 2, { cluster: {} }],
])('%s gets the result of walk %i', async (_name, expected, changes) => {
  const { key, isRepeat, itemCount, nowMs, ok, cluster } = { ...usual, ...changes }
  const image = { cluster: usual.cluster }
  const clock = { monotonic: () => 0 }
  const surveys = new SummaryCache({ image, health: async () => ({ ok }) } as unknown as NodeView, clock)
  const input = Input.parse(JSON.stringify({ isRepeat }))
  let walkCount = 0
  const walk = async () => ++walkCount
  await surveys.take('a', input, walk, () => itemCount)
  image.cluster = cluster
  clock.monotonic = () => nowMs
  expect(await surveys.take(key, input, walk, () => itemCount)).toBe(expected)
})

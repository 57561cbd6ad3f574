import { expect, test } from 'vitest'
import { scaled } from '../../../support/scale.ts'
import { seedsOf, seriesLength } from '../../../support/seeds.ts'
import { timeout } from '../../simulator/series.ts'
import { runOneDisk } from './one-disk.ts'
import { runBadDisks } from './run.ts'

test('a replica has every record that it acknowledged, or knows that it may not', { timeout }, async () => {
  for (const seed of seedsOf(scaled(seriesLength(10, 30), 'ROOKERY_BAD_DISK_SEEDS')))
    await runOneDisk(seed).catch((cause: unknown) => Promise.reject(new Error(`seed ${seed}`, { cause })))
})

test.each(['restoredCopy', 'fullFollower'] as const)(
  'three brokers get over the scenario %s',
  { tags: 'long', timeout: 600_000 },
  async (scenario) => {
    for (const seed of [1, 2]) await expect(runBadDisks({ seed, scenario })).resolves.toBeDefined()
  },
)

test.each([
  ['a base offset under lost indexes', 40_136],
  ['a leader epoch that a follower would copy', 41_552],
  ['the uncommitted tail of the longest log', 42_983],
  ['the stored leader epochs of a replica in doubt', 50_692],
])('three brokers get over a flipped bit in %s', async (_, seed) => {
  await expect(runBadDisks({ seed })).resolves.toBeDefined()
})

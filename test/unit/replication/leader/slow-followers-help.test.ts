import { expect, test } from 'vitest'
import type { BrokerId } from '../../../../src/base/index.ts'
import { pause } from '../../../../src/platform/index.ts'
import { SlowFollowers } from '../../../../src/replication/leader/slow-followers.ts'
import { silentLogger } from '../../../../src/telemetry/index.ts'
import { createSimulation } from '../../../simulation/platform/index.ts'

/** Producers that could send 100 units a second. Returns their rate in each second, beside followers of the given rates. */
async function ratesBeside(
  followerRateAt: (second: number) => number | number[] | undefined,
  seconds: number,
  isLimit = true,
  leastPart = 0.4,
) {
  const simulation = createSimulation({ seed: 1, tracing: 'none' })
  const { platform } = simulation.host('leader')
  const slow = new SlowFollowers(platform, {
    logger: silentLogger,
    maxDelayMs: 1000,
    leastProducerPart: leastPart,
    onProbation() {},
  })
  let count = 0
  void (async () => {
    for (; ; count++) await Promise.all([slow.noteProduced(100_000), pause(platform.timers, 10)])
  })()
  const rates: number[] = []
  for (let second = 0; second < seconds; second++) {
    count = 0
    await simulation.runFor(1000)
    rates.push(count)
    if (slow.slowdown > 0) expect(Math.abs(100 * (1 - slow.slowdown) - count)).toBeLessThan(12)
    for (const [id, rate] of [followerRateAt(second) ?? []].flat().entries())
      slow.noteCatchUp(id as BrokerId, rate, count, isLimit)
  }
  return rates
}

test('producers are slowed until a follower with the same disk gains, and are free once it has caught up', async () => {
  const rates = await ratesBeside((second) => (second < 20 ? 100 : undefined), 25)
  expect(Math.min(...rates.slice(0, 4))).toBeGreaterThan(98)
  expect(Math.max(...rates.slice(6, 20))).toBeLessThan(76)
  expect(Math.min(...rates)).toBeGreaterThan(50)
  expect(rates.at(-1)).toBeGreaterThan(98)
})

test('producers that the disk does not limit are never slowed', async () => {
  expect(Math.min(...(await ratesBeside(() => 10, 15, false)))).toBeGreaterThan(98)
})

test.each([10, 45])(
  'a follower with %i percent of the rate costs the producers some seconds, at ever longer intervals',
  async (percent) => {
    const rates = await ratesBeside(() => percent, 190)
    expect(Math.min(...rates)).toBeGreaterThan(38)
    const starts = rates.flatMap((rate, second) => (rate < 90 && rates[second - 1]! >= 90 ? second : []))
    expect(starts).toHaveLength(2)
    expect(rates.filter((rate) => rate < 90).length).toBeLessThan(20)
  },
)

test.each([90, 100])('producers keep the %i percent of their rate that the operator has set', async (percent) => {
  const rates = await ratesBeside(() => 100, 30, true, percent / 100)
  expect(Math.min(...rates)).toBeGreaterThan(percent - 3)
  expect(rates.at(-1)).toBeLessThan(percent + 3)
})

test('a follower that is too slow does not keep another one from being helped', async () => {
  const rates = await ratesBeside((second) => (second < 20 ? 45 : [45, 100]), 40)
  expect(Math.min(...rates.slice(15, 20))).toBeGreaterThan(98)
  expect(Math.max(...rates.slice(28))).toBeLessThan(76)
  expect(Math.min(...rates.slice(28))).toBeGreaterThan(50)
})

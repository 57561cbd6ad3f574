import { expect, test } from 'vitest'
import { SlowFollowers } from '../../../../../src/broker/replication/leader/slow-followers.ts'
import type { BrokerId } from '../../../../../src/foundation/base/index.ts'
import { pause } from '../../../../../src/foundation/platform/index.ts'
import { silentLogger } from '../../../../../src/foundation/telemetry/index.ts'
import { createSimulation } from '../../../../simulation/simulator/platform/index.ts'
import { ManualTime } from '../../../../support/fakes/manual-time.ts'
import { recordingLogger } from '../../coordinators/runtime/support.ts'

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

function helping(leastProducerPart = 0.4) {
  const [time, logger] = [new ManualTime(), recordingLogger()]
  const options = { logger, maxDelayMs: 1000, leastProducerPart, onProbation() {} }
  const slow = new SlowFollowers({ clock: time, timers: time }, options)
  /** Reports one gain of follower 2 each second. Returns the slowdown after each, in percent. */
  const report = (...gains: number[]) =>
    gains.map((gain) => {
      time.advance(1000)
      // The second report falls into the next window.
      for (const count of [100, 0]) slow.noteCatchUp(2 as BrokerId, gain * count, count, true)
      return Math.round(100 * slow.slowdown)
    })
  report(1, 1)
  return { time, logger, slow, report }
}

test('help begins after three seconds without gain, fades while the follower gains, and is logged at both ends', () => {
  const { report, logger, slow } = helping()
  expect(report(1, 1, 1, 1.5, 1.5, 1.5, 1, 1)).toEqual([0, 0, 20, 12, 3, 0, 0, 0])
  expect(logger.lines).toEqual([expect.stringContaining('slowing'), expect.stringContaining('no longer')])
  expect(slow.noteProduced(1)).toBeUndefined()
})

test('a silence of 2.5 s ends the help, and the count of seconds without gain', () => {
  const { report, time, slow } = helping()
  report(1, 1)
  time.advance(1500)
  expect(report(1, 1, 1, 1)).toEqual([0, 0, 0, 20])
  time.advance(2500)
  expect(slow.slowdown).toBe(0)
})

test('help ends at once when the follower is fenced', () => {
  const { report, slow } = helping()
  expect(report(1, 1, 1)).toEqual([0, 0, 20])
  slow.forget(2 as BrokerId)
  expect(slow.slowdown).toBe(0)
})

test('a follower that only keeps pace with all help gets none for a minute', () => {
  const slowdowns = helping(0.8).report(...Array(69).fill(1))
  expect(slowdowns.flatMap((percent, second) => (percent > 0 ? second : []))).toEqual([2, 3, 4, 68])
})

/** Slows the producers to 41 percent of their rate. Then the follower's gain swings around the wanted one. */
function swinging(isDiskLimit: boolean) {
  const { report, time, slow } = helping()
  expect(report(1, 1, 1, 1, 1, 1).at(-1)).toBe(59)
  return Array.from({ length: 12 }, (_, second) => {
    time.advance(1000)
    slow.noteCatchUp(2 as BrokerId, second % 2 === 0 ? 180 : 110, 100, isDiskLimit)
    return Math.round(100 * slow.slowdown)
  })
}

test('a follower whose gain swings from second to second does not keep producers below half of their rate', () => {
  expect(swinging(false)).toEqual([55, 60, 56, 60, 56, 60, 0, 0, 0, 0, 0, 0])
})

test("such a follower keeps its help while the leader's own disk holds it back", () => {
  expect(Math.min(...swinging(true))).toBe(55)
})

test('a follower that stalls for two seconds with all help keeps the help', () => {
  const { report, time, slow } = helping()
  report(1, 1, 1, 1, 1, 1)
  for (const stored of [0, 0, 0, 250, 225, 205, 190]) {
    time.advance(1000)
    slow.noteCatchUp(2 as BrokerId, stored, 100, false)
    expect(slow.slowdown).toBeGreaterThan(0.4)
  }
})

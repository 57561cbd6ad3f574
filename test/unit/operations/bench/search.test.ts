import { describe, expect, test } from 'vitest'
import { greatestSteadyRate, isSteady, nextRate, type Trial } from '../../../../src/operations/bench/search.ts'

describe('isSteady()', () => {
  const latency = (p50: number, p99 = p50) => ({ p50, p99, p999: p99, max: p99 })
  const step = (medians: readonly (number | null)[], p99 = 500, missedCount = 0) => ({
    missedCount,
    endToEndMs: latency(5, p99),
    timeline: medians.map((p50, i) => ({ atMs: i * 500, rate: 100, endToEndMs: p50 === null ? null : latency(p50) })),
  })

  test.each([
    ['a level latency', step([5, 6, 5, 7, 5, 6])],
    ['a slow start', step([300, 100, 5, 5, 5, 5])],
    ['one late spike', step([5, 5, 5, 5, 5, 5, 5, 5, 400])],
    ['intervals without a record', step([5, null, 5, null])],
  ])('accepts %s', (_, observation) => expect(isSteady(observation)).toBe(true))

  test.each([
    ['a backlog that grows by 4 % of the time', step([5, 25, 45, 65, 85, 105])],
    ['a 99th percentile above a second', step([5, 5, 5], 1001)],
    ['a record that failed or was not sent', step([5, 5, 5], 10, 1)],
    ['a step in which nothing arrived', { ...step([null]), endToEndMs: null }],
  ])('rejects %s', (_, observation) => expect(isSteady(observation)).toBe(false))
})

describe('nextRate()', () => {
  function search(capacity: number, hiccupAt = -1): Trial[] {
    const trials: Trial[] = []
    for (let rate = nextRate(trials, 1000); rate !== undefined; rate = nextRate(trials, 1000)) {
      const holds = rate <= capacity && trials.length !== hiccupAt
      trials.push({ targetRate: rate, rate: Math.min(rate, capacity), isSteady: holds })
    }
    return trials
  }

  test.each([1, 7, 999, 1000, 4001, 55_555, 10_000_000])('comes within a tenth of a capacity of %i', (capacity) => {
    const trials = search(capacity)
    expect(greatestSteadyRate(trials)).toBeLessThanOrEqual(capacity)
    expect(greatestSteadyRate(trials) * 1.1).toBeGreaterThanOrEqual(capacity)
    expect(trials.length).toBeLessThanOrEqual(16)
  })

  test.each([0, 1, 2, 3, 4])('is not misled by a hiccup in trial %i', (hiccupAt) => {
    expect(greatestSteadyRate(search(55_555, hiccupAt)) * 1.1).toBeGreaterThanOrEqual(55_555)
  })

  test('ends although every rate is steady', () => {
    const trials = Array.from({ length: 30 }, (_, i) => ({ targetRate: 4 ** i, rate: 4 ** i, isSteady: true }))
    expect([nextRate(trials.slice(0, -1), 1), nextRate(trials, 1)]).toEqual([4 ** 29, undefined])
  })

  test('ends without a rate if none is steady', () => {
    expect(greatestSteadyRate(search(0))).toBe(0)
    expect(search(0).length).toBeLessThan(10)
  })
})

import { RE2JS } from 're2js'
import { afterEach, expect, test, vi } from 'vitest'
import {
  maxPatternCacheBytes,
  TopicPatterns,
} from '../../../../../../src/broker/coordinators/group/consumer/topic-patterns.ts'
import { HeapBudget } from '../../../../../../src/foundation/platform/index.ts'
import { ManualTime } from '../../runtime/support.ts'
import { topicsOf } from './cluster.ts'

const time = new ManualTime()
const topics = topicsOf({ 'orders-12': 1, audit: 1 })
const patterns = new TopicPatterns(() => topics, { clock: time, timers: time })
const long = `(${'a'.repeat(100)})`
afterEach(() => vi.restoreAllMocks())

test.each([
  ['empty groups', '(){1000}'.repeat(10)],
  ['a group across flags', `${long}(?i){1000}`],
  ['a group across an empty quote', `${long}\\Q\\E{900}`],
  ['an optional group', `${long}?(?i){1000}`],
])('a pattern that repeats %s too often is rejected before it is compiled', async (_name, pattern) => {
  const compile = vi.spyOn(RE2JS, 'compile')
  expect(await patterns.prepare(pattern)).toContain('larger than 4000')
  expect(compile).not.toHaveBeenCalled()
})

test('a pattern with flags, groups and repetitions matches', async () => {
  const pattern = '(?i)(?:ORDERS|bills)+?(-\\d{1,200})?'
  expect(await patterns.prepare(pattern)).toBeUndefined()
  expect(patterns.matching(pattern)).toEqual(['orders-12'])
})

test('changing patterns are counted by their programs, and stay within the cache', async () => {
  const memory = { threadBytes: 2 ** 28, processBytes: 2 ** 28, totalBytes: 2 ** 30 }
  const account = new HeapBudget({ memory, clock: time }).open('groups')
  let current = topics
  const bounded = new TopicPatterns(() => current, { clock: time, timers: time }, account)
  await bounded.prepare('orders.*')
  await bounded.prepare('0-.{999}.{999}.{999}.{900}')
  expect(account.bytes).toBeGreaterThan(1_000_000)
  for (let i = 1; i < 20; i++) await bounded.prepare(`${i}-.{999}.{999}.{999}.{900}`)
  expect(account.bytes).toBeLessThan(1.01 * maxPatternCacheBytes)
  // The first pattern has lost its program by now, and still notices a new topic.
  current = topicsOf({ 'orders-12': 1, 'orders-13': 1 })
  await bounded.prepare('orders.*')
  expect(bounded.matching('orders.*')).toEqual(['orders-12', 'orders-13'])
})

import { expect, test } from 'vitest'
import { SyncWatch } from '../../../../../src/storage/log/appends/sync-watch.ts'

function setUp() {
  const time = { nowMs: 0 }
  return { time, watch: new SyncWatch({ monotonic: () => time.nowMs }) }
}

test('SyncWatch reports a sync while it runs, and once after it has finished', () => {
  const { time, watch } = setUp()
  const sync = watch.begin()
  time.nowMs = 1500
  expect(watch.takeLongestMs()).toBe(1500)
  time.nowMs = 2100
  watch.end(sync)
  time.nowMs = 2500
  expect([watch.takeLongestMs(), watch.takeLongestMs()]).toEqual([2100, 0])
})

test('SyncWatch discounts a large sync that later ones overtake', () => {
  const { time, watch } = setUp()
  watch.begin()
  watch.end(watch.begin())
  time.nowMs = 5000
  expect(watch.takeLongestMs()).toBe(1000)
})

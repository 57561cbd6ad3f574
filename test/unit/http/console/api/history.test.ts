import { expect, test } from 'vitest'
import { History } from '../../../../../src/http/console/api/history.ts'

test("the console's rates leave out a reset counter, a change of partitions and a time in which nobody looked", () => {
  let nowMs = 0
  const history = new History({ now: () => nowMs, monotonic: () => nowMs })
  const add = (seconds: number, total: number, partitionCount = 1) => {
    nowMs = seconds * 1000
    return history.addTotal('a', total, partitionCount).map(([, rate]) => rate)
  }
  expect([add(0, 100), add(4, 140), add(5, 9999), add(8, 0), add(12, 8)]).toEqual([[], [10], [10], [10], [10, 2]])
  expect([add(16, 4000, 2), add(600, 5000, 2), add(602, 5001, 2)].at(-1)).toEqual([10, 2, 0.5])
})

test("the console's history keeps 30 minutes of at most 400 series", () => {
  let nowMs = 0
  const history = new History({ now: () => nowMs, monotonic: () => nowMs })
  for (; nowMs <= 3_600_000; nowMs += 60_000) history.add('a', 1)
  expect(history.add('a', null)).toHaveLength(30)
  for (let series = 0; series < 400; series++) history.add(`other ${series}`, 1)
  expect(history.add('a', null)).toEqual([])
})

test('the present rate is not one from an earlier visit', () => {
  let nowMs = 0
  const history = new History({ now: () => nowMs, monotonic: () => nowMs })
  const rateAt = (seconds: number, total: number) => {
    nowMs = seconds * 1000
    return history.rateOf('a', total)
  }
  expect([rateAt(0, 0), rateAt(4, 40), rateAt(5, 45), rateAt(600, 45), rateAt(603, 45)]).toEqual([
    null,
    10,
    10,
    null,
    0,
  ])
})

test("the console's rates go on after a clock that was ahead is corrected", () => {
  let [nowMs, aheadMs] = [0, 86_400_000]
  const history = new History({ now: () => nowMs + aheadMs, monotonic: () => nowMs })
  const add = (total: number) => {
    nowMs += 4000
    return history.addTotal('a', total).map(([, rate]) => rate)
  }
  expect([add(0), add(40)].at(-1)).toEqual([10])
  aheadMs = 0
  expect([add(44), add(52)].at(-1)).toEqual([1, 2])
})

test('a page that returns after 45 s gets a gap, and one that stayed open but is renewed that rarely gets none', () => {
  const seriesOf = (isRepeat: boolean) => {
    let nowMs = 0
    const history = new History({ now: () => nowMs, monotonic: () => nowMs })
    const addAt = (seconds: number, total: number, isOpen: boolean) => {
      nowMs = seconds * 1000
      return { rates: history.addTotal('a', total, 1, isOpen), levels: history.add('b', total, isOpen) }
    }
    const all = [addAt(0, 0, false), addAt(3, 0, true), addAt(48, 900, isRepeat), addAt(51, 900, true)]
    return JSON.stringify(all.at(-1))
  }
  expect(seriesOf(false)).toBe(
    '{"rates":[[3000,0],[51000,0,true]],"levels":[[0,0],[3000,0],[48000,900,true],[51000,900]]}',
  )
  expect(seriesOf(true)).toBe(
    '{"rates":[[3000,0],[48000,20],[51000,0]],"levels":[[0,0],[3000,0],[48000,900],[51000,900]]}',
  )
})

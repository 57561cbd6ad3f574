import { expect, test } from 'vitest'
import { Stalls } from '../../../../../src/http/console/api/stalls.ts'

function watch() {
  let nowMs = 0
  const stalls = new Stalls({ monotonic: () => nowMs })
  /** `offsets` has the committed offset and the end of each partition. Returns `partition@offset seconds` of each stall. */
  return async (seconds: number, offsets: number[][], { state = 'Stable', hasRecord = true } = {}) => {
    nowMs = seconds * 1000
    const ranges = offsets.map(([next, end], partition) => ({
      topic: 'a',
      partition,
      nextOffset: next!,
      endOffset: end!,
    }))
    stalls.note(
      { groupId: 'g', state, type: 'classic' },
      ranges.filter((each) => each.endOffset > each.nextOffset),
    )
    const found = await stalls.find(['g'], async () => hasRecord)
    return found.get('g')!.map(({ partition, offset, durationMs }) => `${partition}@${offset} ${durationMs / 1000}`)
  }
}

test('a partition that stands still is found while the others move and its lag grows', async () => {
  const at = watch()
  const offsetsAt = (seconds: number, stuck: number) => [
    [seconds, seconds + 5],
    [stuck, seconds + 9],
    [3, 3],
  ]
  expect(await at(0, offsetsAt(0, 7))).toEqual([])
  expect(await at(29, offsetsAt(29, 7))).toEqual([])
  expect(await at(60, offsetsAt(60, 7))).toEqual(['1@7 60'])
  expect(await at(63, offsetsAt(63, 8))).toEqual([])
})

test('the time without members does not count as a stall', async () => {
  const at = watch()
  await at(0, [[1, 5]], { state: 'Empty' })
  expect(await at(60, [[1, 5]], { state: 'Empty' })).toEqual([])
  expect(await at(63, [[1, 5]])).toEqual([])
})

test("lag that is only a transaction's marker is no stall, until a record has waited behind it", async () => {
  const at = watch()
  await at(0, [[4, 5]])
  expect(await at(60, [[4, 5]], { hasRecord: false })).toEqual([])
  expect(await at(63, [[4, 7]])).toEqual([])
  expect(await at(93, [[4, 7]])).toEqual(['0@4 30'])
})

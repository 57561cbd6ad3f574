import { expect, test } from 'vitest'
import type { ProducerId } from '../../../../../src/foundation/base/index.ts'
import type { BatchView } from '../../../../../src/foundation/protocol/index.ts'
import { AbortedWindow } from '../../../../../src/storage/log/cleaning/aborted-window.ts'
import { AbortedIndex, AbortedRanges, type AbortedTransaction } from '../../../../../src/storage/log/index.ts'
import { drawing } from '../support.ts'

test.each([0, 1500])('a pass from offset %i finds the same aborted transactions as a search of all', (startOffset) => {
  const draw = drawing(startOffset)
  const indexes = Array.from({ length: 30 }, () => new AbortedIndex())
  const all: AbortedTransaction[] = []
  const open = new Map<ProducerId, number>()
  const views = Array.from({ length: 3000 }, (_, offset) => {
    const producerId = draw(1 + draw(12)) as ProducerId
    const firstOffset = open.get(producerId)
    if (firstOffset === undefined) open.set(producerId, offset)
    else if (draw(3) === 0 && open.delete(producerId) && draw(2) === 0) {
      all.push({
        producerId,
        firstOffset,
        lastOffset: offset,
        lastStableOffset: Math.min(offset + 1, ...open.values()),
      })
      indexes[Math.floor(offset / 100)]!.append(all.at(-1)!)
    }
    return { isTransactional: true, producerId, baseOffset: offset } as unknown as BatchView
  }).slice(startOffset)
  const [window, ranges] = [new AbortedWindow(indexes), new AbortedRanges(all)]
  expect(all.length).toBeGreaterThan(100)
  expect(views.map((view) => window.find(view))).toEqual(views.map((view) => ranges.find(view)))
})

import { expect, test } from 'vitest'
import { Chase, Holes } from '../../../../src/operations/copy/holes.ts'

test('a hole below the wanted end moves it to the high watermark, and so does each hole on the way there', () => {
  const holes = new Holes()
  holes.add(60, 120)
  expect([60, 61, 100, 120, 130].map((offset) => holes.wholeEndFrom(offset))).toEqual([60, 120, 120, 120, 130])
  holes.add(119, 150)
  expect(holes.wholeEndFrom(100)).toBe(150)
})

test('a hole after a whole end does not move that end', () => {
  const holes = new Holes()
  holes.add(60, 120)
  holes.add(120, 200)
  expect(holes.wholeEndFrom(100)).toBe(120)
  holes.noteCopied(130)
  expect([holes.wholeEndFrom(100), holes.wholeEndFrom(125), holes.areOpen]).toEqual([120, 200, true])
  holes.noteCopied(200)
  expect(holes.areOpen).toBe(false)
})

test.for([
  { laps: [80, 64, 51, 40, 32, 25, 20, 16, 12, 9], givesUpIn: -1 },
  { laps: [100, 100, 100, 100, 100], givesUpIn: 3 },
  { laps: [100, 120, 90, 130, 80, 140], givesUpIn: 5 },
])('a chase with the laps $laps gives up in lap $givesUpIn', ({ laps, givesUpIn }) => {
  const chase = new Chase(100)
  let offset = 100
  const isGivenUp = (lap: number) => {
    offset += lap
    return !chase.goesOn(offset - lap, offset) || !chase.goesOn(offset - 1, offset)
  }
  expect(laps.findIndex(isGivenUp)).toBe(givesUpIn)
})

import { afterEach, beforeEach, expect, test } from 'vitest'
import { fromsText, parsePositions } from '../../../../../src/foundation/base/typed-input/index.ts'

const nowMs = Date.UTC(2027, 0, 4, 15)

function read(text: string): string {
  const froms = parsePositions(text, nowMs)
  return 'reason' in froms ? froms.reason : fromsText(froms)
}

const zoneBefore = process.env.TZ
beforeEach(() => {
  process.env.TZ = 'Europe/Berlin'
})
afterEach(() => {
  if (zoneBefore === undefined) delete process.env.TZ
  else process.env.TZ = zoneBefore
})

test.each([
  ['2027-01-04 9:00', '2027-01-04 09:00+01:00'],
  [' 2027-01-04 1:35 PM\r\n', '2027-01-04 13:35+01:00'],
  ['2027-1-4 12am', '2027-01-04 00:00+01:00'],
  ['2027-07-04', '2027-07-04 00:00+02:00'],
  ['2027-01-04T12:00:00.123456Z', '2027-01-04 13:00:00.123+01:00'],
  ['2027-01-04 12:00:30 GMT-0530', '2027-01-04 18:30:30+01:00'],
  ['1:2027-01-04 13:35, 0: 17', '1:2027-01-04 13:35+01:00,0:17'],
  ['90m', '2027-01-04 14:30+01:00'],
  ['49,990', '49990'],
  ['Earliest', 'beginning'],
  ['14:50', '14:50'],
  ['0:1700000000000', '0:1700000000000'],
])('the position %j is %s, and that text means the same in another time zone', (text, expected) => {
  expect(read(text)).toBe(expected)
  const inBerlin = parsePositions(text, nowMs)
  process.env.TZ = 'America/St_Johns'
  expect(parsePositions(expected, 0)).toEqual(inBerlin)
  expect(parsePositions(read(expected), 0)).toEqual(inBerlin)
})

test.each([
  ['2027-02-30', 'no such date'],
  ['2027-01-04 13:35 pm', 'no such date'],
  ['2027-01-04 24:10', 'no such date'],
  ['2027-01-05-09:00', 'a zone needs a time'],
  ['2027-01-05-0900', 'a zone needs a time'],
  ['2027-01-05 +09', 'a zone needs a time'],
  ['2027-03-28 02:30', 'the clocks skip this time'],
  ['2027-10-31 02:30', 'write 2027-10-31 02:30+02:00 or 2027-10-31 02:30+01:00'],
  ['09:30', 'a time needs its date, as in 2027-01-04 09:30'],
  ['14:50:10', 'a time needs its date'],
  ['1:35 PM', 'a time needs its date'],
  ['1700000000000', 'write it as 2023-11-14T22:13:20.000Z'],
  ['0:1,0:2', 'partition 0 is named twice'],
  ['0:100,200', 'expected latest'],
  ['1,5', 'expected latest'],
  ['1M', 'expected latest'],
  ['04/01/2027', 'expected latest'],
])('the position %j is refused: %s', (text, reason) => {
  expect(read(text)).toContain(reason)
})

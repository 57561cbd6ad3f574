import { expect, test } from 'vitest'
import { ambiguityOf, Repeats } from '../../../../src/foundation/cron/index.ts'

test.each([
  ['30 2,14 * * *', 'Europe/Berlin', '2027-03-27T20:00Z', '03-28T01:00 03-28T12:30 03-29T00:30'],
  ['30 2,14 * * *', 'Europe/Berlin', '2027-10-30T20:00Z', '10-31T00:30 10-31T13:30 11-01T01:30'],
  ['0/15 * * * *', undefined, '2027-01-04T10:01Z', '01-04T10:15 01-04T10:30 01-04T10:45'],
  ['0 12 * * ? *', undefined, '2027-01-04T10:01Z', '01-04T12:00 01-05T12:00 01-06T12:00'],
  ['0 12 ? * 2 *', undefined, '2027-01-04T13:00Z', '01-11T12:00 01-18T12:00 01-25T12:00'],
  ['0 0 9 1-7 * +MON', undefined, '2027-01-04T13:00Z', '02-01T09:00 03-01T09:00 04-05T09:00'],
  ['0 9 1 * MON', undefined, '2027-02-23T13:00Z', '03-01T09:00 03-08T09:00 03-15T09:00'],
  ['0 0 12 * * ?', undefined, '2027-01-04T10:01Z', '01-04T12:00 01-05T12:00 01-06T12:00'],
  ['0 0 12 ? * MON', undefined, '2027-01-04T13:00Z', '01-11T12:00 01-18T12:00 01-25T12:00'],
])('%s in the zone %s after %s is due at %s', (expression, zone, after, expected) => {
  const repeats = new Repeats()
  let ms = Date.parse(after)
  const times = [1, 2, 3].map(() => {
    const next = repeats.next(expression, zone, ms)
    if (!next.ok) throw new Error(next.error)
    ms = next.ms
    return new Date(ms).toISOString().slice(5, 16)
  })
  expect(times.join(' ')).toBe(expected)
})

test.each([
  ['0 0 9 1-7 * MON', 'Write +MON for both'],
  ['0 0 9 ? * 2', 'Write the days by name'],
  ['0 0 9 ? * MON,3-5', 'Write the days by name'],
  ['0 0 9 ? * 6#3', 'Write the days by name'],
  ['0 0 9 ? * */2', 'Write the days by name'],
  ['0 0 9 * * 6L 2030', 'Write the days by name'],
])('%s means different days in different dialects', (expression, advice) => {
  expect(ambiguityOf(expression)).toContain(advice)
})

test.each(['0 9 1-7 * MON', '0 0 9 1-7 * +MON', '0 0 9 * * 1-5', '0 0 9 ? * FRI#3', '0 0 9 1 * ?', '0 12 ? * 2 *'])(
  '%s has one meaning',
  (expression) => expect(ambiguityOf(expression)).toBeUndefined(),
)

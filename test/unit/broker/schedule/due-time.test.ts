import { expect, test } from 'vitest'
import { dueTimeOf } from '../../../../src/broker/schedule/due-time.ts'
import { Repeats } from '../../../../src/foundation/cron/index.ts'

const repeats = new Repeats()
const appendedMs = Date.parse('2027-01-01T12:00:00Z')

function dueOf(...texts: string[]) {
  const headers = texts.map((text) => ({ key: text.split('=')[0]!, value: Buffer.from(text.split('=')[1]!) }))
  const due = dueTimeOf({ offset: 0, timestamp: appendedMs, key: null, value: null, headers }, repeats)
  return due.ok ? new Date(due.ms).toISOString() : due.error
}

test.each([
  [['deliver-at=2027-02-01T09:00+01:00'], '2027-02-01T08:00:00.000Z'],
  [['deliver-after=90s', 'trace=1', 'trace=2'], '2027-01-01T12:01:30.000Z'],
  [['repeat=0 9 * * *'], '2027-01-02T09:00:00.000Z'],
  [['repeat=0 9 * * *', 'repeat-zone=America/New_York'], '2027-01-01T14:00:00.000Z'],
  [['repeat=@daily', 'deliver-after=0'], '2027-01-01T12:00:00.000Z'],
])('a record with %j is due at %s', (headers, time) => {
  expect(dueOf(...headers)).toBe(time)
})

test.each([
  [['trace=1'], 'needs a header deliver-at, deliver-after or repeat'],
  [['deliver-at=2027-02-01T09:00'], 'deliver-at=2027-02-01T09:00: a time without a zone is ambiguous'],
  [['deliver-after=soon'], 'deliver-after=soon: expected milliseconds'],
  [['deliver-at=0', 'deliver-after=1'], 'not both'],
  [['deliver-after=1', 'deliver-after=2'], 'deliver-after is given twice'],
  [['repeat=61 * * * *', 'deliver-after=1'], 'repeat=61 * * * *: expected a cron expression'],
  [['repeat=2030-01-01T00:00:00'], 'repeat=2030-01-01T00:00:00: expected a cron expression'],
  [['repeat='], 'repeat=: expected a cron expression'],
  [['repeat=0 0 30 2 *'], 'repeat=0 0 30 2 *: this time never comes'],
  [['repeat=@daily', 'repeat-zone=Europe/Berln'], 'repeat-zone=Europe/Berln: expected an IANA time zone'],
  [['deliver-after=1', 'repeat-zone=UTC'], 'expected the header repeat with it'],
])('a record with %j is refused', (headers, error) => {
  expect(dueOf(...headers)).toContain(error)
})

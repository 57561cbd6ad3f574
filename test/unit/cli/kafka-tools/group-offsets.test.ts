import { expect, test } from 'vitest'
import { parseDateTime } from '../../../../src/cli/kafka-tools/group-offsets.ts'

test.each([
  '2026-01-31T12:00:00.000',
  '2026-01-31T12:00:00Z',
  '2026-01-31T13:00:00.000+01',
  '2026-01-31T06:30:00.000-05:30',
])('--to-datetime reads %s', (text) => expect(parseDateTime(text)).toBe(Date.UTC(2026, 0, 31, 12)))

test.each(['2026-02-30T12:00:00.000', '2026-01-31', '1969-01-01T00:00:00.000', 'yesterday'])(
  '--to-datetime refuses %s',
  (text) => {
    expect(() => parseDateTime(text)).toThrow('Expected a time that the calendar has')
  },
)

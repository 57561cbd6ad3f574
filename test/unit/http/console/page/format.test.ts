import { expect, test } from 'vitest'
import { sentences } from '../../../../../src/http/console/page/format.ts'

test('joined messages get a full stop only where they have no end of their own', () => {
  expect(sentences('Is it running?', 'Node 2 is down', 'Start it.', '')).toBe(
    'Is it running? Node 2 is down. Start it.',
  )
})

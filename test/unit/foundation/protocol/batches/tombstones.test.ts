import { expect, test } from 'vitest'
import { batchHeaderBytes, buildBatch, hasOnlyTombstones } from '../../../../../src/foundation/protocol/index.ts'

const tombstones = Array.from({ length: 200 }, (_, index) => ({
  timestamp: index * 1e9,
  key: Buffer.from('k'.repeat(index)),
  value: null,
  headers: index % 2 === 0 ? [] : [{ key: 'h', value: Buffer.from('v') }],
}))

test.each([
  ['another tombstone', true, Buffer.from('k'), null],
  ['a key that fails the test', false, Buffer.from('x'), null],
  ['an empty value', false, Buffer.from('k'), Buffer.alloc(0)],
  ['a record without a key', false, null, null],
])('hasOnlyTombstones of tombstones and %s is %s', (_, expected, key, value) => {
  const recordBytes = buildBatch({ records: [...tombstones, { timestamp: 0, key, value }] }).subarray(batchHeaderBytes)
  const isWanted = (bytes: Buffer, start: number, length: number) =>
    /^k*$/.test(bytes.toString('latin1', start, start + length))
  expect(hasOnlyTombstones(recordBytes, isWanted)).toBe(expected)
})

import { expect, test } from 'vitest'
import { acquiredRecordsOf } from '../../../../../src/client/engine/share/acquired-records.ts'
import { buildBatch } from '../../../../../src/foundation/protocol/index.ts'

function batch(baseOffset: number, count: number): Buffer {
  const records = Array.from({ length: count }, () => ({ timestamp: 1, key: null, value: Buffer.from('v') }))
  const bytes = buildBatch({ records })
  bytes.writeBigInt64BE(BigInt(baseOffset))
  return bytes
}

function pick(batches: Buffer[], ...ranges: [number, number, number][]) {
  const acquired = ranges.map(([firstOffset, lastOffset, deliveryCount]) => ({
    firstOffset,
    lastOffset,
    deliveryCount,
  }))
  const { records, gaps, damage } = acquiredRecordsOf(Buffer.concat(batches), { topic: 't', partition: 0 }, acquired)
  return {
    records: records.map(({ record, deliveryCount }) => `${record.offset}x${deliveryCount}`).join(' '),
    gaps: gaps.map(({ firstOffset, lastOffset }) => `${firstOffset}-${lastOffset}`).join(' '),
    damage: damage?.message,
  }
}

test('the records of a batch that other members hold are skipped', () => {
  expect(pick([batch(0, 10), batch(10, 2)], [6, 6, 1], [2, 3, 4])).toEqual({ records: '2x4 3x4 6x1', gaps: '' })
})

test('acquired offsets without a record are gaps, however many they are', () => {
  expect(pick([batch(2, 1), batch(2 ** 40, 1)], [0, 2 ** 40 + 2, 1])).toEqual({
    records: `2x1 ${2 ** 40}x1`,
    gaps: `0-1 3-${2 ** 40 - 1} ${2 ** 40 + 1}-${2 ** 40 + 2}`,
  })
})

test('a damaged batch is reported, and the records before it are kept', () => {
  const damaged = batch(1, 2)
  damaged[damaged.length - 2]! ^= 1
  expect(pick([batch(0, 1), damaged], [0, 2, 1])).toEqual({
    records: '0x1',
    gaps: '1-2',
    damage: expect.stringContaining('cannot be read'),
  })
})

test('a batch that is cut short is damage only if it was acquired', () => {
  const batches = [batch(0, 1), batch(1, 1).subarray(0, 30)]
  expect(pick(batches, [0, 0, 1])).toEqual({ records: '0x1', gaps: '' })
  expect(pick(batches, [0, 1, 1])).toMatchObject({ gaps: '1-1', damage: expect.stringContaining('truncated') })
})

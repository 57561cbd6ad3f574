import { describe, expect, test } from 'vitest'
import { ownCopy } from '../../../../src/foundation/base/index.ts'

describe('ownCopy', () => {
  test('holds the parts, one after the other, and no other memory', () => {
    const parts = [Buffer.from([1, 2]), new Uint8Array(0), Buffer.from([3])]
    const copy = ownCopy(...parts)
    parts[0]![0] = 9
    expect([...copy]).toEqual([1, 2, 3])
    expect(copy.buffer.byteLength).toBe(3)
  })
})

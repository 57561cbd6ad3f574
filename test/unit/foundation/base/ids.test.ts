import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import {
  addressText,
  isUuid,
  partitionName,
  uuidFromBytes,
  uuidToBytes,
  zeroUuid,
} from '../../../../src/foundation/base/index.ts'

describe('ids', () => {
  test('a UUID goes from bytes to text and back', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ minLength: 16, maxLength: 16 }), (bytes) => {
        const text = uuidFromBytes(bytes)
        expect(text).toHaveLength(22)
        expect(uuidToBytes(text)).toEqual(Buffer.from(bytes))
      }),
    )
    expect(uuidFromBytes(new Uint8Array(16))).toBe(zeroUuid)
  })

  test('only the one text of a UUID is taken for it', async () => {
    expect(uuidToBytes('AAAAAAAAAAAAAAAAAAAAAB')).toBeUndefined()
    expect(uuidToBytes('++++++++++++++++++++++')).toBeUndefined()
    expect(uuidToBytes('AAAAAAAAAAAAAAAAAAAAA=')).toBeUndefined()
    await fc.assert(
      fc.property(fc.string({ maxLength: 30 }), (text) => {
        const bytes = uuidToBytes(text)
        if (bytes !== undefined) expect(uuidFromBytes(bytes)).toBe(text)
      }),
    )
  })

  test('isUuid() knows that one text from all others', () => {
    expect([zeroUuid, 'AAAAAAAAAAAAAAAAAAAAAQ'].map(isUuid)).toEqual([true, true])
    expect(['AAAAAAAAAAAAAAAAAAAAAB', '', 'AAAAAAAAAAAAAAAAAAAAA='].map(isUuid)).toEqual([false, false, false])
  })

  test('an address has brackets around an IPv6 host only', () => {
    expect(addressText({ host: 'localhost', port: 9092 })).toBe('localhost:9092')
    expect(addressText({ host: '::1', port: 9092 })).toBe('[::1]:9092')
  })

  test('a partition is named as its folder is', () => {
    expect(partitionName('orders', 0)).toBe('orders-0')
  })
})

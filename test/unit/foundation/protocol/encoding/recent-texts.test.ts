import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { textAt } from '../../../../../src/foundation/protocol/encoding/recent-texts.ts'

test('a text is decoded as by Buffer, whichever similar or invalid texts came before it', async () => {
  const text = fc.array(fc.constantFrom(0x61, 0x62, 0xc3, 0xa9, 0xe9, 0xfd), { minLength: 1, maxLength: 4 })
  await fc.assert(
    fc.property(text, (bytes) => {
      expect(textAt(Buffer.from([0, ...bytes, 0]), 1, bytes.length)).toBe(Buffer.from(bytes).toString())
    }),
    { numRuns: 1000 },
  )
})

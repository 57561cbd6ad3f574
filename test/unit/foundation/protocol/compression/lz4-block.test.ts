import * as fc from 'fast-check'
import lz4 from 'lz4-napi'
import { expect, test } from 'vitest'
import { Lz4BlockDecoder } from '../../../../../src/foundation/protocol/compression/lz4-block.ts'

const maxBytes = 64 * 1024
const decoder = new Lz4BlockDecoder()
const repetition = fc.tuple(fc.oneof(fc.uint8Array({ minLength: 1 }), fc.uint8Array({ minLength: 300 })), fc.nat(900))
const content = fc
  .array(repetition, { minLength: 1 })
  .map((parts) => Buffer.concat(parts.map(([pattern, size]) => Buffer.alloc(size + 1, pattern))))

function unlessRefused(decode: () => Buffer | undefined): Buffer | undefined {
  try {
    return decode()
  } catch {
    return undefined
  }
}

test('Lz4BlockDecoder decodes the blocks of the library, also one that refers to the block before', async () => {
  await fc.assert(
    fc.property(content, content, (earlier, fresh) => {
      const bytes = Buffer.concat([fresh, earlier])
      decoder.link(decoder.decode(lz4.compressSync(earlier).subarray(4), 0, maxBytes)!)
      const block = lz4.compressSync(bytes, earlier).subarray(4)
      expect(decoder.decode(block, earlier.length, bytes.length)).toEqual(bytes)
      expect(decoder.decode(block, earlier.length, bytes.length - 1)).toBeUndefined()
    }),
  )
})

test('Lz4BlockDecoder refuses a damaged block, or makes the same bytes of it as the library', async () => {
  await fc.assert(
    fc.property(content, fc.nat(), fc.nat(255), (bytes, position, byte) => {
      const sized = lz4.compressSync(bytes)
      sized.writeUInt32LE(maxBytes)
      const block = sized.subarray(4)
      block[position % block.length] = byte
      const decoded = unlessRefused(() => decoder.decode(block, 0, maxBytes))
      if (decoded !== undefined) expect(decoded).toEqual(lz4.uncompressSync(sized))
    }),
  )
})

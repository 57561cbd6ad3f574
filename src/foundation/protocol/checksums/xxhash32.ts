const prime1 = 0x9e3779b1 | 0
const prime2 = 0x85ebca77 | 0
const prime3 = 0xc2b2ae3d | 0
const prime4 = 0x27d4eb2f
const prime5 = 0x165667b1
const stripeBytes = 16

/** XXH32 with seed 0, the checksum of LZ4 frames. The LZ4 library checks it only for a frame that it decompresses whole. */
export class XxHash32 {
  #lanes: [number, number, number, number] = [(prime1 + prime2) | 0, prime2, 0, -prime1]
  /** The bytes after the last whole stripe. */
  #rest: Buffer | undefined
  #sizeBytes = 0

  update(chunk: Buffer): this {
    const bytes = this.#rest?.length ? Buffer.concat([this.#rest, chunk]) : chunk
    this.#sizeBytes += chunk.length
    this.#rest = Buffer.from(bytes.subarray(bytes.length - (bytes.length % stripeBytes)))
    if (bytes.length < stripeBytes) return this
    const words = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
    let [a, b, c, d] = this.#lanes
    let at = 0
    for (const last = bytes.length - stripeBytes; at <= last; at += stripeBytes) {
      a = round(a, words.getInt32(at, true))
      b = round(b, words.getInt32(at + 4, true))
      c = round(c, words.getInt32(at + 8, true))
      d = round(d, words.getInt32(at + 12, true))
    }
    this.#lanes = [a, b, c, d]
    return this
  }

  digest(): number {
    const [a, b, c, d] = this.#lanes
    const rest = this.#rest ?? Buffer.alloc(0)
    let hash = this.#sizeBytes < stripeBytes ? prime5 : rotate(a, 1) + rotate(b, 7) + rotate(c, 12) + rotate(d, 18)
    hash = (hash + this.#sizeBytes) | 0
    let at = 0
    for (; at + 4 <= rest.length; at += 4)
      hash = Math.imul(rotate(hash + Math.imul(rest.readInt32LE(at), prime3), 17), prime4)
    for (; at < rest.length; at++) hash = Math.imul(rotate(hash + Math.imul(rest[at]!, prime5), 11), prime1)
    hash = Math.imul(hash ^ (hash >>> 15), prime2)
    hash = Math.imul(hash ^ (hash >>> 13), prime3)
    return (hash ^ (hash >>> 16)) >>> 0
  }
}

function round(lane: number, word: number): number {
  return Math.imul(rotate((lane + Math.imul(word, prime2)) | 0, 13), prime1)
}

function rotate(value: number, bits: number): number {
  return (value << bits) | (value >>> (32 - bits))
}

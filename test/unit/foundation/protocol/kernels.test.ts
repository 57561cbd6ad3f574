/** The kernels and their references must agree on sound and damaged input, in result and in error. A long run has a million inputs. */
import lz4 from 'lz4-napi'
import { expect, test } from 'vitest'
import { messageOf } from '../../../../src/foundation/base/index.ts'
import { walkChunks } from '../../../../src/foundation/protocol/batches/records.ts'
import { Lz4BlockDecoder } from '../../../../src/foundation/protocol/compression/lz4-block.ts'
import {
  BatchView,
  batchChecker,
  buildBatch,
  checkBatch,
  crc32c,
  findSoundRun,
  walkRecords,
} from '../../../../src/foundation/protocol/index.ts'
import { kernels, withoutKernels } from '../../../../src/foundation/protocol/kernels/kernels.ts'
import { selectBatches } from '../../../../src/storage/log/segments/select-batches.ts'
import { Prng } from '../../../simulation/simulator/platform/prng.ts'
import { firstSeed, seriesLength } from '../../../support/seeds.ts'

const inputsPerKind = seriesLength(1500, 200_000)
const noise = Buffer.alloc(200_000)
new Prng(firstSeed, 'noise').fill(noise)

function bytesOf(random: Prng, length: number): Buffer {
  const start = random.int(noise.length - length)
  return noise.subarray(start, start + length)
}

/** Mostly small, and now and then up to `rarely`. */
const sizeOf = (random: Prng, usually: number, rarely: number) => random.int(random.chance(0.02) ? rarely : usually)

/** A copy with up to three changes, or none. */
function damaged(random: Prng, sound: Buffer): Buffer {
  let bytes = Buffer.from(sound)
  for (let left = random.pick([0, 1, 1, 1, 2, 3]); left > 0 && bytes.length > 0; left--) {
    const at = random.int(bytes.length)
    const kind = random.int(8)
    if (kind < 4) bytes[at]! ^= 1 << random.int(8)
    else if (kind < 6) bytes.fill(random.pick([0, 0x80, 0xff, 1]), at, Math.min(bytes.length, at + 1 + random.int(12)))
    else if (kind === 6) bytes = bytes.subarray(0, at)
    else bytes = Buffer.concat([bytes.subarray(0, at), bytesOf(random, 1 + random.int(4)), bytes.subarray(at)])
  }
  return bytes
}

function outcomeOf(run: () => unknown): string {
  try {
    return JSON.stringify(run()) ?? 'undefined'
  } catch (error) {
    return `${(error as Error).constructor.name}: ${messageOf(error)}`
  }
}

/** `caseOf` draws an input, and returns the call on it. Each of `expected` must occur, so that no branch goes untried. */
function compare(kind: string, caseOf: (random: Prng) => () => unknown, expected: readonly RegExp[]): void {
  const random = new Prng(firstSeed, kind)
  const unseen = new Set(expected)
  for (let i = 0; i < inputsPerKind; i++) {
    const run = caseOf(random)
    const [fast, plain] = [outcomeOf(run), withoutKernels(() => outcomeOf(run))]
    if (fast !== plain) expect(fast, `input ${i} of seed ${firstSeed}`).toBe(plain)
    for (const pattern of unseen) if (pattern.test(plain)) unseen.delete(pattern)
  }
  expect([...unseen]).toEqual([])
}

const slow = { timeout: 1_200_000 }

test('the kernels run on this machine, and pass over a run of sound batches', () => {
  const batches = [0, 1, 5].map((baseOffset) => buildBatch({ baseOffset, records: [{ timestamp: 1 }] }))
  const bytes = Buffer.concat(batches)
  expect(kernels()).toBeDefined()
  expect(findSoundRun(bytes, 0, bytes.length)).toEqual({
    end: bytes.length,
    lastAt: 2 * batches[0]!.length,
    offsetBeforeLast: 2,
  })
})

test('CRC-32C agrees with its reference', slow, () => {
  const caseOf = (random: Prng) => {
    const [bytes, previous] = [bytesOf(random, sizeOf(random, 1200, 100_000)), random.pick([0, random.next()])]
    return () => crc32c(bytes, previous)
  }
  compare('crc', caseOf, [/^\d+$/])
})

test('LZ4 agrees with its reference, whatever an earlier block has left in memory', slow, () => {
  const contentOf = (random: Prng) =>
    Buffer.concat(
      Array.from({ length: 1 + random.int(12) }, () => {
        const pattern = bytesOf(random, 1 + random.int(random.pick([3, 20, 400])))
        return Buffer.alloc(sizeOf(random, 120, 9000), pattern)
      }),
    )
  const caseOf = (random: Prng) => {
    const earlier = random.chance(0.3) ? contentOf(random) : Buffer.alloc(0)
    const content = Buffer.concat([contentOf(random), earlier.subarray(0, 99)])
    const block = damaged(random, lz4.compressSync(content, earlier).subarray(4))
    const maxBytes = random.pick([65_536, 65_536, content.length, random.int(content.length + 1)])
    return () => {
      const decoder = new Lz4BlockDecoder()
      const flaws: string[] = []
      decoder.link(earlier)
      const output = decoder.decode(block, earlier.length, maxBytes, ({ text }) => flaws.push(text))
      return { flaws, output: output?.toString('base64') ?? 'too large' }
    }
  }
  compare('lz4', caseOf, [/invalid sequence/, /too large/, /too close/, /"flaws":\[\],"output":"\S{99}/])
})

/** Records in every legal encoding: varints may be longer than they have to be, and a null may be any negative length. */
function recordsOf(random: Prng): { readonly count: number; readonly bytes: Buffer } {
  const oddShare = random.pick([0, 0, 0.02, 0.3])
  const varint = (value: bigint | number, maxBytes = 5): number[] => {
    let rest = BigInt.asUintN(64, (BigInt(value) << 1n) ^ (BigInt(value) >> 63n))
    const bytes: number[] = []
    const minBytes = random.chance(oddShare) ? 1 + random.int(maxBytes) : 1
    for (; rest > 127n || bytes.length + 1 < minBytes; rest >>= 7n) bytes.push(Number(rest & 127n) | 128)
    return [...bytes, Number(rest)]
  }
  const field = (nullShare: number, size: number): Uint8Array[] =>
    random.chance(nullShare)
      ? [Buffer.from(varint(random.chance(oddShare) ? random.pick([-2, -99_999, -(2 ** 31)]) : -1))]
      : [Buffer.from(varint(size)), bytesOf(random, size)]
  const count = sizeOf(random, 14, 400)
  const [keylessShare, maxHeaders] = [random.pick([0, 0.2]), random.pick([1, 4])]
  const records = Array.from({ length: count }, (_, index) => {
    const timestamp = random.chance(oddShare)
      ? BigInt.asIntN(64, BigInt(random.next()) << BigInt(random.int(40)))
      : random.between(-50, 9000)
    const headers = Array.from({ length: random.int(maxHeaders) }, () => [
      ...field(0, random.int(9)),
      ...field(0.2, random.int(70)),
    ])
    const offset = random.chance(oddShare / 10) ? random.between(-3, 9) : index
    const body = Buffer.concat([
      Buffer.from([0, ...varint(timestamp, 10), ...varint(offset)]),
      ...field(keylessShare, random.int(5)),
      ...field(0.1, random.chance(0.002) ? random.int(40_000) : random.int(random.pick([4, 4, 200]))),
      Buffer.from(varint(headers.length)),
      ...headers.flat(),
    ])
    return Buffer.concat([Buffer.from(varint(body.length)), body])
  })
  return { count, bytes: damaged(random, Buffer.concat(records)) }
}

const header = buildBatch({ records: [{ timestamp: 1_700_000_000_000 }] })

function viewOf(count: number): BatchView {
  const bytes = Buffer.from(header)
  bytes.writeInt32BE(count - 1, 23)
  bytes.writeInt32BE(count, 57)
  return new BatchView(bytes)
}

const recordFaults = [
  /"firstKeyless":-1/,
  /"firstKeyless":[1-9]/,
  /not as long/,
  /Header has no key/,
  /more than 32 bits/,
  /Bytes are left/,
]

test('the walk over records agrees with its reference', slow, () => {
  const caseOf = (random: Prng) => {
    const { count, bytes } = recordsOf(random)
    return () => walkRecords(viewOf(count), bytes)
  }
  compare('records', caseOf, [...recordFaults, /has offset delta/])
})

test("the walk over chunks agrees with its reference, also in LZ4's memory", slow, () => {
  const caseOf = (random: Prng) => {
    const { count, bytes } = recordsOf(random)
    const [chunkBytes, isLz4] = [random.pick([40, 300, 65_536]), random.chance(0.5)]
    const maxRecordBytes = random.pick([Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY, 200])
    const refusedAsk = random.pick([0, 0, 0, 3])
    function* chunks() {
      for (let at = 0; at < bytes.length; at += chunkBytes) {
        const chunk = bytes.subarray(at, at + chunkBytes)
        yield isLz4 ? new Lz4BlockDecoder().decode(lz4.compressSync(chunk).subarray(4), 0, chunkBytes)! : chunk
      }
    }
    return () => {
      const asks: unknown[] = []
      return [walkChunks(viewOf(count), chunks(), maxRecordBytes, (soFar) => asks.push(soFar) === refusedAsk), asks]
    }
  }
  compare('chunks', caseOf, [...recordFaults, /"hasWrongOffsets":true/, /exceeds the configured/])
})

test(
  'the check of many batches agrees with the check of each, for a client and for a read from a segment',
  slow,
  () => {
    const random = new Prng(firstSeed, 'stock')
    const stock = Array.from({ length: 300 }, () => {
      const value = bytesOf(random, sizeOf(random, 300, 40_000))
      return buildBatch({ records: Array.from({ length: 1 + random.int(2) }, () => ({ timestamp: 1, value })) })
    })
    const caseOf = (random: Prng) => {
      const sound = Buffer.concat(Array.from({ length: 1 + sizeOf(random, 10, 250) }, () => random.pick(stock)))
      const baseOffset = random.pick([0, 2 ** 32 - 5])
      let endOffset = baseOffset
      for (
        const view = new BatchView(sound);
        view.position < sound.length;
        view.moveTo(sound, view.position + view.sizeBytes)
      ) {
        view.stampBaseOffset(endOffset + random.pick([0, 0, 0, 0, 0, 0, 0, 3]))
        endOffset = view.lastOffset + 1
      }
      const bytes = damaged(random, sound)
      const count = random.pick([bytes.length, bytes.length, random.int(bytes.length + 1)])
      const segment = { baseOffset, endOffset, sizeBytes: sound.length, log: { path: 'segment' } }
      const wanted = {
        fetchOffset: baseOffset + random.int(3),
        endOffset: random.pick([endOffset, random.between(baseOffset, endOffset)]),
        maxBytes: random.pick([2 ** 20, random.int(bytes.length + 1)]),
        minOneBatch: random.chance(0.5),
      }
      const lent = bytes.subarray(0, random.pick([count, bytes.length]))
      const buffer = {
        bytes: lent,
        release() {},
        keep: (start: number, end: number) => ({ bytes: lent.subarray(start, end), release() {} }),
      }
      const checks = () => {
        const check = batchChecker(bytes)
        const found: string[] = []
        for (
          let at = 0;
          at < bytes.length && found.push(check(at)) && found.at(-1) === 'ok';
          at += new BatchView(bytes, at).sizeBytes
        ) {
          if (checkBatch(bytes, at, bytes.length) !== 'ok') throw new Error('A damaged batch has passed')
        }
        return found
      }
      const select = () => {
        const selection = selectBatches(segment, { buffer, count, position: 0 }, wanted)
        return selection.kind === 'found'
          ? { ...selection, read: [selection.read.position, selection.read.bytes.length] }
          : selection
      }
      return () => [outcomeOf(checks), outcomeOf(select)]
    }
    compare('batches', caseOf, [/ok\W+ok\W+crc/, /truncated/, /magic/, /offset goes back/, /followsGap.":true/, /more/])
  },
)

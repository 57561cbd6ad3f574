import { describe, expect, test } from 'vitest'
import { createRealPlatform } from '../../../../../src/foundation/platform/index.ts'
import { walkTask } from '../../../../../src/foundation/protocol/compression/compressed-walk.ts'
import {
  BatchView,
  batchHeaderBytes,
  buildBatch,
  type Codec,
  type CompressionCodec,
  codecId,
  compress,
  openRecordBytes,
} from '../../../../../src/foundation/protocol/index.ts'
import { validateBatch } from '../../../../../src/storage/log/appends/batch-validator.ts'
import { createSimulation } from '../../../../simulation/simulator/platform/index.ts'
import { compressedForms, withPackedRecords } from '../../../../support/storage/compressed-forms.ts'
import { batchWithWrongHeader } from '../../../../support/storage/wrong-headers.ts'
import { epoch, type Keys, topicConfig } from '../support.ts'

const simulation = createSimulation({ seed: 1 })
const { platform } = simulation.host('a')
const nowMs = platform.clock.now()
const times = [nowMs - 30, nowMs - 10, nowMs - 20]

function start(batch: Buffer, keys: Keys = {}, trustsPlausibleHeaders = false) {
  const options = { leaderEpoch: epoch, origin: 'client' } as const
  return validateBatch(batch, options, topicConfig(keys), nowMs, { platform, trustsPlausibleHeaders })
}

/** The stored `maxTimestamp`, or the reason of the refusal. */
async function outcomeOf(...args: Parameters<typeof start>): Promise<number | string> {
  const result = await simulation.run(Promise.resolve(start(...args)))
  if (!(result instanceof BatchView)) return result.reason
  expect(result.computeCrc()).toBe(result.crc)
  return result.maxTimestamp
}

function recordBytesOf(count: number, valueBytes: number): Buffer {
  const records = Array.from({ length: count }, () => ({ timestamp: nowMs, value: Buffer.alloc(valueBytes) }))
  return buildBatch({ records }).subarray(batchHeaderBytes)
}

/** A batch whose header claims three records. */
function batchAround(codec: Codec, packed: Buffer): Buffer {
  return withPackedRecords(buildBatch({ records: times.map(() => ({ timestamp: nowMs })) }), codec, packed)
}

describe.each(['gzip', 'snappy', 'lz4', 'zstd'] as const)('a %s batch', (codec) => {
  describe.each([10, 400_000])('with values of %i bytes', (valueBytes) => {
    const value = Buffer.alloc(valueBytes)

    test.each(['unset', 'last'] as const)('gets the largest timestamp in place of the %s one', async (fault) => {
      expect(await outcomeOf(batchWithWrongHeader(fault, times, codec, value))).toBe(nowMs - 10)
    })

    test('is refused if its count is wrong, or a consumer could not decompress it', async () => {
      const packed = (count: number) => compress(codec, recordBytesOf(count, valueBytes))
      expect(await outcomeOf(batchAround(codec, packed(2)))).toBe('invalid-record')
      expect(await outcomeOf(batchAround(codec, packed(4)))).toBe('invalid-record')
      expect(await outcomeOf(batchAround(codec, packed(3).subarray(0, -3)))).toBe('corrupt-message')
      expect(await outcomeOf(batchAround(codec, Buffer.from('not compressed')))).toBe('corrupt-message')
      expect(await outcomeOf(batchAround(codec, packed(3)))).toBe(nowMs)
    })

    test('is refused for a timestamp that its header hides', async () => {
      const batch = batchWithWrongHeader('last', [nowMs, nowMs + 86_400_000, nowMs], codec, value)
      expect(await outcomeOf(batch)).toBe('invalid-timestamp')
    })

    test.each([false, true])('obeys max.decompressed.message.bytes, if trusting headers is %s', async (trusts) => {
      const batch = batchAround(codec, compress(codec, recordBytesOf(3, valueBytes)))
      const recordBytes = valueBytes + (valueBytes < 64 ? 6 : 8)
      expect(await outcomeOf(batch, { 'max.decompressed.message.bytes': recordBytes }, trusts)).toBe(nowMs)
      expect(await outcomeOf(batch, { 'max.decompressed.message.bytes': recordBytes - 1 }, trusts)).toBe(
        'invalid-record',
      )
    })
  })

  test('needs no worker if it is small', async () => {
    await simulation.runFor(1)
    expect(start(batchWithWrongHeader('unset', times, codec), { 'cleanup.policy': 'compact' })).toBeInstanceOf(
      BatchView,
    )
  })

  test('whose records all have offset delta 0 is renumbered', async () => {
    const batch = batchAround(codec, compress(codec, Buffer.concat(Array(3).fill(recordBytesOf(1, 100)))))
    const stored = (await simulation.run(Promise.resolve(start(batch)))) as BatchView
    expect([stored.codecId, openRecordBytes(stored, 1000)]).toEqual([codecId(codec), recordBytesOf(3, 100)])
  })

  test('is accepted above 64 MiB decompressed', async () => {
    const batch = batchAround(codec, compress(codec, recordBytesOf(3, 22 * 2 ** 20), 1))
    expect(await outcomeOf(batch, { 'max.message.bytes': 8 * 2 ** 20 })).toBe(nowMs)
  })

  test('is opened only for an implausible header with compressed.batch.validation=suspect', async () => {
    expect(await outcomeOf(batchWithWrongHeader('unset', times, codec), {}, true)).toBe(nowMs - 10)
    expect(await outcomeOf(batchWithWrongHeader('last', times, codec), {}, true)).toBe(nowMs - 20)
  })
})

test.each(['gzip', 'snappy', 'zstd'] as const)(
  'records may continue in a second %s stream, at any byte',
  async (codec) => {
    const headers = [{ key: 'header', value: Buffer.alloc(70) }]
    const records = [nowMs, nowMs + 100_000, nowMs - 2 ** 35].map((timestamp) => ({ timestamp, headers }))
    const bytes = buildBatch({ records }).subarray(batchHeaderBytes)
    for (let at = 0; at <= bytes.length; at++) {
      const packed = Buffer.concat([compress(codec, bytes.subarray(0, at)), compress(codec, bytes.subarray(at))])
      expect(await outcomeOf(batchAround(codec, packed))).toBe(nowMs + 100_000)
    }
  },
)

test.each(['gzip', 'zstd'] as const)('%s records may end exactly with a chunk', async (codec) => {
  const records = [0, 0, 2 ** 17 - 25].map((size) => ({ timestamp: nowMs, value: Buffer.alloc(size) }))
  expect(buildBatch({ records })).toHaveLength(batchHeaderBytes + 2 ** 17)
  expect(await outcomeOf(buildBatch({ records, codec }))).toBe(nowMs)
})

test('an lz4 frame with linked blocks, a size and checksums is accepted, and refused after a change of any byte', async () => {
  // `recordBytesOf(3, 30_000)`, compressed by liblz4.
  const frame = Buffer.from(
    'BCJNGFxAsV8BAAAAAADiIQEAAIHw1AMAAAAB4AcADwIA////////////////////////////////////////////////////////////////' +
      '////////////////////////////////////////////////////////////////////////////////////////////kAE7dR8CO3X/////' +
      '////////////////////////////////////////////////////////////////////////////////////////////////////////////' +
      '//////////////////////////////////////////+cHwQ7df///////////////////////////4FQAAAAAAAvPdXXaQAAAA8BAP//////' +
      '////////////////////////////////////////////////////////////////////////////////////////////////////////////' +
      '////////////+FAAAAAAADgWxD0AAAAAfcVYYg==',
    'base64',
  )
  expect(await outcomeOf(batchAround('lz4', frame))).toBe(nowMs)
  for (let at = 0; at < frame.length; at++) {
    const changed = Buffer.from(frame).fill(frame[at]! ^ 1, at, at + 1)
    expect(await outcomeOf(batchAround('lz4', changed))).toBe('corrupt-message')
  }
})

test('of many small batches that decompress to a megabyte, only the first few hold the event loop', async () => {
  const batch = batchAround('zstd', compress('zstd', recordBytesOf(3, 330_000)))
  for (let turn = 0; turn < 2; turn++) {
    await simulation.runFor(1)
    const results = Array.from({ length: 20 }, () => start(batch))
    expect(results.filter((result) => result instanceof BatchView)).toHaveLength(5)
    for (const result of await simulation.run(Promise.all(results))) expect(result).toBeInstanceOf(BatchView)
  }
})

test("a client's small batches beyond the first few wait for its next turns", async () => {
  const batch = batchAround('zstd', compress('zstd', recordBytesOf(3, 330_000)))
  const turns: (() => void)[] = []
  const payer = { charge() {}, chargeWorker() {}, queueTurn: () => new Promise<void>((resolve) => turns.push(resolve)) }
  const options = { leaderEpoch: epoch, origin: 'client', account: payer } as const
  await simulation.runFor(1)
  const results = Array.from({ length: 7 }, () =>
    validateBatch(batch, options, topicConfig({}), nowMs, { platform, trustsPlausibleHeaders: false }),
  )
  expect(turns).toHaveLength(2)
  for (const turn of turns) turn()
  // The simulation stands still, so no worker could finish them.
  for (const result of await Promise.all(results)) expect(result).toBeInstanceOf(BatchView)
  await simulation.runFor(1)
})

test('a real worker loads the walk, and returns its result', async () => {
  const bytes = new Uint8Array(batchWithWrongHeader('unset', times, 'zstd'))
  const walked = await createRealPlatform().offload.run(walkTask, {
    bytes,
    limits: { maxBytes: 100, maxRecordBytes: 50 },
  })
  expect(walked).toMatchObject({ ok: true, minTimestamp: nowMs - 30, maxTimestamp: nowMs - 10 })
})

/** The stored form of the records, or the reason of the refusal. */
async function storedOf(...args: Parameters<typeof start>): Promise<Buffer | string> {
  const result = await simulation.run(Promise.resolve(start(...args)))
  return result instanceof BatchView ? result.recordBytes : result.reason
}

test.each(compressedForms)('$name is $outcome', async ({ codec, outcome, of }) => {
  for (const recordBytes of [recordBytesOf(3, 10), recordBytesOf(3, 100_000)]) {
    const batch = of(batchAround('none', recordBytes))
    const expected = {
      stored: batch.subarray(batchHeaderBytes),
      repacked: compress(codec as CompressionCodec, recordBytes),
      refused: 'corrupt-message',
    }
    expect(await storedOf(batch)).toEqual(expected[outcome as keyof typeof expected])
    if (outcome !== 'refused') expect(openRecordBytes(new BatchView(batch), 2 ** 20)).toEqual(recordBytes)
  }
})

test('linked lz4 blocks are repacked with compressed.batch.validation=suspect too', async () => {
  const { of } = compressedForms.find(({ name }) => name.includes('linked'))!
  const recordBytes = recordBytesOf(3, 10)
  expect(await storedOf(of(batchAround('none', recordBytes)), {}, true)).toEqual(compress('lz4', recordBytes))
})

test('an lz4 block whose last match is too late for liblz4 is repacked', async () => {
  const recordBytes = recordBytesOf(3, 10)
  // 46 literals, a match of four zeros, and one more literal.
  const [head, tail] = ['04224d1860707334000000f01f', '0100100000000000'].map((hex) => Buffer.from(hex, 'hex'))
  const frame = Buffer.concat([head!, recordBytes.subarray(0, 46), tail!])
  expect(await storedOf(batchAround('lz4', frame))).toEqual(compress('lz4', recordBytes))
})

test.each([
  ['wrong offsets', nowMs, 'message-too-large'],
  ['an illegal timestamp', nowMs + 86_400_000, 'invalid-timestamp'],
])('a huge batch with %s is refused before the rest of it is read', async (_, timestamp, reason) => {
  const one = buildBatch({ records: [{ timestamp }] })
  const first = compress('zstd', Buffer.alloc(7 * 50_000, one.subarray(batchHeaderBytes)))
  // The last offset delta, and the count.
  one.writeInt32BE(20_000_000 - 1, 23)
  one.writeInt32BE(20_000_000, 57)
  const batch = withPackedRecords(one, 'zstd', Buffer.concat([first, Buffer.alloc(600_000, 'never read')]))
  expect(await storedOf(batch)).toBe(reason)
})

test('a form that Kafka takes stays as it is if compressing it anew would make it too large', async () => {
  const packed = Buffer.concat([compress('gzip', recordBytesOf(3, 100_000), 9), Buffer.from('text')])
  const batch = batchAround('gzip', packed)
  expect(await storedOf(batch, { 'max.message.bytes': batch.length, 'compression.gzip.level': 1 })).toEqual(packed)
})

test('a batch of many empty frames goes to a worker', async () => {
  await simulation.runFor(1)
  const frames = [...Array(1000).fill(compress('zstd', Buffer.alloc(0))), compress('zstd', recordBytesOf(3, 10))]
  const result = start(batchAround('zstd', Buffer.concat(frames)))
  expect(result).toBeInstanceOf(Promise)
  expect(await simulation.run(Promise.resolve(result))).toBeInstanceOf(BatchView)
})

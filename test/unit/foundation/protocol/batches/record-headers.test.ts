import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import {
  BatchView,
  buildBatch,
  CorruptBatchError,
  copyHeaders,
  EncodedHeaders,
  exposedHeadersOf,
  exposeHeaders,
  filterHeaders,
  firstHeader,
  GrowingBatch,
  hasHeaderValue,
  isRepeatedHeader,
  lastHeader,
  leadingHeaders,
  type RecordHeader,
  type RecordHeaders,
  readRecords,
  walkRecords,
  withHeaders,
  withoutHeaders,
} from '../../../../../src/foundation/protocol/index.ts'

const names = ['', 'a', 'ab', 'é', 'x'.repeat(70)]
const values = [null, Buffer.alloc(0), Buffer.from('ab'), Buffer.alloc(200, 'a')]
const lists = fc.array(fc.record({ key: fc.constantFrom(...names), value: fc.constantFrom(...values) }), {
  minLength: 20,
  maxLength: 80,
  size: 'max',
})

function batchOf(headers: RecordHeaders): Buffer {
  return buildBatch({ records: [{ timestamp: 1, headers }] })
}

function decoded(batch: Buffer): RecordHeaders {
  const view = new BatchView(batch)
  return [...readRecords(view, view.recordBytes)][0]!.headers
}

test('many headers stay in their bytes, and are written again unchanged', () => {
  const batch = batchOf(new EncodedHeaders(1_000_000, Buffer.alloc(2_000_000)))
  const headers = decoded(batch)
  expect(headers).toBeInstanceOf(EncodedHeaders)
  expect(headers.length).toBe(1_000_000)
  expect(batchOf(copyHeaders(headers)).equals(batch)).toBe(true)
  const growing = new GrowingBatch(Buffer.alloc(100))
  growing.add({ headers }, 1, 100)
  expect(growing.seal({}).equals(batch)).toBe(true)
})

test('each function gives the result that it would give for a list', async () => {
  const property = fc.property(lists, fc.constantFrom(...names, 'absent'), (generated, name) => {
    const list = generated.map((header) => ({ ...header }))
    const headers = decoded(batchOf(list))
    const named = list.filter(({ key }) => key === name)
    const others = list.filter(({ key }) => key !== name)
    expect([...headers]).toEqual(list)
    expect([firstHeader(headers, name), lastHeader(headers, name)]).toEqual([named[0], named.at(-1)])
    expect(isRepeatedHeader(headers, name)).toBe(named.length > 1)
    expect(hasHeaderValue(headers, name, values[2]!)).toBe(named.some(({ value }) => value === values[2]))
    expect(leadingHeaders(headers, 3)).toEqual(list.slice(0, 3))
    expect(batchOf(withoutHeaders(headers, [name]))).toEqual(batchOf(others))
    expect(batchOf(filterHeaders(headers, (key) => key !== name))).toEqual(batchOf(others))
    expect(batchOf(withHeaders(headers, named))).toEqual(batchOf([...list, ...named]))
  })
  await fc.assert(property, { numRuns: 50 })
})

test.each([
  ['a header without a key', 100, 1],
  ['a key beyond the end', 198, 60],
  ['a value beyond the end', 199, 2],
])('%s is found among many headers', (_title, position, byte) => {
  const bytes = Buffer.alloc(200)
  bytes[position] = byte
  const batch = batchOf(new EncodedHeaders(100, bytes))
  expect(() => decoded(batch)).toThrow(CorruptBatchError)
  expect(walkRecords(new BatchView(batch), batch, 61).ok).toBe(false)
})

test('an application gets 1,000 headers as a list', () => {
  const list = Array.from({ length: 1000 }, (_, i) => ({ key: `h${i}`, value: Buffer.from(`${i}`) }))
  const record = { headers: [] as readonly RecordHeader[] }
  exposeHeaders(record, decoded(batchOf(list)))
  expect(exposedHeadersOf(record)).toBeInstanceOf(EncodedHeaders)
  expect({ ...record }).toEqual({ headers: list })
})

test('an application can replace a long list of headers, as it can a short one', () => {
  const list = Array.from({ length: 40 }, (_, i) => ({ key: `h${i}`, value: Buffer.from(`${i}`) }))
  const record = { headers: [] as readonly RecordHeader[] }
  exposeHeaders(record, decoded(batchOf(list)))
  record.headers = record.headers.slice(1)
  expect(record.headers).toEqual(list.slice(1))
  expect(exposedHeadersOf(record)).toEqual(list.slice(1))
})

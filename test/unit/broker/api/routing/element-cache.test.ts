import { expect, test } from 'vitest'
import { ElementCache } from '../../../../../src/broker/api/routing/element-cache.ts'
import { encodeResponse, MetadataResponse } from '../../../../../src/foundation/protocol/index.ts'

const topicOf = ({ name }: { name: string }) => ({
  errorCode: 0,
  name,
  partitions: [{ errorCode: 5, partitionIndex: 0, leaderId: -1, replicaNodes: [1], isrNodes: [] }],
})
const newCache = (maxBytes?: number) => new ElementCache(MetadataResponse, MetadataResponse.fields.topics, maxBytes)
const [basis, orders] = [{}, { name: 'orders' }]

test('a cached element gives the same response as a plain one, in every version', () => {
  const cache = newCache()
  const plain = topicOf(orders)
  for (let version = 0; version <= MetadataResponse.versions.max; version++) {
    const cached = cache.cached(basis, version, '', topicOf)(orders)
    const [actual, expected] = [cached, plain].map((topic) =>
      encodeResponse(MetadataResponse, version, 1, { brokers: [], topics: [topic, plain, topic] }),
    )
    expect(actual).toEqual(expected)
    expect(cached).toMatchObject({
      errorCounts: [
        { code: 0, count: 1 },
        { code: 5, count: 1 },
      ],
    })
  }
})

test('an element is reused only for the same source, basis and variant', () => {
  const cache = newCache()
  const first = cache.cached(basis, 12, 'a', topicOf)(orders)
  expect(cache.cached(basis, 12, 'a', topicOf)(orders)).toBe(first)
  expect(cache.cached(basis, 12, 'a', topicOf)({ ...orders })).not.toBe(first)
  expect(cache.cached({}, 12, 'a', topicOf)(orders)).not.toBe(first)
  expect(cache.cached(basis, 12, 'b', topicOf)(orders)).not.toBe(first)
})

test('a full element cache keeps its entries at first, and replaces them after many misses', () => {
  const cache = newCache(1000)
  const get = (source: { name: string }) => cache.cached(basis, 12, '', topicOf)(source)
  const [first, later] = [get(orders), { name: 'later' }]
  expect(get(later)).not.toBe(get(later))
  expect(get(orders)).toBe(first)
  for (let i = 0; i < 10; i++) get(later)
  expect(get(later)).toBe(get(later))
})

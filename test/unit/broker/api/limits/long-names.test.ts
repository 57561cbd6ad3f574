import { expect, test } from 'vitest'
import { checkLongNames } from '../../../../../src/broker/api/limits/long-names.ts'
import {
  apis,
  decodePlain,
  encodePlain,
  ScramServer,
  scramMechanisms,
} from '../../../../../src/foundation/protocol/index.ts'

const text = (length: number) => 'x'.repeat(length)
const check =
  (request: object, apiKey: number = apis.DeleteTopics.key) =>
  () =>
    checkLongNames(apiKey, request, { textBytes: JSON.stringify(request).length })
const refusal = 'a name of 16001 characters, and the limit is 16000'

test('a name may have 16,000 characters, also in a request with no other', () => {
  expect(check({ topicNames: Array(100).fill(text(16_000)) })).not.toThrow()
  expect(check({ topicNames: [text(16_001)] })).toThrow(refusal)
  expect(check({ groupId: text(16_001) })).toThrow(refusal)
  expect(check({ resources: [{ configs: [{ name: text(16_001) }] }] })).toThrow(refusal)
})

test('the names of one element count together', () => {
  expect(check({ creations: [{ resourceName: text(8001), principal: text(8000) }] })).toThrow(refusal)
})

test('values of settings, metadata of offsets and records do not count as names', () => {
  const long = text(32_767)
  const element = { name: 'orders', value: long, committedMetadata: long, records: Buffer.from(long) }
  expect(check({ topics: [element] })).not.toThrow()
})

test('a request that reads a group may have a longer id, but no longer name of a topic', () => {
  const groupId = text(32_767)
  expect(check({ groups: [{ groupId, topics: null }] }, apis.OffsetFetch.key)).not.toThrow()
  expect(check({ groups: [{ groupId, topics: [{ name: text(16_001) }] }] }, apis.OffsetFetch.key)).toThrow(refusal)
})

test('a longer username is refused before it is looked up', () => {
  const message = 'the username has over 16000 characters'
  expect(decodePlain(encodePlain(text(16_000), 'secret')).username).toHaveLength(16_000)
  expect(() => decodePlain(encodePlain(text(16_001), 'secret'))).toThrow(message)
  expect(() => new ScramServer(scramMechanisms[0], Buffer.from(`n,,n=${text(16_001)},r=a`), 'b')).toThrow(message)
})

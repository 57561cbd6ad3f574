import { expect, test } from 'vitest'
import { checkLongNames } from '../../../../../src/broker/api/limits/long-names.ts'

const many = <T>(length: number, element: T) => Array.from({ length }, () => element)
const text = (length: number) => 'x'.repeat(length)
const check = (request: object) => () => checkLongNames(request, { textBytes: 100_000_000 })
const refusal = 'more than 256 elements whose names have over 16000 characters'

test('a request may have 256 very long names, and any number of shorter ones', () => {
  expect(check({ groups: [...many(256, text(32_767)), ...many(5000, text(16_000))] })).not.toThrow()
  expect(check({ groups: many(257, text(16_001)) })).toThrow(refusal)
})

test('the names of one element count together', () => {
  expect(check({ creations: many(257, { resourceName: text(8001), principal: text(8000) }) })).toThrow(refusal)
})

test('the names in all inner lists count together', () => {
  expect(check({ resources: many(26, { configs: many(10, { name: text(20_000) }) }) })).toThrow(refusal)
})

test('values of settings, metadata of offsets and records do not count as names', () => {
  const long = text(32_767)
  const element = { name: 'orders', value: long, committedMetadata: long, records: Buffer.from(long) }
  expect(check({ topics: many(1000, element) })).not.toThrow()
})

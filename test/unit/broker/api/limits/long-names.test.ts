import { expect, test } from 'vitest'
import { checkLongNames } from '../../../../../src/broker/api/limits/long-names.ts'
import { idsPerRequest, maxTextPerRequest } from '../../../../../src/client/engine/request-limits.ts'
import { apis } from '../../../../../src/foundation/protocol/index.ts'

const many = <T>(length: number, element: T) => Array.from({ length }, () => element)
const text = (length: number) => 'x'.repeat(length)
const check =
  (request: object, apiKey: number = apis.DeleteTopics.key) =>
  () =>
    checkLongNames(apiKey, request, { textBytes: 100_000_000 })
const refusal = 'more than 256 elements whose names have over 16000 characters'

test('a request may have 256 very long names, and any number of shorter ones', () => {
  expect(check({ groups: [...many(256, text(32_767)), ...many(5000, text(16_000))] })).not.toThrow()
  expect(check({ groups: many(257, text(16_001)) })).toThrow(refusal)
})

const numbered = (length: number) => Array.from({ length }, (_, i) => `${i}`.padEnd(20_000, 'x'))

test('a request may have 2,000 very long names that differ near their beginning', () => {
  expect(check({ groups: numbered(2000) })).not.toThrow()
  expect(check({ creations: numbered(2000).map((resourceName) => ({ host: '*', resourceName })) })).not.toThrow()
  expect(check({ groups: numbered(2001) })).toThrow('more than 2000 elements whose names have over 16000 characters')
})

test('names that differ near their beginning do not count towards the 256', () => {
  expect(check({ groups: [...many(256, text(20_000)), ...numbered(100)] })).not.toThrow()
})

test.each([apis.DescribeGroups, apis.DeleteGroups])('$name may have 500 names that begin alike', ({ key }) => {
  expect(check({ groups: many(500, text(20_000)) }, key)).not.toThrow()
  expect(check({ groups: many(501, text(20_000)) }, key)).toThrow('more than 500 elements')
})

test('several sets of names that begin alike may together cost as much as one set of 256', () => {
  const sets = (count: number) => ({ groups: numbered(count).flatMap((name) => many(128, name)) })
  expect(check(sets(4))).not.toThrow()
  expect(check(sets(5))).toThrow(refusal)
})

test('names that begin alike count even if another name of their elements differs', () => {
  const creations = numbered(257).map((resourceName) => ({ resourceName, principal: text(20_000) }))
  expect(check({ creations })).toThrow(refusal)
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

test("the requests of Rookery's own commands stay within the limits", () => {
  expect(check({ groups: many(idsPerRequest, text(32_767)) })).not.toThrow()
  expect(check({ creations: many(Math.ceil(maxTextPerRequest / 16_001), { principal: text(16_001) }) })).not.toThrow()
})

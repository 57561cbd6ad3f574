import { expect, test } from 'vitest'
import { parseColumns, parseFilter } from '../../../../../src/http/console/api/field-query.ts'
import { collectFields, logTextOf, pathText, valuesAt } from '../../../../../src/http/console/api/json-fields.ts'

const order = ` {
  "id": 9007199254740993, "amount": 120.50, "cents": "12050", "paid": true, "coupon": null,
  "note": "a \\"}]\\\\", "at": "2026-01-31T12:00:00Z", "unit price": 3, "gr\\u00f6\\u00dfe": "XL",
  "customer": { "name": "Anna Berg", "amount": 1 }, "items": [{ "sku": "tea" }, {}, { "sku": "cup" }], "tags": []
}`

test.each([
  ['amount > 100', true],
  ['amount>120.5', false],
  ['amount >= 120.5', true],
  ['amount = 1.205e2', true],
  ['amount = "120.50"', false],
  ['cents < 9999', false],
  ['id = 9007199254740993', true],
  ['id = 9007199254740992', false],
  ['id > 9007199254740992', true],
  ['paid = true and coupon = null', true],
  ['paid != true', false],
  ['coupon != null', false],
  ['coupon > -1', false],
  ['coupon exists AND discount missing', true],
  ['discount != 1', false],
  ['customer.name = "Anna Berg"', true],
  ["customer.name = 'anna berg'", false],
  ['customer.name contains berg', true],
  ['note = "a \\"}]\\\\"', true],
  ['at >= 2026-01-31 and at < 2026-02', true],
  ['"unit price" = 3 and größe = XL', true],
  ['items[*].sku = cup', true],
  ['items[0].sku = cup', false],
  ['tags[*] exists', false],
  ['paid = true or amount < 0 and coupon missing', true],
  ['amount < 0 and coupon exists or paid = false', false],
  ['constructor exists or __proto__ exists or items.length exists', false],
])('the filter %s is %s', (filter, expected) => {
  expect(parseFilter(filter)(order)).toBe(expected)
})

test.each([
  ['"12345678901234567.01"', '= 12345678901234567.02', false],
  ['"12345678901234567.01"', '< 12345678901234567.02', true],
  ['12345678901234567.010', '= 1.234567890123456701e16', true],
  ['-0.10000000000000000001', '< -0.1', true],
  ['1e400', '< 1e401', true],
  ['"1234"', '= 01234', false],
  ['"01234"', '= 1234', false],
  ['"01234"', '!= 1234', true],
  ['"01234"', '= 01234', true],
  ['"01234"', '> 999', true],
  ['1', '= 01', true],
  ['"0.50"', '= .5', true],
])('a number is compared exactly: %s %s is %s', (json, condition, expected) => {
  expect(parseFilter(`n ${condition}`)(`{"n":${json}}`)).toBe(expected)
})

test.each([
  ['amount', 'Fields, at the end: expected =, !='],
  ['amount >', 'at the end: expected a number'],
  ['amount => 1', 'at "> 1"'],
  ['name = Anna Berg', 'at "Berg": expected "and" or "or"'],
  ['(a = 1)', 'at "(a = 1)": expected a field'],
  ['a = "open', 'expected a number, a word, or text in quotes'],
  ['a = "\\d"', 'is not a JSON string'],
  [Array(9).fill('a = 1').join(' or '), 'at most 8 conditions'],
  [`${'a.'.repeat(16)}a exists`, 'at most 16 levels'],
])('the filter %s is refused', (filter, message) => {
  expect(() => parseFilter(filter)).toThrow(message)
})

test('every field that is offered as a column can be read by its name', () => {
  const json = '{"a":null,"<b>, \\"c\\".d":{"":1},"items":[{"sku":"tea"},{"n":4.50}],"0":[[2]]}'
  const samples = new Map<string, string>()
  for (const each of [json, '{"a":1}', 'text']) collectFields(each, samples, 10)
  expect([...samples.values()]).toEqual(['1', '1', '"tea"', '4.50', '2'])
  const paths = parseColumns([...samples.keys()].join(', '))
  expect(paths.map(pathText)).toEqual(['a', '"<b>, \\"c\\".d".""', 'items[*].sku', 'items[*].n', '0[*][*]'])
  expect(paths.map((path) => valuesAt(json, path))).toEqual([['null'], ['1'], ['"tea"'], ['4.50'], ['2']])
  expect(() => parseColumns('a b')).toThrow('Columns, at "b": expected a comma')
})

test('text that is cut short, damaged or very deep gives the fields before the error', () => {
  const start = order.indexOf('"amount"')
  for (let end = start; end < order.length; end++) {
    for (const json of [order.slice(0, end), order.slice(0, end) + order.slice(end + 1)]) {
      expect(valuesAt(json, ['id'])).toEqual(['9007199254740993'])
      collectFields(json, new Map(), 100)
    }
  }
  const deep = `{"a":${'['.repeat(50_000)}${']'.repeat(50_000)},"b":1}`
  expect(valuesAt(deep, ['b'])).toEqual(['1'])
  collectFields(deep, new Map(), 100)
})

test('the text of a log line is found at the top level, also if the JSON is cut short', () => {
  expect(logTextOf('{"log":{"message":"inner"},"message":"disk is fu')).toBe('disk is fu')
  expect(logTextOf('{"level":30,"msg":"ready"}')).toBe('ready')
  expect(logTextOf(order)).toBeUndefined()
})

/** Without its limit, each of these inputs would run for minutes or exhaust the memory. */
import { expect, test } from 'vitest'
import { engine, reasonsOf, refusalOf, sourceOf } from '../../../support/schemas/schemas.ts'

const times = <T>(count: number, make: (index: number) => T) => Array.from({ length: count }, (_, index) => make(index))
const parse = (...args: Parameters<typeof sourceOf>) => engine.parse({ source: sourceOf(...args), normalize: false })
const record = (name: string, fields: object[]) => ({ type: 'record', name, fields })

/** Each record holds two of the one before. */
const doublingRecords = times(60, (index) =>
  record(`R${index}`, index === 0 ? [] : ['a', 'b'].map((name) => ({ name, type: `R${index - 1}`, default: {} }))),
)
const doublingRefs = {
  $ref: '#/definitions/0',
  definitions: {
    ...times(60, (index) => ({ allOf: times(2, () => ({ $ref: `#/definitions/${index + 1}` })) })),
    60: {},
  },
}
const choices = (name: string) => ({
  allOf: times(40, (index) => ({ anyOf: [{ required: [`a${index}`] }, { required: [name + index] }] })),
})
const wideMessage = `syntax = "proto3"; message A { repeated A more = 1; ${times(2000, (index) => `repeated int32 f${index} = ${index + 2};`).join('')} }`

test.for([
  ['a large text', () => parse('AVRO', ' '.repeat(2 ** 20 + 1)), /has 1048577 bytes, and the limit is 1048576/],
  [
    'many references',
    () => parse('AVRO', '"int"', { ...times(1001, () => '"int"') }),
    /1001 direct and indirect references/,
  ],
  [
    'large references',
    () => parse('JSON', {}, { ...times(5, () => ' '.repeat(2 ** 20)) }),
    /its references have 5242882 bytes/,
  ],
  ['deep JSON', () => parse('JSON', '['.repeat(100_000)), /nested more than 200 levels/],
  ['deep messages', () => parse('PROTOBUF', 'message A {'.repeat(50_000)), /nested more than 200 levels/],
  ['a deep option', () => parse('PROTOBUF', `option (a) = ${'{a'.repeat(50_000)}`), /nested more than 200 levels/],
  [
    'one optional field many times',
    () => parse('PROTOBUF', `syntax = "proto3"; message A { ${'optional int32 a = 1;'.repeat(20_000)} }`),
    /too complex/,
  ],
  [
    'a pattern that backtracks',
    () => engine.encode({ source: sourceOf('JSON', { pattern: '^(?=(a+)+$)' }), json: `"${'a'.repeat(100)}!"` }),
    /patterns take more than 2000 ms/,
  ],
  [
    'one custom option many times',
    () =>
      parse(
        'PROTOBUF',
        `import "google/protobuf/descriptor.proto"; extend google.protobuf.FileOptions { repeated int32 a = 5000; } ${'option (a) = 1;'.repeat(20_000)}`,
      ),
    /custom options of the schema are too complex/,
  ],
  ['defaults that double', () => parse('AVRO', doublingRecords), /defaults of the schema are too complex/],
  [
    'empty records that double',
    () => engine.decode({ source: sourceOf('AVRO', doublingRecords), payload: Buffer.of(2 * 59) }),
    /too many values/,
  ],
  [
    'a record that holds itself',
    () => engine.decode({ source: sourceOf('AVRO', record('R', [{ name: 'r', type: 'R' }])), payload: Buffer.of() }),
    /nested more than 200 levels/,
  ],
  [
    'references that double',
    () => engine.encode({ source: sourceOf('JSON', doublingRefs), json: '1' }),
    /too complex to validate/,
  ],
  [
    'choices that multiply',
    () => engine.incompatibilities({ reader: sourceOf('JSON', choices('b')), writer: sourceOf('JSON', choices('c')) }),
    /too complex to compare/,
  ],
  [
    'many empty messages with many fields',
    () =>
      engine.decode({
        source: sourceOf('PROTOBUF', wideMessage),
        payload: Buffer.from(`00${'0a00'.repeat(400_000)}`, 'hex'),
      }),
    /too many values/,
  ],
] as const)('a schema task refuses %s', async ([, run, message]) => {
  const refusal = await refusalOf(run())
  expect(refusal).toMatch(/^limit-exceeded: /)
  expect(refusal).toMatch(message)
})

test('schemas with 5,000 fields stay within the limits, and a comparison gives at most 20 reasons', async () => {
  const properties = (type: string) => Object.fromEntries(times(5000, (index) => [`f${index}`, { type }]))
  const schemas = {
    AVRO: (type: string) =>
      record(
        'R',
        times(5000, (index) => ({ name: `f${index}`, type })),
      ),
    JSON: (type: string) => ({ type: 'object', properties: properties(type) }),
    PROTOBUF: (type: string) =>
      `message A { ${times(5000, (index) => `optional ${type.replace('ean', '')} f${index} = ${index + 1};`).join('')} }`,
  }
  for (const type of ['AVRO', 'JSON', 'PROTOBUF'] as const) {
    expect(await refusalOf(parse(type, schemas[type]('string')))).toBe('not refused')
    expect(
      await reasonsOf(sourceOf(type, schemas[type]('string')), sourceOf(type, schemas[type]('boolean'))),
    ).toHaveLength(20)
  }
})

import { describe, expect, test } from 'vitest'
import { engine, parsed, reasonsOf, refusalOf, resultOf, sourceOf } from '../../../../support/schemas/schemas.ts'

const avro = (schema: unknown, references = {}) => sourceOf('AVRO', schema, references)
const order = (...fields: object[]) => ({ type: 'record', name: 'Order', namespace: 'shop', fields })
const withField = (type: unknown, rest = {}) => avro(order({ name: 'x', type, ...rest }))

describe('parsing an Avro schema', () => {
  test('ignores a byte order mark, CRLF, comments, repeated namespaces and wrapped primitives', async () => {
    const file = `\uFEFF// Orders\r\n{ "name": "shop.Order", /* "doc": "no" */ "type": "record",\r\n "fields": [
      {"type": {"type": "int"}, "name": "id", "doc": "see http://wiki /* here */"}, {"name": "next", "type": ["null", "shop.Order"]}]} // end`
    const plain = order(
      { name: 'id', type: 'int', doc: 'see http://wiki /* here */' },
      { name: 'next', type: ['null', 'Order'] },
    )
    expect(await parsed(avro(file))).toEqual(await parsed(avro(plain)))
    expect((await parsed(avro(file))).storedText).toBe(JSON.stringify(plain))
  })

  test('counts docs for identity, and the order of custom attributes unless it normalizes', async () => {
    const identity = async (rest: object, normalize = false) =>
      (await parsed(withField('int', rest), normalize)).identity
    expect(await identity({ doc: 'a' })).not.toBe(await identity({ doc: 'b' }))
    expect(await identity({ a: 1, b: 2 })).not.toBe(await identity({ b: 2, a: 1 }))
    expect(await identity({ a: 1, b: 2 }, true)).toBe(await identity({ b: 2, a: 1 }, true))
  })

  test('keeps the digits of a long default, and takes a default of any branch', async () => {
    const text = JSON.stringify(
      order({ name: 'a', type: 'long', default: 1 }, { name: 'b', type: ['string', 'null'], default: null }),
    )
    const exact = text.replace('"default":1', '"default":9223372036854775807')
    expect((await parsed(avro(exact))).storedText).toBe(exact)
  })

  test('stores the types of references by name', async () => {
    const references = { 'geo.Place': { type: 'fixed', name: 'geo.Place', size: 1 } }
    const source = avro(order({ name: 'to', type: 'geo.Place' }), references)
    expect((await parsed(source)).storedText).toBe(source.text)
    expect(await resultOf(engine.decode({ source, payload: Buffer.from('a') }))).toBe('{"to":"a"}')
    expect((await parsed(avro(['geo.Place'], references))).storedText).toBe('["geo.Place"]')
  })

  test.for([
    [avro('{"type": "record",\n "name" "x"}'), /The schema is not JSON: .*line 2/],
    [avro('{} /* open'), /comment that begins with \/\* and never ends/],
    [withField('strng'), /Field shop.Order.x has the unknown type "strng": define it .* or use one of null, boolean/],
    [withField('array'), /Field shop.Order.x has the unknown type "array": write it as an object/],
    [withField(['int', 'int']), /Field shop.Order.x has int twice in a union: remove one/],
    [
      withField('string', { default: null }),
      /Field shop.Order.x has the default null, .* string: add "null" to a union/,
    ],
    [
      withField('int', { default: 2 ** 31 }),
      /Field shop.Order.x has the default 2147483648, .* int: change the default/,
    ],
    [avro(order({ name: 'first-name', type: 'int' })), /A field of shop.Order has the name "first-name": use letters/],
    [avro(order({ name: 'x', type: 'int' }, { name: 'x', type: 'int' })), /two fields named x: rename one/],
    [withField(order()), /shop.Order is defined twice: write only its name/],
    [avro('"int"', { broken: '{"type":"enum","name":"E"}' }), /In the reference "broken": Enum E needs "symbols"/],
  ] as const)('names the mistake and the way out: %#', async ([source, message]) => {
    const refusal = await refusalOf(engine.parse({ source, normalize: false }))
    expect(refusal).toMatch(/^invalid-schema: /)
    expect(refusal).toMatch(message)
  })
})

describe('comparing Avro schemas', () => {
  const status = (...symbols: string[]) => withField({ type: 'enum', name: 'Status', symbols })

  test.for([
    [withField('int'), avro(order()), 'Field shop.Order.x has no default, and the writer lacks it: give it a default'],
    [
      withField('int'),
      withField('long'),
      "Field shop.Order.x is int for the reader, which cannot read the writer's long: keep",
    ],
    [
      withField(['int']),
      withField(['null', 'int']),
      'Field shop.Order.x may be null for the writer, but not for the reader: keep',
    ],
    [
      status('A'),
      status('A', 'B'),
      'Enum shop.Status of the reader lacks the writer\'s symbols ["B"]: keep the symbols, or',
    ],
    [avro({ ...order(), name: 'Sale' }), avro(order()), 'keep the name, or add "shop.Order" to the reader\'s aliases'],
    [sourceOf('JSON', {}), avro(order()), "The reader's schema is JSON and the writer's is AVRO"],
  ] as const)('names the field and the way out: %#', async ([reader, writer, reason]) => {
    expect(await reasonsOf(reader, writer)).toEqual([expect.stringContaining(reason)])
  })

  test('takes a stored schema with an invalid default', async () => {
    expect(await reasonsOf(withField('long'), withField('int', { default: 'none' }))).toEqual([])
  })
})

describe('Avro data', () => {
  const decimal = { type: 'bytes', logicalType: 'decimal', precision: 6, scale: 2 }
  const encoded = async (source: ReturnType<typeof avro>, json: string) =>
    Buffer.from(await resultOf(engine.encode({ source, json }))).toString('hex')

  test.for([
    ['"long"', '-9223372036854775808', 'ffffffffffffffffff01'],
    ['"float"', '0.1', 'cdcccc3d'],
    ['"double"', '"-Infinity"', '000000000000f0ff'],
    ['"bytes"', '"\\u0000ÿ"', '0400ff'],
    [decimal, '-12.50', '04fb1e'],
    [decimal, '1.28', '040080'],
    [{ ...decimal, type: 'fixed', name: 'D', size: 3 }, '-0.01', 'ffffff'],
    [['null', 'string'], '"a"', '020261'],
    [['int', 'long'], '{"long":1}', '0202'],
    [{ type: 'map', values: 'int' }, '{"__proto__":1}', '02125f5f70726f746f5f5f0200'],
  ] as const)('%j holds %s', async ([schema, json, hex]) => {
    expect(await resultOf(engine.decode({ source: avro(schema), payload: Buffer.from(hex, 'hex') }))).toBe(json)
    expect(await encoded(avro(schema), json)).toBe(hex)
  })

  test("may be given in Avro's JSON encoding, and without fields that have a default", async () => {
    const source = withField(['null', 'string'], { default: null })
    expect(await encoded(source, '{"x":{"string":"a"}}')).toBe('020261')
    expect(await encoded(source, '{}')).toBe('00')
  })

  test.for([
    [
      withField({ type: 'array', items: 'int' }),
      '{"x":[1,"2"]}',
      'Field x[1] is "2": expected a whole number of 32 bits',
    ],
    [withField('int'), '{}', 'Field x is missing, and has no default'],
    [withField('int'), '{"x":1,"y":2}', 'Field y is not in the schema: expected ["x"]'],
    [withField(['null', 'int']), '{"x":true}', 'Field x is true: expected null or int'],
    [
      withField(decimal),
      '{"x":1.234}',
      'Field x is 1.234: expected a number of up to 6 digits, 2 of them after the point',
    ],
    [withField(decimal), '{"x":"1.23"}', 'Field x is "1.23": expected a number without quotes'],
  ] as const)('that does not fit is not encoded: %#', async ([source, json, message]) => {
    expect(await refusalOf(engine.encode({ source, json }))).toBe(`invalid-data: ${message}`)
  })

  test.for([
    ['0a61', ' at field x: it ends too early'],
    ['01', ' at field x: a length is negative'],
    ['026162', ': 1 bytes follow the value'],
  ] as const)('%s is not decoded as a string', async ([hex, problem]) => {
    const refusal = await refusalOf(engine.decode({ source: withField('string'), payload: Buffer.from(hex, 'hex') }))
    expect(refusal).toBe(`invalid-data: The data does not fit its schema${problem}`)
  })
})

describe('the logical types of Avro', () => {
  const decimal = { type: 'bytes', logicalType: 'decimal', precision: 12, scale: 2 }
  const duration = { type: 'fixed', name: 'D', size: 12, logicalType: 'duration' }
  const bigDecimal = { type: 'bytes', logicalType: 'big-decimal' }
  const readBack = async (source: ReturnType<typeof avro>, json: string) =>
    await resultOf(engine.decode({ source, payload: await resultOf(engine.encode({ source, json })) }))

  test.for([
    [decimal, '"12"', /without quotes/],
    [decimal, '"n/a"', /without quotes/],
    [decimal, '""', /without quotes/],
    [{ ...decimal, type: 'fixed', name: 'D', size: 6 }, '"123456"', /without quotes/],
    [['null', decimal], '"12"', /without quotes/],
    [['null', decimal], '{"bytes":"12"}', /without quotes/],
    [bigDecimal, '"12.50"', /instead of text/],
    [duration, '"P1Y2M3DT4H5M"', /instead of text/],
    [{ type: 'int', logicalType: 'date' }, '"20240101"', /a whole number/],
    ['float', '1e39', /range of a float/],
    ['double', '1e400', /range of a double/],
    ['string', '"\\ud83d"', /surrogate/],
  ] as const)('%j refuses %s instead of storing another value', async ([type, json, message]) => {
    expect(await refusalOf(engine.encode({ source: withField(type), json: `{"x":${json}}` }))).toMatch(message)
  })

  test.for([
    [[decimal, 'string'], '"12"', '"12"'],
    [decimal, '1.25e3', '1250.00'],
    [['double', 'string'], '{"string":"NaN"}', '{"string":"NaN"}'],
    [['string', 'double'], '{"double":"NaN"}', '{"double":"NaN"}'],
    [['double', 'string', { type: 'map', values: 'string' }], '{"string":"NaN"}', '{"string":"NaN"}'],
    [['double', 'string', { type: 'map', values: 'string' }], '{"map":{"string":"NaN"}}', '{"map":{"string":"NaN"}}'],
    ['"float"', '-0', '-0'],
  ] as const)('%j keeps the value %s', async ([type, json, printed]) => {
    expect(await readBack(avro(type), json)).toBe(printed)
  })

  test.for([
    [decimal, '12', '125.94'],
    [[decimal, 'null'], '\u0001', '0.01'],
    [{ type: 'array', items: decimal }, ['d'], '[1.00]'],
    ['double', '1.5', '1.5'],
  ] as const)('the default of %j keeps its meaning, also in the example', async ([type, value, printed]) => {
    const source = withField(type, { default: value })
    expect(await readBack(source, '{}')).toBe(`{"x":${printed}}`)
    expect((await resultOf(engine.example({ source }))).json).toBe(`{"x":${printed}}`)
  })

  test.for([duration, bigDecimal])('the example of $logicalType can be written', async (type) => {
    const { json } = await resultOf(engine.example({ source: avro(type) }))
    expect(await readBack(avro(type), json)).toBe(json)
  })
})

test.for([
  ['1.50', '1.5', true],
  ['0.00001', '1.0E-5', true],
  ['1.0', '1', true],
  ['"1.50"', '1.5', true],
  ['1.5', '1.51', false],
  ['9007199254740993', '9007199254740992', false],
] as const)('Avro schemas with the defaults %s and %s are the same: %s', async ([one, other, isSame]) => {
  const identity = async (text: string) =>
    (await parsed(avro(withField('double', { default: 7 }).text.replace('7', text)))).identity
  expect((await identity(one)) === (await identity(other))).toBe(isSame)
})

test('a comment in an Avro schema ends at a CR', async () => {
  expect((await parsed(avro('["null" // or\r, "int"\n]'))).storedText).toBe('["null","int"]')
})

test('an Avro union of 1,500 records can gain one', async () => {
  const union = (length: number) => avro(Array.from({ length }, (_, index) => ({ ...order(), name: `E${index}` })))
  expect(await reasonsOf(union(1501), union(1500))).toEqual([])
})

describe('a whole number with a fraction or an exponent', () => {
  const encoded = async (type: unknown, json: string) =>
    Buffer.from(await resultOf(engine.encode({ source: avro(type), json })))

  test.each([
    ['1200.0', '1200'],
    ['1.2E3', '1200'],
    ['-9007199254740993.00', '-9007199254740993'],
  ])('%s is the long %s', async (json, plain) => {
    expect(await encoded(['null', 'long'], json)).toEqual(await encoded(['null', 'long'], plain))
  })

  test('is a double where the union has one, and 1200.5 is no long', async () => {
    expect((await encoded(['long', 'double'], '1200.0'))[0]).toBe(2)
    await expect(encoded('"long"', '1200.5')).rejects.toThrow()
  })
})

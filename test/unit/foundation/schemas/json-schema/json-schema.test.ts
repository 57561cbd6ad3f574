import { describe, expect, test } from 'vitest'
import { engine, parsed, reasonsOf, refusalOf, resultOf, sourceOf } from '../../../../support/schemas/schemas.ts'

const json = (schema: unknown, references = {}) => sourceOf('JSON', schema, references)
const string = { type: 'string' }
const open = (properties: object, rest = {}) => ({ type: 'object', properties, ...rest })
const closed = (properties: object, rest = {}) => open(properties, { additionalProperties: false, ...rest })
const event = (kind: string, more = {}) => open({ kind: { const: kind }, ...more }, { required: ['kind'] })
const tree = (type: string) => closed({ size: { type }, children: { type: 'array', items: { $ref: '#' } } })

describe('parsing a JSON Schema', () => {
  test('drops a byte order mark, comments and spacing, and keeps digits and the order of keys', async () => {
    const source = json('\uFEFF{\r\n  "type": "number", // money\r\n  "maximum": 9007199254740993.50\r\n}')
    expect((await parsed(source)).storedText).toBe('{"type":"number","maximum":9007199254740993.50}')
    expect((await parsed(source, true)).storedText).toBe('{"maximum":9007199254740993.50,"type":"number"}')
  })

  test.for([
    ['http://json-schema.org/draft-04/schema#', { minimum: 1, exclusiveMinimum: true }, { exclusiveMinimum: 1 }],
    ['http://json-schema.org/draft-07/schema#', { items: [true] }, { exclusiveMinimum: true }],
    ['https://json-schema.org/draft/2020-12/schema', { prefixItems: [true] }, { items: [true] }],
  ] as const)('applies the meta-schema %s', async ([$schema, valid, invalid]) => {
    await parsed(json({ $schema, ...valid }))
    expect(await refusalOf(engine.parse({ source: json({ $schema, ...invalid }), normalize: false }))).toMatch(
      /^invalid-schema/,
    )
  })

  test.for([
    [open({ id: { type: 'int' } }), /#\/properties\/id\/type is "int", but .* \(array, boolean, integer/],
    [open({ id: { required: true } }), /#\/properties\/id\/required is true, but .* must be array/],
    [{ $ref: 'https://example.com/a.json' }, /"https:\/\/example.com\/a.json" has no target: add a reference/],
    [{ $ref: '#/definitions/a' }, /"#\/definitions\/a" has no target: correct the path/],
    [{ anyOf: [string, { $ref: '#' }] }, /The \$ref "#" leads into a loop/],
    [{ $schema: { toString: 1 } }, /#\/\$schema is .* must be string/],
    [[], /The schema is \[\]: expected an object/],
  ] as const)('names the mistake: %j', async ([schema, message]) => {
    expect(await refusalOf(engine.parse({ source: json(schema), normalize: false }))).toMatch(message)
  })

  test.for([
    ['address.json', {}, 'address.json#/definitions/zip'],
    ['address.json', { $id: 'https://acme.test/order.json' }, 'address.json#/definitions/zip'],
    ['https://acme.test/address.json', { $id: 'https://acme.test/order.json' }, 'address.json#zip'],
  ] as const)('finds the reference %s from %j by %s', async ([name, rest, $ref]) => {
    const address = { definitions: { zip: { $id: '#zip', allOf: [{ $ref: '#/definitions/text' }] }, text: string } }
    const source = json(open({ zip: { $ref } }, rest), { [name]: address })
    await parsed(source)
    expect(await refusalOf(engine.encode({ source, json: '{"zip":1}' }))).toBe(
      'invalid-data: Property zip is 1: expected string',
    )
  })
})

describe('comparing JSON Schemas', () => {
  const sealed = (properties: object) => ({ allOf: [open(properties)], unevaluatedProperties: false })

  test.for([
    [
      'an optional property in a closed object',
      closed({ a: string, b: string }),
      closed({ a: string }),
      /Property b of the writer is not allowed/,
    ],
    [
      'an open object with fewer properties',
      open({ a: string }),
      open({ a: string, b: string }),
      /Property b is only in the reader's .* "additionalProperties": false/,
    ],
    ['an object that opens', open({}), closed({}), /stricter "additionalProperties"/],
    [
      'a property that is no longer required',
      open({ a: string }),
      open({ a: string }, { required: ['a'] }),
      /Property a is required by the reader.*: leave it optional/,
    ],
    [
      'number for integer in a recursive schema',
      tree('number'),
      tree('integer'),
      /Property size may be number for the writer, but only integer/,
    ],
    [
      'a longer enum',
      open({ a: { enum: ['x', 'y'] } }),
      open({ a: { enum: ['x'] } }),
      /Property a may be "y" for the writer/,
    ],
    [
      'a wider bound',
      { type: 'integer', minimum: 0 },
      { type: 'integer', exclusiveMinimum: 0 },
      /stricter "exclusiveMinimum"/,
    ],
    ['a string without its pattern', string, { ...string, pattern: '^(?=a)' }, /stricter "pattern"/],
    ['a nullable string', { oneOf: [{ type: 'null' }, string] }, string, /may be null for the writer, but only string/],
    [
      'another tagged branch of oneOf',
      { oneOf: [event('a'), event('b'), event('c')] },
      { oneOf: [event('a'), event('b')] },
      /no branch of the reader's oneOf takes/,
    ],
    [
      'a wider branch of oneOf',
      { oneOf: [closed({ a: string, c: string }), closed({ b: string })] },
      { oneOf: [closed({ a: string }), closed({ b: string })] },
      /Property c of the writer/,
    ],
    [
      'a longer closed tuple',
      { items: [string, string], additionalItems: false },
      { prefixItems: [string], items: false },
      /Property \[1\] is allowed by the writer/,
    ],
    [
      'a property under unevaluatedProperties',
      sealed({ a: string, b: string }),
      sealed({ a: string }),
      /Property b of the writer/,
    ],
  ] as const)('%s reads the other schema, but not the reverse', async ([, wide, narrow, reason]) => {
    expect(await reasonsOf(json(wide), json(narrow))).toEqual([])
    expect(await reasonsOf(json(narrow), json(wide))).toEqual([expect.stringMatching(reason)])
  })

  test('explains a new branch of oneOf that overlaps with an old one', async () => {
    const [a, b] = [open({ a: string }, { required: ['a'] }), open({ b: string }, { required: ['b'] })]
    expect(await reasonsOf(json({ oneOf: [a, b] }), json({ oneOf: [a] }))).toEqual([
      expect.stringMatching(/branch 0 and branch 1 .*: use anyOf/),
    ])
  })

  test.for([{ ...string, default: 'EUR' }, { $ref: '#/definitions/b' }])(
    'takes a new required property %j',
    async (b) => {
      const reader = closed({ a: string, b }, { required: ['b'], definitions: { b: { default: null } } })
      expect(await reasonsOf(json(reader), json(closed({ a: string })))).toEqual([])
    },
  )

  test("does not let a default hide a branch of the writer's oneOf", async () => {
    const withDefault = open({ b: { default: 1 } }, { required: ['b', 'c'] })
    const writer = { oneOf: [open({}, { required: ['c'] }), withDefault] }
    expect(await reasonsOf(json(string), json(writer))).not.toEqual([])
  })

  describe.for(['anyOf', 'oneOf'])('a large %s', (keyword) => {
    const union = (length: number, branch: (name: string) => object) => {
      const names = Array.from({ length }, (_, index) => `e${index}`)
      const definitions = Object.fromEntries(names.map((name) => [name, branch(name)]))
      return json({ [keyword]: names.map((name) => ({ $ref: `#/definitions/${name}` })).reverse(), definitions })
    }

    test.for([
      ['literals', 1200, (name: string) => ({ ...string, const: name })],
      ['tagged objects', 600, (name: string) => event(name, { id: string })],
      ['objects without a tag', 300, (name: string) => closed({ [name]: string }, { required: [name] })],
    ] as const)('of %s can gain a branch, but not lose one', async ([, length, branch]) => {
      expect(await reasonsOf(union(length + 1, branch), union(length, branch))).toEqual([])
      expect(await reasonsOf(union(length, branch), union(length + 1, branch))).toHaveLength(1)
    })

    test('can change in every branch', async () => {
      const withSize = (type: string) => union(300, (name) => event(name, { size: { type } }))
      expect(await reasonsOf(withSize('number'), withSize('integer'))).toEqual([])
    })
  })

  test('sees a change in a reference', async () => {
    const withAddress = (zip: object) => json(open({ to: { $ref: 'address' } }), { address: open({ zip }) })
    expect(await reasonsOf(withAddress(string), withAddress({ type: 'integer' }))).toEqual([
      expect.stringMatching(/^Property to.zip may be integer/),
    ])
  })

  test('takes a change beside many unchanged conditions', async () => {
    const allOf = Array.from({ length: 40 }, (_, index) => ({
      if: event(`k${index}`),
      else: { required: [`p${index}`] },
    }))
    expect(await reasonsOf(json({ allOf }), json({ allOf, required: ['a'] }))).toEqual([])
  })
})

describe('data of a JSON Schema', () => {
  test('is decoded to one line with its digits, also if it is invalid', async () => {
    const payload = Buffer.from('{\n "id": 9007199254740993 }')
    expect(await resultOf(engine.decode({ source: json(string), payload }))).toBe('{"id":9007199254740993}')
  })

  test('is checked against a backtracking pattern in linear time', async () => {
    const refusal = await refusalOf(
      engine.encode({ source: json({ pattern: '^(a+)+$' }), json: `"${'a'.repeat(100)}!"` }),
    )
    expect(refusal).toMatch(/expected a match of "\^\(a\+\)\+\$"/)
  })

  test.for(
    String.raw`^(?!a) (?<!a)b ^(.)\1$ ^(?<x>a)\k<x>$ ^\s$ ^\S$ ^[\p{L}\s]+$ ^[^\S\n]$ ^[\s\S]$ ^.$ ^[.]$ ^[^]$ []a[b] [\b] \\s a$ \cJ \u{1F600} \ud83d\ude00 \p{Script=Han} ^\w\b \0`.split(
      ' ',
    ),
  )('is checked against %s as ECMAScript does', async (pattern) => {
    for (const text of [...'ab.é山😀 \0\b\v\n\r\x85\xa0\u200b\u2028\u3000\ufeff', '', 'aa', 'ab', 'a\n', '\\s']) {
      const { ok } = await engine.encode({ source: json({ pattern }), json: JSON.stringify(text) })
      expect(ok, JSON.stringify(text)).toBe(new RegExp(pattern, 'u').test(text))
    }
  })

  test.for([
    [{ patternProperties: { '^(?!x\\_)': string } }, '{"a":1}', /Property a is 1: expected string/],
    [{ pattern: 'a++' }, '"b"', /The pattern "a\+\+" cannot be checked/],
  ] as const)('does not pass %j unchecked', async ([schema, text, message]) => {
    expect(await refusalOf(engine.encode({ source: json(schema), json: text }))).toMatch(message)
  })
})

test.for([
  [{ unevaluatedProperties: true }, true],
  [{ allOf: [{ unevaluatedProperties: true }] }, true],
  [{ properties: { a: true } }, false],
])('unevaluatedProperties: false beside allOf with %j takes an undeclared property: %s', async ([inner, isValid]) => {
  const source = json({ allOf: [inner], unevaluatedProperties: false })
  expect((await engine.encode({ source, json: '{"a":1,"b":2}' })).ok).toBe(isValid)
})

import { describe, expect, test } from 'vitest'
import { builtInTexts } from '../../../../../src/foundation/schemas/protobuf/built-in.ts'
import { engine, parsed, reasonsOf, refusalOf, resultOf, sourceOf } from '../../../../support/schemas/schemas.ts'

const proto = (text: string, references = {}) => sourceOf('PROTOBUF', text, references)
const proto3 = (text: string, references = {}) => proto(`syntax = "proto3"; package shop; ${text}`, references)
const order = (body: string) => proto3(`message Order { ${body} } message Item {} enum Kind { NONE = 0; }`)
const order2 = (body: string) => proto(`package shop; message Order { ${body} }`)
const descriptorOf = async (source: ReturnType<typeof proto>) => ({
  ...source,
  text: await resultOf(engine.serialize({ source })),
})

describe('parsing a Protobuf schema', () => {
  test('drops a byte order mark, CRLF and comments, and keeps custom options', async () => {
    const file = `\uFEFFsyntax = "proto3";\r\n// Orders\r\npackage shop; import "confluent/meta.proto";\r\n/* one */ message Order {
      Item item = 2 [(confluent.field_meta) = { tags: ["PII"] params { key: "a" } }]; string url = 1 [json_name = "url"]; message Item {} }`
    const { storedText } = await parsed(proto(file))
    expect(storedText).toBe(`syntax = "proto3";
package shop;

import "confluent/meta.proto";

message Order {
  Item item = 2 [(confluent.field_meta) = {tags: ["PII"], params: {key: "a"}}];
  string url = 1;

  message Item {
  }
}
`)
    expect((await parsed(proto(storedText))).storedText).toBe(storedText)
    expect((await parsed(proto(file), true)).storedText).toMatch(/url = 1;\n {2}\.shop\.Order\.Item item = 2/)
  })

  test('counts the order of fields for identity unless it normalizes', async () => {
    const [one, other] = [order('int32 a = 1; Item b = 2;'), order('shop.Item b = 2; int32 a = 1;')]
    expect((await parsed(one)).identity).not.toBe((await parsed(other)).identity)
    expect((await parsed(one, true)).identity).toBe((await parsed(other, true)).identity)
  })

  test('knows the built-in imports', async () => {
    const names = [
      ...builtInTexts.keys(),
      ...['api', 'descriptor', 'struct', 'field_mask'].map((name) => `google/protobuf/${name}.proto`),
    ]
    await parsed(
      proto3(
        `${names.map((name) => `import "${name}";`).join('')} message A { google.type.Money a = 1; confluent.type.Decimal b = 2; }`,
      ),
    )
  })

  test('takes references as text or descriptor, and follows public imports', async () => {
    const place = (await descriptorOf(proto('syntax = "proto3"; package geo; message Place { string city = 1; }'))).text
    const references = { 'place.proto': place, 'all.proto': 'import public "place.proto";' }
    const source = proto3('import "all.proto"; message Order { geo.Place to = 1; }', references)
    expect(await resultOf(engine.decode({ source, payload: Buffer.from('000a030a0161', 'hex') }))).toBe(
      '{"to":{"city":"a"}}',
    )
  })

  test('ends a comment at a CR', async () => {
    expect(await parsed(proto(`// Orders\r${order('// none\rint32 a = 1;').text}\n`))).toEqual(
      await parsed(order('int32 a = 1;')),
    )
  })

  test('takes edition 2024, with its visibility and its imports of options', async () => {
    const source =
      proto(`edition = "2024"; import option "google/protobuf/java_features.proto"; import option "absent.proto";
      option features.enforce_naming_style = STYLE_LEGACY; option features.(pb.java).large_enum = true;
      export message A { local enum E { X = 0; } string local = 1; }`)
    const { storedText, identity } = await parsed(await descriptorOf(source))
    expect(storedText).toMatch(
      /import option "absent.*STYLE_LEGACY.*\(pb.java\) = \{large_enum: true.*export message A.*local enum E/s,
    )
    expect(identity).toBe((await parsed(source)).identity)
    expect(await resultOf(engine.decode({ source, payload: Buffer.from('000a0161', 'hex') }))).toBe('{"local":"a"}')
  })

  test.for([
    [
      '(confluent.field_meta).tags = "PII", (.confluent.field_meta).tags = "X"',
      '(confluent.field_meta) = {tags: ["PII", "X"]}',
    ],
    ['(secret) = true', '(shop.secret) = true'],
    ['(unknown).a = "b", (other) = {c: 1}', '(unknown).a = "b", (other) = {c: 1}'],
  ] as const)('keeps the custom option %s through a descriptor', async ([written, printed]) => {
    const options = proto3(
      'import "google/protobuf/descriptor.proto"; extend google.protobuf.FieldOptions { bool secret = 5000; }',
    )
    const source = proto3(`import "o"; message A { string a = 1 [${written}]; }`, {
      o: (await descriptorOf(options)).text,
    })
    const { storedText, identity } = await parsed(await descriptorOf(source))
    expect(storedText).toContain(`[${printed}]`)
    expect(identity).toBe((await parsed(source)).identity)
  })

  test('keeps the features of an edition through a descriptor', async () => {
    const source = proto(
      'edition = "2023"; message A { int32 a = 1 [features.field_presence = LEGACY_REQUIRED]; reserved b; }',
    )
    expect(await parsed(await descriptorOf(source))).toEqual(await parsed(source))
    expect(await reasonsOf(source, proto('edition = "2023"; message A {}'))).toEqual([
      expect.stringContaining('is required'),
    ])
  })

  test.for([
    [proto('syntax = "proto3";\nmessage A {\n  int32 a = 1\n}'), /Line 4, column 1: expected ";", but found "}"/],
    [proto('message A { string a = 1; }'), /add one, or begin the file with syntax = "proto3"/],
    [proto('{"type":"record"}'), /Line 1, column 1: expected message, enum/],
    [proto('bm90IGEgZGVzY3JpcHRvcg=='), /neither the text of a .proto file nor a FileDescriptorProto/],
    [proto('// Orders syntax = "proto3"; message A {}'), /the schema has only comments/],
    [
      order('string a = 1 [(confluent.field_meta).tag = "PII"];'),
      /\(confluent.field_meta\) in shop.Order .* unknown field "tag"/,
    ],
    [proto(' '), /The schema is empty/],
    [order('Itm a = 1;'), /Field shop.Order.a has the unknown type "Itm": define it, or import/],
    [order('int32 a = 1; int32 b = 1;'), /Field shop.Order.b has the number 1, as a does: give it another/],
    [order('reserved 1 to 3; int32 a = 2;'), /Field shop.Order.a has the reserved number 2/],
    [order('int32 a = 0;'), /0 is out of range for the number of field a: expected 1 to 536870911/],
    [order('required int32 a = 1;'), /proto3 has no required fields: remove the word/],
    [order('int32 a = 1 [depreciated = true];'), /depreciated is not one of the FieldOptions/],
    [proto3('enum E { A = 1; }'), /Enum shop.E begins with A = 1: in proto3 the first value must be 0/],
    [
      proto3('import "/etc/a.proto";'),
      /The import "\/etc\/a.proto" is unknown: register that file, and add a reference/,
    ],
    [proto3('import "a";', { a: 'import "a";' }), /In the reference "a": The file "a" imports itself/],
  ] as const)('names the mistake and the way out: %#', async ([source, message]) => {
    const refusal = await refusalOf(engine.parse({ source, normalize: false }))
    expect(refusal).toMatch(/^invalid-schema: /)
    expect(refusal).toMatch(message)
  })
})

describe('comparing Protobuf schemas', () => {
  const groups = [
    ['int32', 'uint64', 'bool', 'Kind'],
    ['sint32', 'sint64'],
    ['fixed32', 'sfixed32'],
    ['fixed64', 'sfixed64'],
    ['string', 'bytes'],
    ['float'],
    ['double'],
    ['Item'],
    ['Order'],
  ]

  test('lets a type change only within its group', async () => {
    for (const reader of groups.flat()) {
      for (const writer of groups.flat()) {
        const reasons = await reasonsOf(order(`${reader} a = 1;`), order(`${writer} b = 1;`))
        expect(reasons.length === 0, `${writer} to ${reader}`).toBe(
          groups.some((group) => group.includes(reader) && group.includes(writer)),
        )
      }
    }
  })

  test.for([
    ['added and removed fields', order('int32 a = 1;'), order('string b = 2;')],
    ['a renamed map', order('map<string, Item> a = 1;'), order('map<string, Item> b = 1;')],
    ['one field that moves into a new oneof', order('oneof o { int32 a = 1; int32 c = 3; }'), order('int32 a = 1;')],
    ['a renamed oneof', order('oneof p { int32 a = 1; int32 b = 2; }'), order('oneof o { int32 a = 1; int32 b = 2; }')],
    ['a field that is no longer optional', order('int32 a = 1;'), order('optional int32 a = 1;')],
    [
      'a field that leaves its oneof',
      order('oneof o { int32 a = 1; } int32 b = 2;'),
      order('oneof o { int32 a = 1; int32 b = 2; }'),
    ],
    [
      'a oneof that is split',
      order('oneof o { int32 a = 1; } oneof p { int32 b = 2; }'),
      order('oneof o { int32 a = 1; int32 b = 2; }'),
    ],
    ['a new message', order('message New {}'), order('')],
  ] as const)('allows %s', async ([, reader, writer]) => {
    expect(await reasonsOf(reader, writer)).toEqual([])
  })

  const withLocation = (type: string) =>
    proto3('import "p"; message Order { Place to = 1; }', { p: `message Place { optional ${type} zip = 1; }` })

  test.for([
    [
      proto('package other;'),
      order(''),
      'The package is "other" for the reader and "shop" for the writer: keep the package',
    ],
    [
      order(''),
      order('message Old {}'),
      'Message shop.Order.Old of the writer is missing for the reader: keep the message',
    ],
    [
      order('string a = 1;'),
      order('int32 a = 1;'),
      'Field shop.Order.a (number 1) is string for the reader and int32 for the writer: keep the type, or use a new number',
    ],
    [order('map<string, float> a = 1;'), order('map<string, int32> a = 1;'), 'is map<string, float> for the reader'],
    [order('int32 a = 1;'), order('repeated int32 a = 1;'), 'is a packed list for the writer'],
    [
      order2('required int32 a = 1;'),
      order2(''),
      'Field shop.Order.a (number 1) is required by the reader, but not by the writer',
    ],
    [order2(''), order2('required int32 a = 1;'), 'is required by the writer, and the reader lacks it: keep the field'],
    [
      order('oneof o { int32 a = 1; }'),
      order('oneof o { int32 a = 1; int32 b = 2; }'),
      'Field shop.Order.b (number 2) is in oneof o for the writer',
    ],
    [
      order('oneof o { int32 a = 1; int32 b = 2; }'),
      order('int32 a = 1; int32 b = 2;'),
      'Fields a and b of shop.Order can be set together',
    ],
    [withLocation('string'), withLocation('int32'), 'Field Place.zip (number 1) is string for the reader'],
  ] as const)('names the field and the way out: %#', async ([reader, writer, reason]) => {
    expect(await reasonsOf(reader, writer)).toEqual([expect.stringContaining(reason)])
  })
})

describe('Protobuf data', () => {
  const source = proto3(`import "google/protobuf/timestamp.proto"; import "google/protobuf/any.proto";
    message Order { int64 order_id = 1; int32 count = 2; google.protobuf.Timestamp at = 3; google.protobuf.Any extra = 4; }
    message Batch { map<string, int32> sizes = 1; message Line { string sku = 1; } }`)
  const decoded = (hex: string) => engine.decode({ source, payload: Buffer.from(hex, 'hex') })

  test.for([
    [
      undefined,
      '{"order_id":"9007199254740993","count":0,"at":"1970-01-01T00:00:01Z"}',
      '000881808080808080101a020801',
    ],
    [undefined, '{"order_id":"0","count":0,"extra":{"type_url":"a/B","value":"AQ=="}}', '0022080a03612f42120101'],
    ['shop.Batch', '{"sizes":{"a":1}}', '02020a050a01611001'],
    ['Batch.Line', '{"sku":"a"}', '0402000a0161'],
  ] as const)('of message %s holds %s', async ([messageName, json, hex]) => {
    expect(await resultOf(decoded(hex))).toBe(json)
    const encoded = await resultOf(
      engine.encode({ source, json: json.replace(/"(\d+)"/, '$1'), ...(messageName && { messageName }) }),
    )
    expect(Buffer.from(encoded).toString('hex')).toBe(hex)
  })

  test('is decoded without message indexes, and with indexes that count the entry type of a map', async () => {
    expect(await resultOf(decoded('08011002'))).toBe('{"order_id":"1","count":2}')
    expect(await resultOf(decoded(''))).toBe('{"order_id":"0","count":0}')
    expect(await resultOf(decoded('0402020a0161'))).toBe('{"sku":"a"}')
  })

  test('that does not fit is refused with the name of the field', async () => {
    expect(await refusalOf(decoded('000a0161'))).toMatch(
      /^invalid-data: .* field shop.Order.order_id has the wire type 2 instead of 0/,
    )
    expect(await refusalOf(engine.encode({ source, json: '{"count":"many"}' }))).toMatch(
      /^invalid-data: .*shop.Order.count/,
    )
    expect(await refusalOf(engine.encode({ source, json: '{"cuont":1}' }))).toMatch(
      /^invalid-data: .*"cuont" is unknown/,
    )
    expect(await refusalOf(engine.encode({ source, json: '{}', messageName: 'Sale' }))).toMatch(
      /no message Sale: it has \["shop.Order"/,
    )
  })
})

test('a large number in a Struct or Value stays a number', async () => {
  const text = `syntax = "proto3"; import "google/protobuf/struct.proto";
    message M { google.protobuf.Struct all = 1; map<string, google.protobuf.Value> by_key = 2; }`
  const source = { type: 'PROTOBUF', text, dependencies: [] } as const
  const json = '{"all":{"nanos":[1700000000123456800]},"by_key":{"a":100000000000000000000}}'
  expect(await resultOf(engine.decode({ source, payload: await resultOf(engine.encode({ source, json })) }))).toBe(json)
})

test('an escaped surrogate pair and an octal float default are read as protoc reads them', async () => {
  const fields = String.raw`optional string s = 1 [default = "\ud83d\ude00"]; optional float f = 2 [default = 017];`
  const { storedText } = await parsed(sourceOf('PROTOBUF', `message M { ${fields} }`))
  expect(storedText).toMatch(/default = "😀".*default = 15\b/s)
})

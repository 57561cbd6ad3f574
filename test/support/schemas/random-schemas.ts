import type { AnyJson } from '../../../src/foundation/base/index.ts'
import { Prng } from '../../simulation/simulator/platform/prng.ts'

/** Picks one of the options for a place in a schema. */
type Choose = <T>(path: string, options: readonly T[]) => T

/** Two schemas that differ in a few choices, as two versions do. Unrelated schemas would hardly ever be compatible. */
export function similarPair<T>(seed: number, build: (choose: Choose) => T): [T, T] {
  const random = new Prng(seed, 'schemas')
  const draws = new Map<string, number>()
  const chooser =
    (changeShare: number): Choose =>
    (path, options) => {
      if (!draws.has(path) || random.chance(changeShare)) draws.set(path, random.between(0, 9999))
      return options[draws.get(path)! % options.length]!
    }
  return [build(chooser(0)), build(chooser([0.03, 0.08, 0.2][seed % 3]!))]
}

const primitives = ['null', 'boolean', 'int', 'long', 'float', 'double', 'bytes', 'string']

/** Has recursion, aliases, namespaces, defaults and logical types. A few results are invalid. */
export function randomAvro(choose: Choose): unknown {
  const defined: string[] = []
  function type(path: string, depth: number, enclosing: string, isBranch = false): unknown {
    const nested = depth > 2 ? [] : ['record', 'record', 'array', 'map', ...(isBranch ? [] : ['union', 'union'])]
    const kinds = ['primitive', 'primitive', 'logical', 'enum', 'fixed', 'name', ...nested]
    const kind = choose(`${path} kind`, depth === 0 ? ['record', 'record', 'record', ...kinds] : kinds)
    const inner = (key: string, namespace = enclosing) => type(`${path}/${key}`, depth + 1, namespace, kind === 'union')
    if (kind === 'array') return { type: kind, items: inner('items') }
    if (kind === 'map') return { values: inner('values'), type: kind }
    if (kind === 'union') {
      const branches = ['null', inner('1'), inner('2')].filter((_, index) => choose(`${path} has ${index}`, [1, 1, 0]))
      const nameOf = (branch: AnyJson) => branch.name ?? branch.type ?? branch
      return branches.filter((branch, index) => branches.findIndex((each) => nameOf(each) === nameOf(branch)) === index)
    }
    if (kind === 'logical') {
      return choose(`${path} logical`, [
        { type: 'long', logicalType: 'timestamp-millis' },
        { logicalType: 'date', type: 'int' },
        { type: 'bytes', logicalType: 'decimal', precision: 9, scale: 2 },
        { type: 'bytes', logicalType: 'decimal', precision: 5, scale: 1 },
        { type: 'string' },
      ])
    }
    // Inside a namespace, Java 1.12 cannot name a type that has none. Rookery can.
    const targets = defined.filter((name) => enclosing === '' || name.includes('.'))
    if (kind === 'name' && targets.length > 0) return choose(`${path} target`, targets)
    if (kind === 'name' || kind === 'primitive') return choose(`${path} primitive`, primitives)
    const stem = `T${path.replace(/\W/g, '_')}`
    const name = stem + choose(`${path} name`, ['', '', '', 'x'])
    const namespace = choose(`${path} namespace`, [undefined, undefined, 'a', 'b.c'])
    const space = namespace ?? enclosing
    defined.push(space === '' ? name : `${space}.${name}`)
    const aliases = choose(`${path} aliases`, [
      undefined,
      undefined,
      [name === stem ? `${stem}x` : stem],
      [`a.${stem}y`],
    ])
    const named = { aliases, name, namespace, type: kind, doc: choose(`${path} doc`, [undefined, 'Größe']) }
    if (kind === 'fixed') return { ...named, size: choose(`${path} size`, [2, 2, 4]) }
    if (kind === 'enum') {
      const symbols = choose(`${path} symbols`, [['A'], ['A', 'B'], ['B', 'A'], ['A', 'B', 'C']])
      return { ...named, symbols, default: choose(`${path} default`, [undefined, undefined, 'A']) }
    }
    const fields = ['f', 'g', 'h']
      .filter((field) => choose(`${path} has ${field}`, [1, 1, 0]))
      .map((field) => {
        const fieldType = inner(field, space)
        return {
          type: fieldType,
          name: field + choose(`${path} ${field} name`, ['', '', '', '2']),
          owner: choose(`${path} ${field} owner`, [undefined, undefined, { team: 'x' }]),
          aliases: choose(`${path} ${field} aliases`, [undefined, undefined, undefined, [field], ['g']]),
          default: choose(`${path} ${field} default`, [undefined, avroDefault(fieldType)]),
        }
      })
    return { ...named, fields }
  }
  return type('', 0, '')
}

function avroDefault(type: AnyJson): unknown {
  if (Array.isArray(type)) return type.length === 0 ? undefined : avroDefault(type.at(-1))
  const defaults = { null: null, boolean: true, int: 1, long: 2, float: 1.5, double: 2.5, array: [], map: {} }
  return { ...defaults, bytes: 'a', string: 'b', enum: 'A', fixed: 'ab' }[(type.type ?? type) as 'int']
}

/** A schema of draft 2019-09. Its names and limits come from small sets, so that `randomDocument` hits its edges. */
export function randomJsonSchema(choose: Choose): object {
  function schema(path: string, depth: number, mayRefer: boolean): unknown {
    const pick = <T>(key: string, ...options: T[]) => choose(`${path} ${key}`, options)
    const maybe = <T>(key: string, ...options: T[]) => pick(key, undefined, undefined, undefined, ...options)
    const inside = (key: string) => schema(`${path}/${key}`, depth + 1, true)
    const beside = (key: string) => schema(`${path}/${key}`, depth + 1, mayRefer)
    const rarely = <T>(key: string, make: () => T) => (pick(`has ${key}`, 0, 0, 0, 0, 0, 0, 1) ? make() : undefined)
    const nested = ['object', 'object', 'object', 'array', 'tuple', 'anyOf', 'oneOf', 'allOf', 'not', 'if']
    const leaves = ['number', 'string', 'types', 'enum', 'any', ...(mayRefer ? ['ref'] : [])]
    const kind = choose(`${path} kind`, depth === 0 ? nested : depth > 2 ? leaves : [...leaves, ...leaves, ...nested])
    switch (kind) {
      case 'number':
        return {
          type: pick('type', 'integer', 'number'),
          minimum: maybe('minimum', 0, 0.5, 1),
          exclusiveMinimum: rarely('above', () => pick('above', 0, 1)),
          maximum: maybe('maximum', 1, 2.5, 4),
          exclusiveMaximum: rarely('below', () => pick('below', 2, 4)),
          multipleOf: maybe('multipleOf', 0.5, 2),
        }
      case 'string':
        return {
          type: 'string',
          minLength: maybe('min', 1, 2),
          maxLength: maybe('max', 1, 2),
          pattern: maybe('pattern', '^a', 'b'),
        }
      case 'types':
        return {
          type: pick<unknown>('types', 'null', 'boolean', ['string', 'null'], ['integer', 'string'], 'object', 'array'),
        }
      case 'enum':
        return pick<object>(
          'enum',
          { const: 'a' },
          { const: 1 },
          { enum: ['a', 'b'] },
          { enum: ['a', 1, null] },
          { enum: [{}, [1]] },
        )
      case 'any':
        return pick<unknown>('any', true, {}, { description: 'x' }, false)
      case 'ref':
        return { $ref: pick('ref', '#', '#/$defs/shared') }
      case 'object':
        return {
          type: pick('object', 'object', 'object', 'object', undefined),
          properties: Object.fromEntries(
            ['a', 'b', 'c'].filter((name) => pick(name, 1, 1, 0)).map((name) => [name, inside(name)]),
          ),
          required: maybe('required', ['a'], ['b'], ['a', 'b']),
          additionalProperties: pick(
            'open',
            () => undefined,
            () => false,
            () => false,
            () => inside('rest'),
          )(),
          patternProperties: rarely('patterns', () => ({ [pick('key', '^a', 'b')]: inside('pattern') })),
          minProperties: rarely('min', () => pick('min', 1, 2)),
          maxProperties: rarely('max', () => pick('max', 1, 2)),
          propertyNames: rarely('names', () => ({ maxLength: pick('length', 1, 2) })),
          dependentRequired: rarely('needs', () => ({ a: pick('needs', ['b'], ['c']) })),
          dependentSchemas: rarely('then', () => ({ b: beside('dependent') })),
        }
      case 'array':
      case 'tuple':
        return {
          type: 'array',
          ...(kind === 'array'
            ? { items: inside('0') }
            : { items: [inside('0'), inside('1')].slice(pick('skip', 0, 1)), additionalItems: inside('more') }),
          minItems: maybe('min', 1, 2),
          maxItems: maybe('max', 1, 2),
          uniqueItems: maybe('unique', true),
          // ajv misjudges `contains` beside a tuple if the array is empty.
          contains: kind === 'array' ? rarely('contains', () => inside('contains')) : undefined,
        }
      case 'not':
        return { not: beside('not') }
      case 'if':
        return Object.fromEntries(['if', 'then', 'else'].map((key) => [key, beside(key)]))
      default:
        return { [kind]: ['0', '1', '2'].slice(0, pick('count', 2, 2, 3)).map(beside) }
    }
  }
  const $schema = 'https://json-schema.org/draft/2019-09/schema'
  return { $schema, ...(schema('', 0, false) as object), $defs: { shared: schema('shared', 2, false) } }
}

const scalars = [null, true, false, -1, 0, 0.5, 1, 1.25, 2, 2.5, 3, 4, 6, '', 'a', 'b', 'ab', 'cab']

export function randomDocument(random: Prng, depth = 0): unknown {
  const kind = random.between(0, depth > 2 ? 0 : depth === 0 ? 4 : 6)
  if (kind === 1) return Array.from({ length: random.between(0, 3) }, () => randomDocument(random, depth + 1))
  if (kind !== 2 && (kind !== 3 || depth > 0)) return scalars[random.between(0, scalars.length - 1)]
  const names = ['a', 'b', 'c', 'ab', 'zzz'].filter((name) => random.chance(name.length === 1 ? 0.4 : 0.1))
  return Object.fromEntries(names.map((name) => [name, randomDocument(random, depth + 1)]))
}

const protoScalars =
  'double float int32 int64 uint32 uint64 sint32 sint64 fixed32 fixed64 sfixed32 sfixed64 bool string bytes'

/** The messages of a valid `.proto` file, with nested types, maps, oneofs and names that hide each other. */
export function randomProto(choose: Choose, packageName: string): string {
  const isProto3 = choose('syntax', [true, true, false])
  function message(name: string, path: string, depth: number): string {
    const pick = <T>(key: string, ...options: T[]) => choose(`${path} ${key}`, options)
    const hasInner = depth < 2 && pick('inner', true, false)
    const types = [...protoScalars.split(' '), 'Kind', 'Other', `.${packageName}.Other`, 'google.protobuf.Timestamp']
    const typeOf = (number: number) =>
      pick(`${number} type`, ...types, ...(hasInner ? ['Inner', `${name}.Inner`] : ['int32', 'string']))
    const member = (number: number) =>
      `${typeOf(number)} ${pick(`${number} name`, 'f', 'snake_case_', '_x', 'camelCase')}${number} = ${number}`
    const field = (number: number) => {
      const label = pick(`${number} label`, '', '', '', 'optional ', 'repeated ', 'map', 'required ')
      if (label === 'map')
        return `map<${pick(`${number} key`, 'string', 'int64')}, ${typeOf(number)}> by_name${number} = ${number};`
      const options = pick(`${number} options`, '', '', ' [deprecated = true]', ` [json_name = "j${number}"]`)
      return `${isProto3 ? label.replace('required ', '') : label || 'optional '}${member(number)}${options};`
    }
    const numbers = [1, 2, 3, 16, 300].filter((number) => pick(`has ${number}`, true, true, true, false))
    const inOneof = numbers.filter((number) => pick(`${number} in oneof`, false, false, false, true))
    const statements = numbers.filter((number) => !inOneof.includes(number)).map(field)
    if (inOneof.length > 0)
      statements.splice(
        pick('oneof at', 0, 1, 9),
        0,
        `oneof choice { ${inOneof.map((number) => `${member(number)};`).join(' ')} }`,
      )
    if (hasInner) statements.splice(pick('inner at', 0, 1, 9), 0, message('Inner', `${path}/inner`, depth + 2))
    if (pick('reserved', false, true)) statements.push('reserved 5, 7 to 9, 1000 to max; reserved "old";')
    return `message ${name} {\n${statements.join('\n')}\n}`
  }
  return `syntax = "${isProto3 ? 'proto3' : 'proto2'}";
    package ${packageName};
    import "google/protobuf/timestamp.proto";
    ${message('Main', 'main', 0)}
    ${message('Other', 'other', 2)}
    enum Kind { UNKNOWN = 0; ${choose('kinds', ['', 'ONE = 1;', 'ONE = 1; BELOW = -1;'])} }`
}

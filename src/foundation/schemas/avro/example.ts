import { Budget, checkDepth } from '../limits.ts'
import { RefusalError } from '../refusal.ts'
import { decodeAvro, isAmbiguous } from './decode.ts'
import { encodeAvro } from './encode.ts'
import { type AvroType, decimalScale, packedZero, typeName } from './model.ts'

/** JSON text that `encodeAvro` takes: the defaults, and else empty values. */
export function avroExample(root: AvroType): string {
  try {
    // A schema spells a default differently from data, so the encoder fills the defaults in.
    return decodeAvro(root, encodeAvro(root, emptyValue(root, true)))
  } catch (error) {
    if (!(error instanceof RefusalError) || error.reason !== 'invalid-data') throw error
    return JSON.stringify(emptyValue(root, false)) // An imported schema may have an invalid default.
  }
}

function emptyValue(root: AvroType, omitsDefaults: boolean): unknown {
  const budget = new Budget('The schema has too many fields for an example')
  const exampleOf = (type: AvroType, depth: number): unknown => {
    budget.spend(10)
    checkDepth(depth, 'An example of the schema')
    if (decimalScale(type) !== undefined) return 0
    switch (type.kind) {
      case 'record':
        return Object.fromEntries(
          [...type.fields.values()]
            .filter((field) => !omitsDefaults || field.default === undefined)
            .map((field) => [field.name, exampleOf(field.type, depth + 1)]),
        )
      case 'union': {
        const [first] = type.branches
        if (first === undefined || type.branches.some(({ kind }) => kind === 'null')) return null
        const value = exampleOf(first, depth + 1)
        return isAmbiguous(type) ? { [typeName(first)]: value } : value
      }
      case 'enum':
        return type.symbols[0]
      case 'fixed':
        budget.spend(type.size)
        return packedZero(type) ?? '0'.repeat(type.size)
      default:
        return packedZero(type) ?? emptyValues[type.kind]
    }
  }
  return exampleOf(root, 0)
}

const emptyValues = {
  null: null,
  boolean: false,
  int: 0,
  long: 0,
  float: 0,
  double: 0,
  bytes: '',
  string: '',
  array: [],
  map: {},
}

import { Budget, checkDepth } from '../limits.ts'
import { isAmbiguous } from './decode.ts'
import { type AvroType, decimalScale, typeName } from './model.ts'

/** A value of the type that `encodeAvro` takes: the defaults, and else empty values. */
export function avroExample(root: AvroType): unknown {
  const budget = new Budget('The schema has too many fields for an example')
  const exampleOf = (type: AvroType, depth: number): unknown => {
    budget.spend(10)
    checkDepth(depth, 'An example of the schema')
    if (decimalScale(type) !== undefined) return 0
    switch (type.kind) {
      case 'record':
        return Object.fromEntries(
          [...type.fields.values()].map((field) => [
            field.name,
            // The default of bytes is a string, also for a decimal.
            field.default === undefined || decimalScale(field.type) !== undefined
              ? exampleOf(field.type, depth + 1)
              : field.default,
          ]),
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
        return '0'.repeat(type.size)
      default:
        return emptyValues[type.kind]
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

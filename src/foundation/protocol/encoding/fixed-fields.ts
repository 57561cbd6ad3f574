/**
 * Source code for the fields whose size is known in advance. Most of a message is runs of those, so a run has one bounds
 * check, and its fields lie at constant distances. For a partition's index and error code a reader gets:
 *
 *     at = r.takeRun(6, sizes)
 *     const $index = view.getInt32(at)
 *     const $errorCode = view.getInt16(at + 4)
 */
import { AssertionError } from '../../base/index.ts'
import { highHalfOf, int64OfView, tooHighInt64, tooLowInt64 } from './int64.ts'
import type { Field } from './schema.ts'

/** The functions make source code, which finds the memory in the variable `view`. The source of `read` evaluates `at` once. */
export interface FixedType {
  readonly bytes: number
  read(at: string): string
  write(at: string, value: string): string
}

export const fixedTypes: Partial<Record<Field['kind'], FixedType>> = {
  int8: checked('int8', 'Int8', 1, (value) => `${value} << 24 >> 24`),
  int16: checked('int16', 'Int16', 2, (value) => `${value} << 16 >> 16`),
  uint16: checked('uint16', 'Uint16', 2, (value) => `${value} & 0xffff`),
  int32: checked('int32', 'Int32', 4, (value) => `${value} | 0`),
  int64Wide: checked('int64', 'BigInt64', 8, (value) => `BigInt.asIntN(64, ${value})`),
  // Exact within 2^53; `tooHighInt64` or `tooLowInt64` beyond.
  int64: {
    bytes: 8,
    read: (at) => `int64OfView(view, ${at})`,
    write: (at, value) => `writeInt64(view, ${at}, ${value})`,
  },
  float64: {
    bytes: 8,
    read: (at) => `view.getFloat64(${at})`,
    write: (at, value) => `view.setFloat64(${at}, ${value})`,
  },
  // Any byte but zero is true, as in Kafka.
  boolean: {
    bytes: 1,
    read: (at) => `view.getInt8(${at}) !== 0`,
    write: (at, value) => `view.setInt8(${at}, ${value} ? 1 : 0)`,
  },
}

/** `wrapped` gives the value that the type would hold in place of one out of its range. */
function checked(name: string, accessor: string, bytes: number, wrapped: (value: string) => string): FixedType {
  return {
    bytes,
    read: (at) => `view.get${accessor}(${at})`,
    write: (at, value) =>
      `if ((${wrapped(value)}) !== ${value}) outOfRange('${name}', ${value}); view.set${accessor}(${at}, ${value})`,
  }
}

/** A field of a run, and the variable that has its value. */
export interface FixedField {
  readonly type: FixedType
  readonly value: string
}

/** Declares the fields' variables. `sizes` names a constant with the size of each field. */
export function readRunSource(run: readonly FixedField[], sizes: string): string {
  const { bytes, lines } = laidOut(run, ({ type, value }, at) => `const ${value} = ${type.read(at)}`)
  return `at = r.takeRun(${bytes}, ${sizes})\n${lines}`
}

export function writeRunSource(run: readonly FixedField[]): string {
  if (run.length === 0) return ''
  const { bytes, lines } = laidOut(run, ({ type, value }, at) => type.write(at, value))
  return `{ const at = w.room(${bytes}), view = w.view\n${lines} }`
}

function laidOut(run: readonly FixedField[], lineOf: (field: FixedField, at: string) => string) {
  const lines: string[] = []
  let bytes = 0
  for (const field of run) {
    lines.push(lineOf(field, bytes === 0 ? 'at' : `at + ${bytes}`))
    bytes += field.type.bytes
  }
  return { bytes, lines: lines.join('\n') }
}

/** The functions that the source calls. */
export const fixedFieldHelpers = { int64OfView, writeInt64, outOfRange }

function writeInt64(view: DataView, at: number, value: number): void {
  if (!Number.isSafeInteger(value) && value !== tooHighInt64 && value !== tooLowInt64) outOfRange('int64', value)
  view.setInt32(at, highHalfOf(value))
  view.setInt32(at + 4, value)
}

export function outOfRange(type: string, value: number | bigint): never {
  throw new AssertionError(`${value} is not a valid ${type}`)
}

/** Builds requests from the protocol's definitions, and knows the boundary values of each type. */
import { zeroUuid } from '../../../../../src/foundation/base/index.ts'
import { tooHighInt64, tooLowInt64 } from '../../../../../src/foundation/protocol/encoding/int64.ts'
import type { Field, Fields } from '../../../../../src/foundation/protocol/encoding/schema.ts'
import { inRange } from '../../../../../src/foundation/protocol/encoding/versions.ts'
import { maxStringBytes } from '../../../../../src/foundation/protocol/index.ts'

/** Values by the name of a field, or by `parent.field`. */
export type Known = Record<string, unknown>

/** Gets the usual value of each field, and returns the one to send. `boundaries` lists the alternatives. */
export type Vary = (path: string, usual: unknown, boundaries: () => readonly unknown[]) => unknown

/** A field that `known` lacks gets its default, and an array of structs gets one element. */
export function requestOf(fields: Fields, version: number, known: Known, vary: Vary, parent = ''): Known {
  const entries = Object.entries(fields).map(([name, field]) => {
    if (!inRange(field.versions, version)) return [name, field.default]
    const path = `${parent}.${name}`
    const key = [path, name].find((each) => each in known)
    const inner = () => requestOf(field.fields, version, known, vary, name)
    let usual = field.default
    if (key !== undefined && (field.kind !== 'array' || key === path)) usual = known[key]
    else if (field.kind === 'array') usual = [inner()]
    else if (field.kind === 'struct') usual = inner()
    const boundaries = () => [...boundariesOf(field, usual), ...(inRange(field.nullable, version) ? [null] : [])]
    return [name, vary(path, usual, boundaries)]
  })
  return Object.fromEntries(entries)
}

/** Each replacement character goes on the wire as one invalid byte, so the third string grows when it is read. */
export function stringBoundaries(usual: string): string[] {
  return ['', usual.padEnd(maxStringBytes, 'x'), usual.padEnd(12_000, '\ufffd'), `${usual}\0\n"\\{}😀`, '__proto__']
}

const integers = (bits: number) => [-(2 ** (bits - 1)), -2, -1, 0, 1, 2, 2 ** (bits - 1) - 2, 2 ** (bits - 1) - 1]

function boundariesOf({ kind, element }: Field, usual: unknown): readonly unknown[] {
  switch (kind) {
    case 'int8':
      return [...integers(8), 3, 4]
    case 'int16':
      return integers(16)
    case 'uint16':
      return [0, 0xffff]
    case 'int32':
      return integers(32)
    case 'int64':
      return [tooLowInt64, ...integers(54).slice(1), 2 ** 31, 2 ** 52 + 1, tooHighInt64]
    case 'int64Wide':
      return [-(2n ** 63n), -3n, -2n, -1n, 0n, 2n ** 63n - 1n]
    case 'float64':
      return [Number.NaN, Number.POSITIVE_INFINITY, -1, 0, Number.MIN_VALUE, 2 ** 63, Number.MAX_VALUE]
    case 'boolean':
      return [!usual]
    case 'uuid':
      return [zeroUuid, 'AAAAAAAAAAAAAAAAAAAAAQ', '_____________________w']
    case 'string':
      return stringBoundaries(String(usual ?? '').slice(0, 100))
    case 'bytes':
    case 'records':
      return [Buffer.alloc(0), Buffer.alloc(20, 0xff), Buffer.alloc(200_000)]
    case 'struct':
      return []
    case 'array':
    case 'arrayOf': {
      const list = (usual ?? []) as readonly unknown[]
      return [
        [],
        [...list, ...list],
        ...(element === undefined ? [] : boundariesOf(element, list[0]).map((each) => [each])),
      ]
    }
  }
}

import { randomBytes } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { codecLibraries as native } from '../../../../../src/foundation/protocol/compression/codec-libraries.ts'
import { decompress } from '../../../../../src/foundation/protocol/compression/compression.ts'
import { wasmCodecs } from '../../../../../src/foundation/protocol/compression/wasm-codecs.ts'

const folder = dirname(createRequire(import.meta.url).resolve('@platformatic/wasm-utils'))
const wasm = wasmCodecs(() => readFileSync(join(folder, 'native.wasm')))
const samples = [Buffer.alloc(0), Buffer.from('a'), randomBytes(70_000), Buffer.alloc(3_000_000, 'latte')]

test('WebAssembly writes what the broker reads, and reads the snappy that it writes', () => {
  for (const sample of samples) {
    expect(wasm.snappy().decompress(native.snappy().compress(sample))).toEqual(sample)
    for (const name of ['lz4', 'snappy'] as const) {
      expect(decompress(name, wasm[name]().compress(sample), 2 ** 22)).toEqual(sample)
    }
  }
})

test('snappy in WebAssembly works after many damaged inputs', () => {
  const codec = wasm.snappy()
  for (let i = 0; i < 300; i++) expect(() => codec.decompress(Buffer.from([50, 1, 2, 3, 4, 5, 6, 7]))).toThrow()
  expect(codec.decompress(codec.compress(samples[2]!))).toEqual(samples[2])
})

describe.each(['lz4', 'snappy'] as const)('%s in WebAssembly', (name) => {
  test('is named as missing in a runtime without WebAssembly', () => {
    vi.stubGlobal('WebAssembly', undefined)
    onTestFinished(() => void vi.unstubAllGlobals())
    expect(() => wasm[name]()).toThrow(`The codec ${name} is not available: this runtime has no WebAssembly`)
  })
})

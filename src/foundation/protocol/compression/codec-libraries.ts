/**
 * The native libraries of the broker. They are loaded when a codec is first used, because most brokers
 * need only one. In the bundles of `rookery/client` and `rookery/queue`, the build replaces this file with `wasmCodecs`.
 */
import { createRequire } from 'node:module'
import { MissingCodecError } from '../encoding-errors.ts'
import type { CodecLibraries } from './wasm-codecs.ts'

const load = createRequire(import.meta.url)
let lz4: typeof import('lz4-napi') | undefined
let snappy: typeof import('snappy') | undefined

export const codecLibraries: CodecLibraries = {
  lz4() {
    lz4 ??= loadCodec<typeof import('lz4-napi')>('lz4', 'lz4-napi')
    return { compress: lz4.compressFrameSync }
  },
  snappy() {
    snappy ??= loadCodec<typeof import('snappy')>('snappy', 'snappy')
    return { compress: snappy.compressSync, decompress: (block) => snappy!.uncompressSync(block) as Buffer }
  },
  crc32c() {
    try {
      return (load('@node-rs/crc32') as typeof import('@node-rs/crc32')).crc32c
    } catch {
      return undefined // no build for this machine
    }
  },
}

function loadCodec<Library>(codec: string, name: string): Library {
  try {
    return load(name) as Library
  } catch (error) {
    const reason = `the package ${name} has no native module for this machine. Install it with its optional dependencies`
    throw new MissingCodecError(codec, reason, error)
  }
}

import { createRequire } from 'node:module'

type Crc32 = (bytes: Uint8Array) => number

let implementation: Crc32 | undefined

/** CRC-32 (IEEE) of `bytes`, 0 to 2^32 - 1. For Rookery's own formats. */
export function crc32(bytes: Uint8Array): number {
  implementation ??= load()
  return implementation(bytes)
}

function load(): Crc32 {
  const require = createRequire(import.meta.url)
  try {
    return (require('@node-rs/crc32') as { readonly crc32: Crc32 }).crc32
  } catch {
    // No build for this machine: the result is the same, only slower.
    return (require('node:zlib') as { readonly crc32: Crc32 }).crc32
  }
}

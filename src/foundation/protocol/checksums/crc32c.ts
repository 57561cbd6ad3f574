import { codecLibraries } from '../compression/codec-libraries.ts'
import { copyInput, kernelProblem, kernels } from '../kernels/kernels.ts'

const polynomial = 0x82f63b78
/** Below this size, the copy into the kernel's memory takes longer than the table. */
const minKernelBytes = 16
const minNativeBytes = 128
let native: ((bytes: Uint8Array, previous: number) => number) | null | undefined
let table: Int32Array | undefined

/** CRC-32C (Castagnoli) of `bytes`, 0 to 2^32 - 1. `previous`: the result for the bytes before, when they come in chunks. */
export function crc32c(bytes: Uint8Array, previous = 0): number {
  return crc32cOf(bytes, 0, bytes.length, previous)
}

/** As `crc32c`, of the bytes from `start` to `end`, which `bytes` must have. */
export function crc32cOf(bytes: Uint8Array, start: number, end: number, previous = 0): number {
  const wasm = end - start < minKernelBytes ? undefined : kernels()
  let crc = previous
  while (wasm !== undefined && end - start >= minKernelBytes) {
    const length = Math.min(end - start, wasm.inputBytes)
    copyInput(wasm, bytes, start, start + length)
    crc = wasm.crc32c(wasm.inputAt, length, crc)
    start += length
  }
  if (start >= end) return crc >>> 0
  if (end - start >= minNativeBytes && kernelProblem() !== undefined) {
    if (native === undefined) native = codecLibraries.crc32c?.() ?? null
    if (native !== null) return native(bytes.subarray(start, end), crc >>> 0)
  }
  table ??= makeTable()
  crc = ~crc
  for (let i = start; i < end; i++) crc = table[(crc ^ bytes[i]!) & 0xff]! ^ (crc >>> 8)
  return ~crc >>> 0
}

function makeTable(): Int32Array {
  return Int32Array.from({ length: 256 }, (_, byte) => {
    let crc = byte
    for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ polynomial : crc >>> 1
    return crc
  })
}

/**
 * The loops over bytes as vector code, in one small WebAssembly module: CRC-32C, LZ4 blocks, runs of batches, and the walk
 * over records. The `.as` files are its AssemblyScript source, and `npm run kernels` compiles them into module.ts.
 *
 * - Each kernel has a reference in plain TypeScript, which runs where WebAssembly or SIMD is missing, or memory is refused.
 *   Both give the same results and the same errors.
 * - A kernel only passes sound input. The reference finds the cause of a failure, and words the error.
 * - Each thread has one instance. Its memory holds the bytes of earlier calls, and no result depends on them.
 */
import { hasRoomForWasmMemory } from '../../platform/index.ts'
import { moduleBase64 } from './module.ts'

/** Positions are addresses in the module's memory. The `.as` files have each function's contract. */
interface Functions {
  crc32c(start: number, length: number, previous: number): number
  checkBatches(start: number, end: number, nextOffset: number, endOffset: number): number
  decodeLz4(from: number, end: number, to: number, limit: number, windowStart: number): number
  walkRecords(
    at: number,
    end: number,
    index: number,
    count: number,
    maxRecordBytes: number,
    checksOffsets: boolean,
  ): number
}

type Layout<T> = Record<'inputAt' | 'inputBytes' | 'lz4At' | 'resultAt', T>

export interface Kernels extends Functions, Readonly<Omit<Layout<number>, 'resultAt'>> {
  readonly memory: Buffer
  /** The further results of the last call. Little-endian. */
  readonly results: DataView
}

interface Exports extends Functions, Layout<{ readonly value: number }> {
  readonly memory: { readonly buffer: ArrayBuffer }
  makeTables(): void
}

/** The part of the global that is needed here. Its types come only with those of the DOM. */
declare const WebAssembly: {
  Module: new (bytes: Uint8Array) => object
  Instance: new (module: object) => { exports: Exports }
}

/** Up to this size, copying all of a buffer costs less than making a view of its part. */
export const maxWholeCopyBytes = 1024

/** Null if the module cannot run here. */
let loaded: Kernels | null | undefined
let problem: string | undefined

/** Compiles the module at the first call. Undefined if it cannot run here. */
export function kernels(): Kernels | undefined {
  if (loaded === undefined) loaded = instantiate()
  return loaded ?? undefined
}

/** The reason why the module could not be loaded, if that was tried. */
export function kernelProblem(): string | undefined {
  return problem
}

/** Runs `work`, which must be synchronous, with the references. For tests and benchmarks. */
export function withoutKernels<T>(work: () => T): T {
  const before = loaded
  loaded = null
  try {
    return work()
  } finally {
    loaded = before
  }
}

/**
 * Copies the bytes from `start` to `end`, at most `inputBytes`, to `inputAt`. A small buffer is copied whole, so this may
 * write past `end - start` bytes, up to `maxWholeCopyBytes`.
 */
export function copyInput({ memory, inputAt }: Kernels, bytes: Uint8Array, start: number, end: number): void {
  const { length } = bytes
  if (end - start < length && length > maxWholeCopyBytes) {
    memory.set(new Uint8Array(bytes.buffer, bytes.byteOffset + start, end - start), inputAt)
    return
  }
  memory.set(bytes, inputAt)
  if (start > 0) memory.copyWithin(inputAt, inputAt + start, inputAt + end)
}

function instantiate(): Kernels | null {
  if (!hasRoomForWasmMemory()) {
    problem = 'The limit on address space (ulimit -v) leaves too little room'
    return null
  }
  let exports: Exports
  try {
    exports = new WebAssembly.Instance(new WebAssembly.Module(Buffer.from(moduleBase64, 'base64'))).exports
  } catch (error) {
    problem = String(error)
    return null // --jitless, a processor without SIMD, a limit on address space, or a runtime that compiles no bytes
  }
  const { crc32c, checkBatches, decodeLz4, walkRecords, memory, inputAt, inputBytes, lz4At, resultAt } = exports
  exports.makeTables()
  return {
    crc32c,
    checkBatches,
    decodeLz4,
    walkRecords,
    inputAt: inputAt.value,
    inputBytes: inputBytes.value,
    lz4At: lz4At.value,
    memory: Buffer.from(memory.buffer),
    results: new DataView(memory.buffer, resultAt.value),
  }
}

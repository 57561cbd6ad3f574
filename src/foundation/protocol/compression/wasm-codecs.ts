import { MissingCodecError } from '../encoding-errors.ts'

/** Frames for lz4, and raw blocks for snappy. `lz4` and `snappy` throw for bytes that they cannot handle. */
interface BlockCodec {
  compress(bytes: Buffer): Buffer
  decompress(bytes: Buffer): Buffer
}

/** Algorithms that Node lacks. Both functions throw `MissingCodecError` if they cannot run here. */
export interface CodecLibraries {
  /** `lz4Chunks` decompresses. */
  lz4(): Pick<BlockCodec, 'compress'>
  snappy(): BlockCodec
  /** Native code, for a runtime in which the kernels cannot run. */
  crc32c?(): ((bytes: Uint8Array, previous: number) => number) | undefined
}

/** Each codec function returns the address of its output in the high half, and the length in the low half. */
interface Exports
  extends Record<`${'lz4' | 'snappy'}_${'compress' | 'decompress'}`, (address: number, length: number) => bigint> {
  readonly memory: { readonly buffer: ArrayBuffer }
  alloc(length: number): number
  dealloc(address: number, length: number): void
}

/** The part of the global that is needed here. Its types come only with those of the DOM. */
declare const WebAssembly:
  | { Module: new (bytes: Uint8Array) => object; Instance: new (module: object) => { exports: Exports } }
  | undefined

/** The memory of an instance never shrinks, so one that has grown beyond this is replaced. */
const maxKeptBytes = 32 * 1024 * 1024

/**
 * The codecs of the WebAssembly module in @platformatic/wasm-utils. Its own JavaScript compiles the module at import, and
 * goes on with an instance that has trapped. Here it is compiled at the first use, and a trap gets a fresh instance.
 */
export function wasmCodecs(moduleBytes: () => Uint8Array): CodecLibraries {
  let compiled: object | undefined
  let current: Exports | undefined

  function withInput<T>(bytes: Uint8Array, use: (wasm: Exports, address: number) => T): T {
    compiled ??= new WebAssembly!.Module(moduleBytes())
    const wasm = current ?? new WebAssembly!.Instance(compiled).exports
    current = undefined
    const capacity = Math.max(1, bytes.length)
    const address = wasm.alloc(capacity) >>> 0
    new Uint8Array(wasm.memory.buffer, address, bytes.length).set(bytes)
    const result = use(wasm, address)
    wasm.dealloc(address, capacity)
    if (wasm.memory.buffer.byteLength <= maxKeptBytes) current = wasm
    return result
  }

  function codecOf(name: 'lz4' | 'snappy'): BlockCodec {
    if (typeof WebAssembly === 'undefined') throw new MissingCodecError(name, 'this runtime has no WebAssembly')
    const run = (direction: 'compress' | 'decompress') => (bytes: Buffer) =>
      withInput(bytes, (wasm, address) => {
        const output = BigInt.asUintN(64, wasm[`${name}_${direction}`](address, bytes.length))
        const [start, length] = [Number(output >> 32n), Number(output & 0xffff_ffffn)]
        const copy = Buffer.from(new Uint8Array(wasm.memory.buffer, start, length))
        if (length > 0) wasm.dealloc(start, length)
        return copy
      })
    return { compress: run('compress'), decompress: run('decompress') }
  }

  return {
    lz4: () => codecOf('lz4'),
    snappy: () => codecOf('snappy'),
  }
}

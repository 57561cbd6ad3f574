/**
 * Decompresses deflate and zstd into one reused buffer. node:zlib has no synchronous call for that, so this file drives a
 * stream's native handle, as `gunzipSync` does.
 */
import type { InflateRaw } from 'node:zlib'

interface Engine extends InflateRaw {
  readonly _handle: {
    writeSync(
      flush: number,
      input: Buffer,
      from: number,
      length: number,
      output: Buffer,
      at: number,
      room: number,
    ): void
  }
  /** After a write: the room that is left in the output, and the bytes that are left of the input. */
  readonly _writeState: Uint32Array
}

interface Decoder {
  readonly engine: Engine
  readonly output: Buffer
}

type ZlibCodec = 'deflate' | 'zstd'

interface Input {
  /** The bytes that are still unread. */
  rest: Buffer
}

/** The largest block of zstd. */
const chunkBytes = 128 * 1024
const idle: { [Codec in ZlibCodec]?: Decoder | undefined } = {}

/** Z_NO_FLUSH and ZSTD_e_continue. With it, no version of Node fails for a stream that is cut short. */
const noFlush = 0
/** The most that a runtime without Node's handles decompresses, because it must hold all of it. */
const maxWholeBytes = 256 * 1024 * 1024

/**
 * Decompresses one deflate stream or zstd frame, and moves `input` behind it. The caller checks that it was complete. Each
 * chunk is valid until the next is asked for. Other runtimes than Node yield one chunk, of at most `maxBytes`.
 */
export function zlibChunks(codec: ZlibCodec, input: Input, maxBytes: number): Iterable<Buffer> {
  const decoder = idle[codec] ?? createDecoder(codec)
  idle[codec] = undefined
  return decoder === undefined ? decodeWhole(codec, input, maxBytes) : decode(codec, decoder, input)
}

function createDecoder(codec: ZlibCodec): Decoder | undefined {
  if ('Bun' in globalThis || 'Deno' in globalThis) return undefined
  const zlib = process.getBuiltinModule('node:zlib')
  const engine = (codec === 'deflate' ? zlib.createInflateRaw() : zlib.createZstdDecompress()) as Engine
  if (typeof engine._handle?.writeSync !== 'function' || engine._writeState?.length !== 2) return undefined
  // `decode` throws the error before the event comes.
  engine.on('error', () => {})
  return { engine, output: Buffer.allocUnsafeSlow(chunkBytes) }
}

function* decode(codec: ZlibCodec, decoder: Decoder, input: Input): Iterable<Buffer> {
  const { engine, output } = decoder
  let isReusable = false
  try {
    for (let room = 0; room === 0;) {
      const { rest } = input
      engine._handle.writeSync(noFlush, rest, 0, rest.length, output, 0, chunkBytes)
      if (engine.errored) throw engine.errored
      room = engine._writeState[0]!
      input.rest = rest.subarray(rest.length - engine._writeState[1]!)
      yield output.subarray(0, chunkBytes - room)
    }
    engine.reset()
    idle[codec] = decoder
    isReusable = true
  } finally {
    if (!isReusable) engine.close()
  }
}

function decodeWhole(codec: ZlibCodec, input: Input, maxBytes: number): Buffer[] {
  const zlib = process.getBuiltinModule('node:zlib')
  const options = { info: true, finishFlush: noFlush, maxOutputLength: Math.min(maxBytes, maxWholeBytes) }
  const result = (codec === 'deflate' ? zlib.inflateRawSync : zlib.zstdDecompressSync)(input.rest, options)
  // Node's types leave out the effect of `info`.
  const { buffer, engine } = result as unknown as { buffer: Buffer; engine: InflateRaw }
  input.rest = input.rest.subarray(engine.bytesWritten)
  return [buffer]
}

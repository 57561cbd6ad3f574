import { type CreateMode, type Operation, type Stat, ZooKeeperError } from './session.ts'

/**
 * ZooKeeper's wire format. Numbers are big-endian. Frames, strings, bytes and lists begin with an int32 length.
 *
 * | frame | fields |
 * |---|---|
 * | handshake | version, last zxid seen, timeout, session id, password, read-only |
 * | its response | version, timeout (0: the session has expired), session id, password, read-only |
 * | request | xid, opcode, body |
 * | response | xid, zxid, error code, body (only without an error) |
 */
export const OpCode = {
  create: 1,
  delete: 2,
  exists: 3,
  getData: 4,
  setData: 5,
  getChildren: 8,
  sync: 9,
  ping: 11,
  check: 13,
  multi: 14,
  /** Like `create`, but the response has a `Stat`. */
  create2: 15,
  setWatches: 101,
  closeSession: -11,
  /** Marks each result of a failed multi, and the end of every multi. */
  error: -1,
} as const

/** Reserved request ids. Other requests count up from 1. */
export const Xid = { notification: -1, ping: -2, setWatches: -8 } as const

export const ResultCode = {
  ok: 0,
  /** An earlier operation of the same multi failed. */
  notAttempted: -2,
  connectionLoss: -4,
  unimplemented: -6,
  badArguments: -8,
  noNode: -101,
  noAuth: -102,
  badVersion: -103,
  noChildrenForEphemerals: -108,
  nodeExists: -110,
  notEmpty: -111,
  sessionExpired: -112,
  sessionMoved: -118,
  authRequired: -124,
} as const

/** Indexed by the flags of a create request. */
export const createModes: readonly CreateMode[] = [
  'persistent',
  'ephemeral',
  'persistent-sequential',
  'ephemeral-sequential',
]

/** Indexed by the type of a notification. */
export const watchEvents = [undefined, 'created', 'deleted', 'data-changed', 'children-changed'] as const

/** The default of `jute.maxbuffer`. A server closes the connection of a client that sends a larger frame. */
export const maxRequestBytes = 0xf_ffff

const allPermissions = 31

/** Builds one frame. */
export class JuteWriter {
  #buffer: Buffer = Buffer.allocUnsafe(256)
  #position = 4

  bool(value: boolean): this {
    this.#position = this.#withRoom(1).writeUInt8(value ? 1 : 0, this.#position)
    return this
  }

  int(value: number): this {
    this.#position = this.#withRoom(4).writeInt32BE(value, this.#position)
    return this
  }

  long(value: bigint | number): this {
    this.#position = this.#withRoom(8).writeBigInt64BE(BigInt(value), this.#position)
    return this
  }

  bytes(value: Uint8Array | null): this {
    if (value === null) return this.int(-1)
    this.int(value.length)
    this.#withRoom(value.length).set(value, this.#position)
    this.#position += value.length
    return this
  }

  string(value: string): this {
    const size = Buffer.byteLength(value)
    this.int(size)
    this.#position += this.#withRoom(size).write(value, this.#position)
    return this
  }

  strings(values: readonly string[]): this {
    this.int(values.length)
    for (const value of values) this.string(value)
    return this
  }

  /** The finished frame, with its length in front. */
  frame(): Buffer {
    this.#buffer.writeInt32BE(this.#position - 4)
    return this.#buffer.subarray(0, this.#position)
  }

  #withRoom(size: number): Buffer {
    if (this.#position + size > this.#buffer.length) {
      const grown = Buffer.allocUnsafe(2 * this.#buffer.length + size)
      this.#buffer.copy(grown, 0, 0, this.#position)
      this.#buffer = grown
    }
    return this.#buffer
  }
}

/** Reads one frame, given without its length. Throws `ZooKeeperError` when a field ends beyond the frame. */
export class JuteReader {
  readonly #frame: Buffer
  #position = 0

  constructor(frame: Buffer) {
    this.#frame = frame
  }

  bool(): boolean {
    return this.#frame[this.skip(1)] !== 0
  }

  int(): number {
    return this.#frame.readInt32BE(this.skip(4))
  }

  long(): bigint {
    return this.#frame.readBigInt64BE(this.skip(8))
  }

  /** A view of the frame, not a copy. */
  bytes(): Buffer | null {
    const size = this.int()
    return size < 0 ? null : this.#frame.subarray(this.skip(size), this.#position)
  }

  string(): string {
    return this.bytes()?.toString() ?? ''
  }

  strings(): string[] {
    const values: string[] = []
    for (let left = this.int(); left > 0; left--) values.push(this.string())
    return values
  }

  /** Returns the position of the skipped bytes. */
  skip(size: number): number {
    if (this.#position + size > this.#frame.length) throw new ZooKeeperError('other', 'Malformed ZooKeeper message')
    this.#position += size
    return this.#position - size
  }
}

export interface Handshake {
  /** 0 asks for a new session. */
  readonly id: bigint
  readonly password: Uint8Array | null
  readonly timeoutMs: number
}

/** A server that has not reached `lastZxid` closes the connection, so a session's reads never go back in time. */
export function handshakeFrame({ id, password, timeoutMs }: Handshake, lastZxid: bigint): Buffer {
  return new JuteWriter().int(0).long(lastZxid).int(timeoutMs).long(id).bytes(password).bool(false).frame()
}

export function readHandshakeResponse(reader: JuteReader): Handshake {
  reader.skip(4) // protocol version
  return { timeoutMs: reader.int(), id: reader.long(), password: reader.bytes() }
}

/** Writes the body of an operation, which is the same alone and in a multi. New znodes are open to everyone. */
export function writeOperation(writer: JuteWriter, operation: Operation): JuteWriter {
  writer.string(operation.path)
  if (operation.type === 'create' || operation.type === 'setData') writer.bytes(operation.data)
  if (operation.type !== 'create') return writer.int(operation.version ?? -1)
  writer.int(1).int(allPermissions).string('world').string('anyone')
  return writer.int(createModes.indexOf(operation.mode ?? 'persistent'))
}

export function writeMulti(writer: JuteWriter, operations: readonly Operation[]): JuteWriter {
  for (const operation of operations) writeOperation(writer.int(OpCode[operation.type]).bool(false).int(-1), operation)
  return writer.int(OpCode.error).bool(true).int(-1)
}

/** The results of a multi, or its first failure. */
export function readMultiResponse(reader: JuteReader): (Stat | undefined)[] | { code: number; index: number } {
  const results: (Stat | undefined)[] = []
  for (;;) {
    const type = reader.int()
    if (reader.bool()) return results
    reader.skip(4) // the error code, which the body repeats
    const code = type === OpCode.error ? reader.int() : ResultCode.ok
    if (code !== ResultCode.ok) return { code, index: results.length }
    if (type === OpCode.create) reader.string()
    results.push(type === OpCode.setData ? readStat(reader) : undefined)
  }
}

export function readStat(reader: JuteReader): Stat {
  const czxid = Number(reader.long())
  const mzxid = Number(reader.long())
  reader.skip(8) // ctime
  const mtimeMs = Number(reader.long())
  const version = reader.int()
  reader.skip(8) // cversion, aversion
  const ephemeralOwner = reader.long()
  reader.skip(4) // dataLength
  const childCount = reader.int()
  reader.skip(8) // pzxid
  return { czxid, mzxid, mtimeMs, version, ephemeralOwner, childCount }
}

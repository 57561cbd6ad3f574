import { addressText, RookeryError } from '../base/index.ts'

/** A call on a file or directory failed. `systemCode` decides what to do: ENOSPC, EIO, ENOENT, EACCES, EFBIG ... */
export class FileError extends RookeryError {
  override readonly code = 'FILE_FAILED'
  /** The port's call: open, read, write, sync, truncate, rename ... */
  readonly operation: string
  readonly path: string
  readonly systemCode: string

  constructor(operation: string, path: string, systemCode: string, options?: { cause?: unknown; reason?: string }) {
    super(`Cannot ${operation} ${path} (${systemCode})${options?.reason ? `: ${options.reason}` : ''}`, options)
    this.operation = operation
    this.path = path
    this.systemCode = systemCode
  }
}

/**
 * Listening or connecting failed, or a connection broke. `systemCode`: EADDRINUSE, ECONNREFUSED, ECONNRESET, ETIMEDOUT
 * ...
 */
export class NetworkError extends RookeryError {
  override readonly code = 'NETWORK_FAILED'
  /** listen, connect or transfer. */
  readonly operation: string
  /** host:port */
  readonly address: string
  readonly systemCode: string

  constructor(operation: string, host: string, port: number, systemCode: string, options?: { cause?: unknown }) {
    const address = addressText({ host, port })
    super(`Cannot ${operation} ${operation === 'listen' ? 'on' : 'to'} ${address} (${systemCode})`, options)
    this.operation = operation
    this.address = address
    this.systemCode = systemCode
  }
}

/** Another process, or another node in this process, uses the directory. */
export class DirectoryLockedError extends RookeryError {
  override readonly code = 'DIRECTORY_LOCKED'
  readonly path: string
  /** -1 if the holder is not known, or is in another PID namespace. */
  readonly holderPid: number

  constructor(
    path: string,
    holderPid: number,
    isThisProcess: boolean,
    advice = 'stop that one first, or use another directory',
  ) {
    const other = holderPid < 0 ? 'another process, perhaps in another container' : `process ${holderPid}`
    const holder = isThisProcess ? `another node in this process (${holderPid})` : other
    super(`Directory ${path} is in use by ${holder}: ${advice}`)
    this.path = path
    this.holderPid = holderPid
  }
}

/** Rethrows an error of `lockDirectory` for a command that works on a stopped node, where another directory is no remedy. */
export function adviseStoppingNode(error: unknown): never {
  if (!(error instanceof DirectoryLockedError)) throw error
  throw new DirectoryLockedError(error.path, error.holderPid, false, 'stop the node first')
}

/** A key or certificate cannot be used. */
export class TlsError extends RookeryError {
  override readonly code = 'TLS_UNUSABLE'
  /** The setting at fault. */
  readonly key: string

  constructor(key: string, message: string, options?: { cause?: unknown }) {
    super(message, options)
    this.key = key
  }
}

/** The TLS handshake of an accepted connection failed. The message is for the listener's operator. */
export class HandshakeError extends RookeryError {
  override readonly code = 'HANDSHAKE_FAILED'
  /** The peer does not speak TLS at all. */
  readonly isPlainText: boolean

  constructor(message: string, isPlainText = false) {
    super(message)
    this.isPlainText = isPlainText
  }
}

/** A native module has no binary for this system. */
export class UnsupportedSystemError extends RookeryError {
  override readonly code = 'SYSTEM_UNSUPPORTED'
}

/** An offloaded task threw (the message is the task's), or its worker stopped before it was done. */
export class OffloadError extends RookeryError {
  override readonly code = 'OFFLOAD_FAILED'
}

/** True if the process or system has reached its open-file limit. The condition is temporary. */
export function isOutOfFiles(error: unknown): boolean {
  return error instanceof FileError && (error.systemCode === 'EMFILE' || error.systemCode === 'ENFILE')
}

/** True if the disk is full or the user's quota is used up. The condition is temporary. */
export function isDiskFull(error: unknown): boolean {
  return error instanceof FileError && (error.systemCode === 'ENOSPC' || error.systemCode === 'EDQUOT')
}

/** The system error code of an error from Node, or 'EUNKNOWN' if it has none. */
export function systemCodeOf(error: unknown): string {
  const code = (error as { code?: unknown } | null)?.code
  return typeof code === 'string' ? code : 'EUNKNOWN'
}

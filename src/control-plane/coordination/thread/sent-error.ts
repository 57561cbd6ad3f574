import { AssertionError, messageOf } from '../../../foundation/base/index.ts'
import { ConfigError } from '../../../foundation/config/index.ts'
import {
  DirectoryLockedError,
  type ErrorCodec,
  FileError,
  HeapTooSmallError,
  NetworkError,
  UnsupportedSystemError,
} from '../../../foundation/platform/index.ts'
import { ClusterIdMismatchError, DamagedSegmentError, StorageError } from '../../../storage/log/index.ts'
import { MetadataFormatError } from '../../metadata/index.ts'
import { RaftStorageError } from '../../raft/index.ts'
import { RpcError } from '../../rpc/index.ts'
import { CoordinationError } from '../coordination-error.ts'

/** An error serialized for another thread. Cloning would lose its class, and make it look like a bug. */
export interface SentError {
  readonly name: string
  readonly message: string
  readonly stack: string | undefined
  /** Its own fields: `code`, `reason`, `path` and the like. */
  readonly fields: Readonly<Record<string, unknown>>
  readonly cause: SentError | undefined
}

/** Error classes that callers distinguish. Any other arrives as an Error with its name. */
const classes: ReadonlyMap<string, { readonly prototype: Error }> = new Map(
  [
    AssertionError,
    ClusterIdMismatchError,
    ConfigError,
    CoordinationError,
    DamagedSegmentError,
    DirectoryLockedError,
    FileError,
    HeapTooSmallError,
    MetadataFormatError,
    NetworkError,
    RaftStorageError,
    RpcError,
    StorageError,
    UnsupportedSystemError,
  ].map((each) => [each.name, each]),
)
/** Limits the chain of causes, which may be cyclic. */
const maxCauses = 5

export function sentError(error: unknown, causes = maxCauses): SentError {
  if (!(error instanceof Error))
    return { name: 'Error', message: messageOf(error), stack: undefined, fields: {}, cause: undefined }
  const { name, message, stack, cause } = error
  const fields = Object.fromEntries(
    Object.entries(error).filter(([key, value]) => key !== 'name' && (isScalar(value) || isTable(value))),
  )
  const isLast = cause === undefined || causes === 0
  return { name, message, stack, fields, cause: isLast ? undefined : sentError(cause, causes - 1) }
}

/** The error as it was thrown: of its class, with its fields, causes and stack. */
export function receivedError({ name, message, stack, fields, cause }: SentError): Error {
  const error = new Error(message, cause === undefined ? undefined : { cause: receivedError(cause) })
  const known = classes.get(name)
  if (known !== undefined) Object.setPrototypeOf(error, known.prototype)
  Object.assign(error, fields)
  error.name = name
  if (stack !== undefined) error.stack = stack
  return error
}

export const errorCodec: ErrorCodec = { encode: sentError, decode: receivedError }

function isScalar(value: unknown): boolean {
  return ['string', 'number', 'boolean'].includes(typeof value)
}

/** A list of records, as the problems of a `ConfigError`. */
function isTable(value: unknown): boolean {
  return Array.isArray(value) && value.every((row) => Object.values(row as object).every(isScalar))
}

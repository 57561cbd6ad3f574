import { RookeryError } from '../../foundation/base/index.ts'
import { shortened } from '../../foundation/config/index.ts'

/** The `error_code` of each failure. Its first three digits are the HTTP status. */
const errorCodes = {
  'bad-request': 400,
  unauthorized: 401,
  forbidden: 40_301,
  'no-route': 404,
  'subject-not-found': 40_401,
  'version-not-found': 40_402,
  'schema-not-found': 40_403,
  'subject-soft-deleted': 40_404,
  'subject-not-soft-deleted': 40_405,
  'version-soft-deleted': 40_406,
  'version-not-soft-deleted': 40_407,
  'config-not-found': 40_408,
  'mode-not-found': 40_409,
  'wrong-method': 405,
  incompatible: 409,
  'too-large': 413,
  'invalid-schema': 42_201,
  'invalid-version': 42_202,
  'invalid-config': 42_203,
  'invalid-mode': 42_204,
  'not-permitted': 42_205,
  referenced: 42_206,
  'invalid-subject': 42_208,
  busy: 429,
  internal: 500,
  'store-failed': 50_001,
  'timed-out': 50_002,
} as const

/** A failure that the client is told about. */
export class RegistryError extends RookeryError {
  override readonly code = 'SCHEMA_REGISTRY_REFUSED'
  readonly errorCode: number
  readonly status: number

  constructor(reason: keyof typeof errorCodes, message: string) {
    super(message)
    this.errorCode = errorCodes[reason]
    this.status = Number(String(this.errorCode).slice(0, 3))
  }
}

/** A client's value, for a message. */
export function quoted(value: unknown): string {
  if (typeof value === 'string') return `'${shortened(value)}'`
  if (typeof value !== 'object' || value === null) return String(value)
  return Array.isArray(value) ? 'a list' : 'an object'
}

import { type Acl, grantCommand } from '../../foundation/protocol/index.ts'
import { isPermissionError } from '../engine/index.ts'
import { QueueError, queueErrorOf } from './errors.ts'
import type { WorkOptions } from './types.ts'

/** A part of a worker that needs more than READ. */
export interface Feature {
  /** Continues the sentence "This worker lacks a permission that it needs to". */
  readonly purpose: string
  readonly grants: readonly (readonly [type: 'topic' | 'group', name: string, operations: Acl['operation'][]])[]
  /** The sentence that names the option with which the worker does without. */
  readonly otherwise: string
}

/** Adds both remedies to a denial. Any other error is returned as it is. */
export function withGrants(error: unknown, { sasl }: WorkOptions, { purpose, grants, otherwise }: Feature): unknown {
  if (!isPermissionError(error)) return error
  // Only the broker knows the name behind a token or a certificate.
  const user = sasl !== undefined && 'username' in sasl ? sasl.username : 'USER'
  const commands = grants.map((grant) => `\`${grantCommand(user, ...grant)}\``).join(' and ')
  const { code } = queueErrorOf(error) as QueueError
  const message = `This worker lacks a permission that it needs to ${purpose} (${code}). Run ${commands}. ${otherwise}`
  return new QueueError(code, message, { cause: error })
}

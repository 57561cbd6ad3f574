/** Bit sets for "include authorized operations". A bit's number is Kafka's ACL operation code. */

import type { Permissions } from '../../../control-plane/security/index.ts'
import { aclCodes, aclOperations } from '../../../foundation/protocol/index.ts'

/** The value when the client did not ask for authorized operations. */
export const operationsNotAsked = -2147483648

/** The set is empty for a client that may not describe the resource. */
export function authorizedOperations(
  permissions: Permissions,
  type: 'topic' | 'group' | 'cluster',
  name?: string,
): number {
  if (!permissions.has('describe', type, name)) return 0
  let bits = 0
  for (const operation of aclOperations[type])
    if (permissions.has(operation, type, name)) bits |= 1 << aclCodes.operation[operation]
  return bits
}

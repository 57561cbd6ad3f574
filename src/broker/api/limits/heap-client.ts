import type { HeapClient } from '../../../foundation/platform/index.ts'
import type { DataContext } from '../api.ts'

/** The sender of a request, as the memory budget tells clients apart. */
export function heapClientOf({ session, connection, clientId }: DataContext): HeapClient {
  const { type, name } = session.principal
  return { principal: `${type}:${name}`, address: connection.remoteAddress, clientId }
}

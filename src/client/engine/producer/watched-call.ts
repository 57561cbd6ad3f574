import type { Timer } from '../../../foundation/platform/index.ts'
import type { Cluster, Role } from '../cluster.ts'
import type { BrokerConnection } from '../connection.ts'
import { connectionErrorText } from '../errors.ts'

interface Watch {
  readonly connection: BrokerConnection
  readonly nodeId: number
  readonly role: Role
  /** The name of the awaited request, for the error. */
  readonly subject: string
  readonly timeoutMs: number
  /** The broker is expected to be silent for this long, so the others are not asked sooner. */
  readonly expectedMs?: number
}

/** Closes the connection if `call` is overdue, or its broker is silent and has lost its role. `call` then fails. */
export function watchCall(cluster: Cluster, call: Promise<unknown>, watch: Watch): void {
  const { cancel } = startWatch(cluster, watch)
  call.then(cancel, cancel)
}

/** As `watchCall`, for a caller that cancels the watch itself when the call has ended. */
export function startWatch(cluster: Cluster, watch: Watch): Timer {
  const { connection, nodeId, role, subject, timeoutMs, expectedMs = 0 } = watch
  const overdue = connection.whenSilent(timeoutMs, () =>
    connection.abandon(`No response to ${subject} within ${timeoutMs} ms`),
  )
  const replaced = cluster.whenReplaced(nodeId, role, expectedMs, (error) =>
    connection.abandon(connectionErrorText(error)),
  )
  return {
    cancel: () => {
      overdue.cancel()
      replaced.cancel()
    },
  }
}

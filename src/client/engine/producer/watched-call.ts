import type { Cluster, Role } from '../cluster.ts'
import type { BrokerConnection } from '../connection.ts'
import { connectionFaultText } from '../errors.ts'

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
export async function watchCall(cluster: Cluster, call: Promise<unknown>, watch: Watch): Promise<void> {
  const { connection, nodeId, role, subject, timeoutMs, expectedMs = 0 } = watch
  const giveUp = () => connection.abandon(`No response to ${subject} within ${timeoutMs} ms`)
  const timer = connection.whenSilent(timeoutMs, giveUp)
  const ignore = () => undefined
  try {
    await cluster.unlessReplaced(nodeId, role, call.then(ignore, ignore), expectedMs)
  } catch (error) {
    connection.abandon(connectionFaultText(error))
  }
  timer.cancel()
}

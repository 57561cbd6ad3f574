import type { Uuid } from '../../../foundation/base/index.ts'
import { apis, ErrorCode } from '../../../foundation/protocol/index.ts'
import type { Cluster } from '../cluster.ts'
import { expectNoError } from '../errors.ts'

/** A node and the directory of its metadata log, which together have a vote. */
export interface QuorumVoter {
  readonly id: number
  readonly directoryId: Uuid
}

/** Makes an observing controller a voter. Throws `RequestRefusedError`. */
export async function addVoter(
  cluster: Cluster,
  { id, directoryId }: QuorumVoter,
  { host, port }: { readonly host: string; readonly port: number },
): Promise<void> {
  const connection = await cluster.forChange()
  const { timeoutMs } = cluster
  const listeners = [{ name: 'CONTROLLER', host, port }]
  const request = { clusterId: null, timeoutMs, voterId: id, voterDirectoryId: directoryId, listeners }
  const response = await connection.call(apis.AddRaftVoter, request, withReplyMargin(cluster))
  expectNoError(`Voter ${id}`, response.errorCode, response.errorMessage)
}

/** Removes a voter, which may remain an observer. Throws `RequestRefusedError`. */
export async function removeVoter(cluster: Cluster, { id, directoryId }: QuorumVoter): Promise<void> {
  const connection = await cluster.forChange()
  const request = { clusterId: null, voterId: id, voterDirectoryId: directoryId }
  const response = await connection.call(apis.RemoveRaftVoter, request, withReplyMargin(cluster))
  expectNoError(`Voter ${id}`, response.errorCode, response.errorMessage)
}

/**
 * Removes the registration of a controller that has no vote. Returns false if it was not registered.
 * Throws `RequestRefusedError`, with UNSUPPORTED_VERSION below metadata.version 4.
 */
export async function unregisterController(cluster: Cluster, controllerId: number): Promise<boolean> {
  const connection = await cluster.forChange()
  const response = await connection.call(apis.UnregisterController, { controllerId }, withReplyMargin(cluster))
  if (response.errorCode === ErrorCode.CONTROLLER_ID_NOT_REGISTERED) return false
  expectNoError(`Controller ${controllerId}`, response.errorCode, response.errorMessage)
  return true
}

/** The broker's timeout ends before the client's. */
function withReplyMargin({ timeoutMs }: Cluster) {
  return { timeoutMs: timeoutMs + 1000 }
}

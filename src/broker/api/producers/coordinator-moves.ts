/**
 * Carries a request of kafkajs through a move of its transaction's coordinator.
 *
 * Most clients look for the coordinator again after NOT_COORDINATOR. kafkajs looks once, sends EndTxn or AddOffsetsToTxn once,
 * and fails the transaction after any error. Say that it looks just before a rolling restart moves the coordinator from node 1 to
 * node 2. Node 1 then refuses the commit, the transaction stays open until its timeout, and every `read_committed` consumer of its
 * partitions waits that long. Node 2 would refuse too, while it has yet to learn of the move or to load its state.
 *
 * So the broker does what such a client should do: it repeats the request, here or at the coordinator that its metadata names.
 * Other clients still get the error at once, because they need it to find the coordinator for their next requests.
 */

import { noLeader } from '../../../control-plane/metadata/index.ts'
import type { BrokerId } from '../../../foundation/base/index.ts'
import { transactionsTopic } from '../../../foundation/config/index.ts'
import { pause } from '../../../foundation/platform/index.ts'
import { type apis, ErrorCode } from '../../../foundation/protocol/index.ts'
import { partitionHolding } from '../../coordinators/runtime/index.ts'
import type { RequestContext } from '../api.ts'

/** kafkajs sends no later version. */
const maxCarriedVersion = 1
/** It means the same as version 1, but is not carried, so no request goes round in a circle. */
const passedOnVersion = 3
const retryMs = 20

const moving: ReadonlySet<number> = new Set([ErrorCode.NOT_COORDINATOR, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS])

type CarriedApi = typeof apis.EndTxn | typeof apis.AddOffsetsToTxn

/** `tryHere` runs the request on this broker. The result is the last response. */
export async function acrossCoordinatorMoves<Response extends { readonly errorCode: number }>(
  api: CarriedApi,
  request: { readonly transactionalId: string },
  { apiVersion, session, services, connection }: RequestContext,
  tryHere: () => Promise<Response>,
): Promise<Response | { readonly errorCode: number }> {
  const first = await tryHere()
  const { askBroker, brokerId, config, coordination, platform } = services
  if (!moving.has(first.errorCode) || apiVersion > maxCarriedVersion || session.isLibrdkafka || askBroker === undefined)
    return first

  const tryAt = async (coordinator: BrokerId): Promise<{ readonly errorCode: number } | undefined> => {
    const response = await askBroker(coordinator, api as typeof apis.EndTxn, passedOnVersion, request as never).catch(
      () => undefined,
    )
    if (response === undefined || isDenial(response.errorCode)) return undefined
    const isFenced = response.errorCode === ErrorCode.PRODUCER_FENCED
    return { errorCode: isFenced ? ErrorCode.INVALID_PRODUCER_EPOCH : response.errorCode }
  }
  const deadlineMs = platform.clock.monotonic() + config.values.offsetsCommitTimeoutMs
  while (platform.clock.monotonic() < deadlineMs && !connection.signal.aborted && !services.isCutOff?.()) {
    const shards = coordination.image.topics.byName(transactionsTopic)?.partitions
    const coordinator = partitionHolding(request.transactionalId, shards)?.leader ?? noLeader
    if (coordinator === noLeader) break
    const response = await (coordinator === brokerId ? tryHere() : tryAt(coordinator))
    // A request without a response may still arrive. If another try succeeded, the late one could end the next transaction.
    if (response === undefined) break
    // The former coordinator may have stored the decision already, and the new one is then writing its markers.
    if (!moving.has(response.errorCode) && response.errorCode !== ErrorCode.CONCURRENT_TRANSACTIONS) return response
    await pause(platform.timers, retryMs)
  }
  return first
}

/** The request went on with this broker's login, which may lack the client's permissions. */
function isDenial(errorCode: number): boolean {
  return (
    errorCode === ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED || errorCode === ErrorCode.GROUP_AUTHORIZATION_FAILED
  )
}

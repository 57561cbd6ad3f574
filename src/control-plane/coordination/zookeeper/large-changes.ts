import type { ActiveController, ControllerResponse } from '../../controller/index.ts'
import { MetadataDeltaBuilder } from '../../metadata/index.ts'
import type { ControllerRequests } from '../controller-channel.ts'
import { ZooKeeperError } from './client/session.ts'
import type { OperationGroup } from './fenced-writer.ts'
import { type RequestLimit, sizeOf, tooLargeText } from './request-limit.ts'
import { operationsOf } from './znode-operations.ts'

type GrowingKind = 'createTopics' | 'createPartitions' | 'alterConfigs' | 'alterPartitionReassignments'

/**
 * Asks for a change that makes a znode grow. The whole request is refused if ZooKeeper could not store it: once it is
 * decided, a controller that cannot write it can only resign.
 */
export async function askIfStorable<Kind extends GrowingKind>(
  active: ActiveController,
  limit: RequestLimit,
  kind: Kind,
  request: ControllerRequests[Kind]['request'],
): Promise<ControllerResponse<ControllerRequests[Kind]['response']>> {
  const group = largestGroup(active, kind, request)
  try {
    if (await limit.admits(sizeOf(group))) return await active.ask(kind, request as never)
  } catch (error) {
    if (!(error instanceof ZooKeeperError)) throw error
    return { ok: false, reason: 'not-controller', mayBeStored: false }
  }
  const refusal = { ok: false, reason: 'invalid-request', message: tooLargeText(group) }
  const response = request.requests.map((each) => ('name' in each ? { ...refusal, name: each.name } : refusal))
  // The results of all four kinds have this form of a refusal.
  return { ok: true, index: 0, response: response as never }
}

function largestGroup<Kind extends GrowingKind>(
  active: ActiveController,
  kind: Kind,
  request: ControllerRequests[Kind]['request'],
): OperationGroup {
  const { head } = active.loop
  if (head === undefined) return []
  const records = active.preview(kind, request as never, head)
  const builder = new MetadataDeltaBuilder(head)
  for (const record of records) builder.replay(record)
  const { delta, image } = builder.finish(head.index + 1, head.term)
  let largest: OperationGroup = []
  for (const group of operationsOf(records, delta, image)) if (sizeOf(group) > sizeOf(largest)) largest = group
  return largest
}

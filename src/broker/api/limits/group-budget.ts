import type { RequestContext } from '../api.ts'
import { heapClientOf } from './heap-client.ts'

/** A group with a few offsets. The request's size is added, for its ids and metadata. */
const newGroupBytes = 800

/**
 * Runs `change` unless the memory budget refuses it, in which case the result is the budget's message. A new group asks
 * the budget. An existing one goes on, except for a client that has itself filled the reserve with members or offsets.
 */
export function withinGroupBudget<T extends object>(
  context: RequestContext,
  groupId: string,
  change: () => Promise<T>,
): Promise<T> | string {
  const { heap, groups } = context.services
  const bytes = heap === undefined ? undefined : groups.sizeBytesOf(groupId)
  if (heap === undefined || bytes === undefined || (bytes > 0 && heap.freeBytes >= 0)) return change()
  const client = heapClientOf(context)
  const refusal =
    bytes === 0
      ? heap.refusalOf('groups', newGroupBytes + context.requestBytes, client)
      : heap.refusalOfGrowth('groups', client)
  if (refusal !== undefined) return refusal
  // The coordinator decides in this turn, and only its response waits.
  const result = change()
  const grownBytes = (groups.sizeBytesOf(groupId) ?? 0) - bytes
  if (grownBytes > 0) heap.noteGrowth('groups', grownBytes, client)
  return result
}

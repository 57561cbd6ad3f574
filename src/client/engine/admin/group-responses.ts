import { chunksOf } from '../../../foundation/base/index.ts'
import { pause } from '../../../foundation/platform/index.ts'
import { ErrorCode, errorByCode, errorName } from '../../../foundation/protocol/index.ts'
import type { Cluster } from '../cluster.ts'
import type { BrokerCalls } from '../connection.ts'
import { idsPerRequest } from '../request-limits.ts'

interface Named {
  readonly groupId: string
}

interface GroupQuestion<Group, Response> {
  ask(connection: BrokerCalls, groupIds: string[]): Promise<readonly Response[]>
  onResponse(group: Group, response: Response): void
  onRefused(group: Group, reason: string): void
}

/** A listing of all groups must not wait long for a few of them. */
const retryDelaysMs = [100, 200, 400]

/**
 * Asks a coordinator about many groups. It divides a request whose response would be too large, and repeats one that may
 * succeed in a moment. Each group then gets a response or a refusal, unless it has been deleted.
 */
export async function askAboutGroups<Group extends Named, Response extends Named & { readonly errorCode: number }>(
  cluster: Cluster,
  coordinatorId: number,
  groups: readonly Group[],
  question: GroupQuestion<Group, Response>,
): Promise<void> {
  const passing = new Map<Group, number>()
  const ask = async (asked: readonly Group[]): Promise<void> => {
    const byId = new Map(asked.map((group) => [group.groupId, group]))
    const tooLarge: Group[] = []
    for (const response of await question.ask(await cluster.watched(coordinatorId), [...byId.keys()])) {
      const { errorCode } = response
      const group = byId.get(response.groupId)
      if (group === undefined || errorCode === ErrorCode.GROUP_ID_NOT_FOUND) continue
      if (errorCode === ErrorCode.NONE) question.onResponse(group, response)
      else if (errorCode === ErrorCode.MESSAGE_TOO_LARGE && asked.length > 1) tooLarge.push(group)
      else if (errorByCode(errorCode)?.retriable === true) passing.set(group, errorCode)
      else question.onRefused(group, refusalText(errorCode))
    }
    if (tooLarge.length > 0) for (const half of chunksOf(tooLarge, Math.ceil(tooLarge.length / 2))) await ask(half)
  }
  for (const some of chunksOf(groups, idsPerRequest)) await ask(some)
  for (const delayMs of retryDelaysMs) {
    if (passing.size === 0) return
    await pause(cluster.platform.timers, delayMs, { keepsAlive: true })
    const left = [...passing.keys()]
    passing.clear()
    for (const some of chunksOf(left, idsPerRequest)) await ask(some)
  }
  for (const [group, errorCode] of passing) question.onRefused(group, refusalText(errorCode))
}

export function refusalText(errorCode: number): string {
  return `${errorByCode(errorCode)?.message ?? 'The broker rejected the request'} (${errorName(errorCode)})`
}

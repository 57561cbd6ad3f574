import { counted, partitionName } from '../../foundation/base/index.ts'
import { checkInteger, timeoutOf } from './arguments.ts'
import type { ConsumerFetches } from './consumer-fetches.ts'
import { listed } from './errors.ts'
import type { Observation } from './observation.ts'
import { describeGroup, groupIdsOf, groupSummary } from './observed-group.ts'
import { findQueue } from './queue-waits.ts'
import type { ObservedGroup, WaitForConsumersOptions } from './types.ts'

/**
 * A Stable group is not enough: a consumer without a committed offset then still asks for the end of the log, and skips
 * the records that arrive before that.
 */
export async function waitForConsumers(
  observation: Observation,
  fetches: ConsumerFetches,
  groupId: string,
  options: WaitForConsumersOptions,
): Promise<ObservedGroup> {
  const timeoutMs = timeoutOf(options)
  const { members } = options
  if (members !== undefined) checkInteger('members', members, 1)
  let group: ObservedGroup | undefined
  let unfetched: readonly string[] = []
  const check = async (wake: () => void) => {
    unfetched = []
    group = await describeGroup(observation, groupId)
    if (group?.state !== 'Stable' || group.members.length !== (members ?? group.members.length)) return undefined
    const assigned = assignmentsOf(group)
    unfetched = await (group.type === 'share'
      ? withoutStartOffset(observation, groupId, assigned, wake)
      : withoutFetch(observation, fetches, assigned))
    return assigned.length > 0 && unfetched.length === 0 ? group : undefined
  }
  const describe = async () => {
    const wanted = members === undefined ? '' : ` with ${counted(members, 'member')}`
    const found = unfetched.length === 0 ? '' : `no member has fetched ${listed(unfetched)}; `
    return `Group ${groupId} was not fetching${wanted} within ${timeoutMs} ms: ${found}${await groupSummary(observation, group)}`
  }
  return await observation.until(timeoutMs, check, describe)
}

interface Assignment {
  readonly clientId: string
  readonly topic: string
  readonly partition: number
}

function assignmentsOf({ members }: ObservedGroup): Assignment[] {
  return members.flatMap(({ clientId, assignment }) =>
    assignment.flatMap(({ topic, partitions }) => partitions.map((partition) => ({ clientId, topic, partition }))),
  )
}

/** A Fetch names no group, and consumers often share a client id. So each owner in any group needs its own connection. */
async function withoutFetch(
  observation: Observation,
  fetches: ConsumerFetches,
  assigned: readonly Assignment[],
): Promise<string[]> {
  const groupIds = (await Promise.all(observation.brokers.map(groupIdsOf))).flatMap((ids) => ids ?? [])
  const groups = await Promise.all([...new Set(groupIds)].map((groupId) => describeGroup(observation, groupId)))
  const keyOf = ({ clientId, topic, partition }: Assignment) => `${partitionName(topic, partition)} ${clientId}`
  const owners = Map.groupBy(
    groups.flatMap((group) => (group?.state === 'Stable' && group.type !== 'share' ? assignmentsOf(group) : [])),
    keyOf,
  )
  return assigned
    .filter(
      (each) => fetches.countOf(each.clientId, each.topic, each.partition) < (owners.get(keyOf(each))?.length ?? 1),
    )
    .map(({ topic, partition }) => partitionName(topic, partition))
}

async function withoutStartOffset(
  observation: Observation,
  groupId: string,
  assigned: readonly Assignment[],
  wake: () => void,
): Promise<string[]> {
  const missing = new Set<string>()
  for (const [topic, assignments] of Map.groupBy(assigned, ({ topic }) => topic)) {
    const queue = await findQueue(observation, groupId, topic, wake)
    for (const { partition } of assignments) {
      if ((queue?.partitions[partition]?.startOffset ?? null) === null) missing.add(partitionName(topic, partition))
    }
  }
  return [...missing]
}

import { apis, ErrorCode } from '../../../foundation/protocol/index.ts'
import type { Cluster } from '../cluster.ts'
import { expectNoError } from '../errors.ts'

/**
 * Repeats `list`, which asks each broker for its groups or transactions, until no election in `topic` has overlapped it.
 * No broker lists the contents of a partition that is without a leader, or that moves to a broker which was asked before.
 *
 * A partition without a leader fails the listing at the timeout. A caller that can do without that partition's entries gives
 * `onLeaderless` instead, which gets the partition's name.
 */
export function listAtCoordinators<Entry>(
  cluster: Cluster,
  topic: string,
  list: () => Promise<readonly Entry[]>,
  idOf: (entry: Entry) => string,
  onLeaderless?: (partition: string) => void,
): Promise<readonly Entry[]> {
  return cluster.retrying(async () => {
    const before = await leadershipsOf(cluster, topic, onLeaderless)
    const listed = await list()
    // This user may not see the elections. But one election cannot hide an entry from two listings.
    if (before === 'denied')
      return [...new Map([...listed, ...(await list())].map((each) => [idOf(each), each])).values()]
    if (before !== (await leadershipsOf(cluster, topic, onLeaderless)))
      expectNoError(`Coordinators in ${topic}`, ErrorCode.COORDINATOR_NOT_AVAILABLE, 'A coordinator has moved')
    return listed
  })
}

/** A text that changes with each election. Each leader is asked itself, since it may learn of its election last. */
async function leadershipsOf(
  cluster: Cluster,
  topic: string,
  onLeaderless?: (partition: string) => void,
): Promise<string> {
  const { errorCode, partitions = [] } = (await cluster.refresh([topic])).topics[0] ?? {}
  if (errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED) return 'denied'
  const request = { topics: [{ name: topic }], allowAutoTopicCreation: false }
  const asking = [...Map.groupBy(partitions, ({ leaderId }) => leaderId)].map(async ([leaderId, led]) => {
    if (leaderId < 0 && onLeaderless !== undefined) {
      for (const { partitionIndex } of led) onLeaderless(`${topic}-${partitionIndex}`)
      return []
    }
    const leader = cluster.addresses.has(leaderId) ? await cluster.watched(leaderId) : undefined
    const own = (await leader?.call(apis.Metadata, request))?.topics[0]?.partitions
    return led.map(({ partitionIndex }) => {
      const found = own?.find((each) => each.partitionIndex === partitionIndex)
      if (found?.leaderId !== leaderId)
        expectNoError(`Coordinator of ${topic}-${partitionIndex}`, ErrorCode.COORDINATOR_NOT_AVAILABLE)
      return `${partitionIndex} ${leaderId} ${found!.leaderEpoch}`
    })
  })
  return (await Promise.all(asking)).flat().sort().join()
}

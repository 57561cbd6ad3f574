import { apis, ErrorCode } from '../../../foundation/protocol/index.ts'
import type { Cluster } from '../cluster.ts'
import { expectNoError } from '../errors.ts'

interface Listing<Entry> {
  readonly entries: readonly Entry[]
  /** The partitions whose entries are missing. */
  readonly leaderless: readonly number[]
}

interface Leaderships {
  /** A text that changes with each election. */
  readonly text: string
  readonly leaderless: readonly number[]
}

/**
 * Repeats `list`, which asks each broker for its groups or transactions, until no election in `topic` has overlapped it.
 * No broker lists the contents of a partition that is without a leader, or that moves to a broker which was asked before.
 *
 * A partition without a leader fails the listing at the timeout, unless the caller can do without it and sets `mayBePartial`.
 */
export function listAtCoordinators<Entry>(
  cluster: Cluster,
  topic: string,
  list: () => Promise<readonly Entry[]>,
  idOf: (entry: Entry) => string,
  { mayBePartial = false } = {},
): Promise<Listing<Entry>> {
  return cluster.retrying(async () => {
    const before = await leadershipsOf(cluster, topic, mayBePartial)
    const entries = await list()
    // This user may not see the elections. But one election cannot hide an entry from two listings.
    if (before === 'denied') {
      const byId = new Map([...entries, ...(await list())].map((each) => [idOf(each), each]))
      return { entries: [...byId.values()], leaderless: [] }
    }
    const after = await leadershipsOf(cluster, topic, mayBePartial)
    if (after === 'denied' || after.text !== before.text)
      expectNoError(`Coordinators in ${topic}`, ErrorCode.COORDINATOR_NOT_AVAILABLE, 'A coordinator has moved')
    return { entries, leaderless: before.leaderless }
  })
}

/** Each leader is asked itself, since it may learn of its election last. */
async function leadershipsOf(cluster: Cluster, topic: string, mayBePartial: boolean): Promise<Leaderships | 'denied'> {
  const { errorCode, partitions = [] } = (await cluster.refresh([topic])).topics[0] ?? {}
  if (errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED) return 'denied'
  const request = { topics: [{ name: topic }], allowAutoTopicCreation: false }
  const asking = [...Map.groupBy(partitions, ({ leaderId }) => leaderId)].map(async ([leaderId, led]) => {
    if (leaderId < 0 && mayBePartial) return []
    const leader = cluster.addresses.has(leaderId) ? await cluster.watched(leaderId) : undefined
    const own = (await leader?.call(apis.Metadata, request))?.topics[0]?.partitions
    return led.map(({ partitionIndex }) => {
      const found = own?.find((each) => each.partitionIndex === partitionIndex)
      if (found?.leaderId !== leaderId)
        expectNoError(`Coordinator of ${topic}-${partitionIndex}`, ErrorCode.COORDINATOR_NOT_AVAILABLE)
      return `${partitionIndex} ${leaderId} ${found!.leaderEpoch}`
    })
  })
  return {
    text: (await Promise.all(asking)).flat().sort().join(),
    leaderless: partitions.filter(({ leaderId }) => leaderId < 0).map(({ partitionIndex }) => partitionIndex),
  }
}

/**
 * The one rule for metadata that has gone back: an older copy, a rescued quorum, or a new cluster that is refilled. The lost
 * metadata has given out numbers that logs, coordinators and clients still hold, so the counters skip far ahead of them.
 *
 *     producer ids    a partition would take a new producer's records for duplicates, and not store them
 *     leader epochs   a repeated epoch hides a divergence. A share coordinator and Java's client refuse a lower one
 *
 * The same copy may be put back twice, and would skip to the same place. So each broker notes how far the counters have
 * skipped (`node/replicas/seen-metadata.ts`), and the next skip begins there. Where no such note survives, a spread separates two skips.
 */
import { crc32 } from 'node:zlib'
import type { BrokerEpoch, BrokerId, LeaderEpoch, ProducerId, Uuid } from '../../../foundation/base/index.ts'
import type { Random } from '../../../foundation/platform/index.ts'
import { type MetadataImage, type MetadataRecord, skippedEpochs, type TopicImage } from '../../metadata/index.ts'

/** The highest leader epoch of any partition, and the first unused producer id. */
export interface Counters {
  readonly leaderEpoch: number
  readonly nextProducerId: number
}

export const noCounters: Counters = { leaderEpoch: 0, nextProducerId: 0 }
export const skippedProducerIds = 1_000_000_000
/** The bound of a spread that only producer ids get. In this unit, that of epochs, it is 10^12 ids. */
const maxIdSpread = 1_000_000_000
/** Whoever may create a topic can ask for a refill, and must not use up the epochs or the ids. */
const maxRefilledEpoch = 2 ** 30
const maxRefilledProducerId = 2 ** 51
/** Leaves room for elections below 2^31. */
const maxSkippedEpoch = 2 ** 31 - 2 ** 28

/** The first epoch that is safe after metadata that had reached about `knownEpoch`. */
export function skippedLeaderEpoch(knownEpoch: number, spread = 0): LeaderEpoch {
  return Math.max(knownEpoch, Math.min(knownEpoch + skippedEpochs + spread, maxSkippedEpoch)) as LeaderEpoch
}

/** The record that skips the producer ids of the image, and those that `seen` knows. */
export function producerIdSkip(image: MetadataImage, seen: Counters, spread: number): MetadataRecord {
  const distance = skippedProducerIds + spread * (skippedProducerIds / skippedEpochs)
  const nextProducerId = (Math.max(image.nextProducerId, seen.nextProducerId) + distance) as ProducerId
  return { type: 'ProducerIds', brokerId: -1 as BrokerId, brokerEpoch: -1 as BrokerEpoch, nextProducerId }
}

/** True if the counters have skipped since `noted`. Smaller steps need no note, because the next skip passes them. */
export function hasSkipped(noted: Counters, now: Counters): boolean {
  return (
    now.leaderEpoch - noted.leaderEpoch >= skippedEpochs / 2 ||
    now.nextProducerId - noted.nextProducerId >= skippedProducerIds / 2
  )
}

/**
 * The skip in a running cluster, for a broker that has seen what the metadata lacks. The next such broker finds the epochs
 * skipped, and leaves them. Without `jumpsEpochs`, a partition passes only the epochs in its logs (`replica-reports.ts`).
 */
export function skipsAfterRestore(
  image: MetadataImage,
  seen: Counters,
  random: Pick<Random, 'int'>,
  jumpsEpochs: boolean,
): MetadataRecord[] {
  const leaderEpoch = skippedLeaderEpoch(seen.leaderEpoch)
  const jumps = [...(jumpsEpochs ? image.topics.all() : [])].flatMap(({ topicId, partitions }) =>
    partitions
      .filter((each) => each.leaderEpoch < leaderEpoch)
      .map(({ partition, leader }) => ({ type: 'PartitionChange', topicId, partition, leader, leaderEpoch }) as const),
  )
  return [producerIdSkip(image, seen, random.int(maxIdSpread)), ...jumps]
}

/** The first epoch of a partition that is added to a topic. The lost metadata may have had that partition too. */
export function addedLeaderEpoch({ partitions }: TopicImage): LeaderEpoch {
  return (Math.floor(partitions[0]!.leaderEpoch / skippedEpochs) * skippedEpochs) as LeaderEpoch
}

/** The first leader epoch of a topic that is refilled from logs whose newest epoch is `formerEpoch`. */
export function refilledLeaderEpoch(formerEpoch: number): LeaderEpoch {
  return Math.min(skippedLeaderEpoch(formerEpoch), maxRefilledEpoch) as LeaderEpoch
}

/** The spread comes from the new topic's id. It is at least one more skip, since the former cluster may have been rescued. */
export function refilledProducerIds(image: MetadataImage, topicId: Uuid): MetadataRecord[] {
  if (image.nextProducerId >= maxRefilledProducerId) return []
  return [producerIdSkip(image, noCounters, skippedEpochs + (crc32(topicId) % maxIdSpread))]
}

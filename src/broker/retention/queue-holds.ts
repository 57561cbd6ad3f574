import { isMarkedQueue, type MetadataImage, noLeader } from '../../control-plane/metadata/index.ts'
import { type BrokerCondition, type Offset, partitionName, type Uuid } from '../../foundation/base/index.ts'
import { shareStateTopic } from '../../foundation/config/index.ts'
import type { Clock } from '../../foundation/platform/index.ts'
import type { KeptLog, RetentionHold } from '../../storage/log/index.ts'

interface ShareStart {
  readonly topicId: Uuid
  readonly partition: number
  readonly startOffset: Offset
  /** The last time at which the group had a consumer, or was paused. */
  readonly activeAtMs: number
}

type QueueHolds = (
  log: Pick<KeptLog, 'topicId' | 'partition' | 'isOnline'>,
) => Promise<readonly RetentionHold[]> | undefined

export interface HoldOptions {
  readonly image: () => MetadataImage
  readonly clock: Clock
  /** The start offsets of all share groups. Undefined unless every coordinator has answered. */
  readonly shareStarts: () => Promise<readonly ShareStart[] | undefined>
  /** `log.retention.share.extension.ms`. */
  readonly extensionMs: number
}

/** By topic id and partition. */
type Starts = ReadonlyMap<string, readonly ShareStart[]>

interface KnownStarts {
  readonly starts: Promise<Starts | undefined>
  /** The settings at the time of the question. A response from before a copy's promotion may lack that copy's groups. */
  readonly configs: MetadataImage['configs']
  validUntilMs: number
}

/** The logs of one pass share a response. */
const maxAgeMs = 1000

/**
 * Holds the records that a share group has not finished. A group that has had a consumer or a pause within the extension
 * holds them whatever their age. Any other holds them for that long beyond `retention.ms`, and so does a queue that has no group.
 *
 * While a coordinator does not answer, all records are held. But a full disk may be the reason, and only retention can free
 * it. So there the last response counts, and without one, only the topics that are marked as queues are held.
 */
export function queueHoldsOf({ image, clock, shareStarts, extensionMs }: HoldOptions): QueueHolds {
  let known: KnownStarts | undefined
  let lastStarts: Starts | undefined
  const read = async (onResponse: () => void) => {
    const starts = await shareStarts().catch(() => undefined)
    onResponse()
    if (starts === undefined) return undefined
    lastStarts = Map.groupBy(starts, ({ topicId, partition }) => partitionName(topicId, partition))
    return lastStarts
  }
  return ({ topicId, partition, isOnline }) => {
    if (extensionMs === 0) return undefined
    const isQueue = isMarkedQueue(image(), topicId)
    const withoutGroup = isQueue ? [{ offset: 0, extensionMs }] : []
    if (image().topics.byName(shareStateTopic) === undefined) return isQueue ? Promise.resolve(withoutGroup) : undefined
    const { configs } = image()
    if (known?.configs !== configs || clock.monotonic() > known.validUntilMs) {
      const starts = read(() => {
        response.validUntilMs = clock.monotonic() + maxAgeMs
      })
      const response: KnownStarts = { starts, configs, validUntilMs: Number.POSITIVE_INFINITY }
      known = response
    }
    return known.starts.then((response) => {
      const starts = response ?? (isOnline ? undefined : lastStarts)
      if (starts === undefined)
        return isOnline || isQueue ? [{ offset: 0, extensionMs: Number.POSITIVE_INFINITY, isGuess: true }] : []
      const holds = starts.get(partitionName(topicId, partition))?.map(({ startOffset, activeAtMs }) => {
        const isActive = clock.now() - activeAtMs < extensionMs
        return { offset: startOffset, extensionMs: isActive ? Number.POSITIVE_INFINITY : extensionMs }
      })
      return holds ?? withoutGroup
    })
  }
}

/** Names the cause of a hold on all records that does not pass by itself. */
export function heldRetention(image: MetadataImage, extensionMs: number): BrokerCondition[] {
  const partitions = extensionMs === 0 ? undefined : image.topics.byName(shareStateTopic)?.partitions
  const leaderless = partitions?.find(({ leader }) => leader === noLeader)
  if (leaderless === undefined) return []
  const message = `Retention by time waits in all topics, because ${partitionName(shareStateTopic, leaderless.partition)} has no leader`
  return [{ kind: 'held-retention', message, isCritical: false }]
}

import { type MetadataImage, noLeader } from '../../control-plane/metadata/index.ts'
import { type BrokerCondition, type Offset, partitionName, type Uuid } from '../../foundation/base/index.ts'
import { shareStateTopic } from '../../foundation/config/index.ts'
import type { Clock } from '../../foundation/platform/index.ts'
import type { RetentionHold } from '../../storage/log/index.ts'

interface ShareStart {
  readonly topicId: Uuid
  readonly partition: number
  readonly startOffset: Offset
}

type QueueHolds = (topicId: Uuid, partition: number) => Promise<RetentionHold | undefined> | undefined

export interface HoldOptions {
  readonly image: () => MetadataImage
  readonly clock: Clock
  /** The start offsets of all share groups. Undefined unless every coordinator has answered. */
  readonly shareStarts: () => Promise<readonly ShareStart[] | undefined>
  /** `log.retention.share.extension.ms`. */
  readonly extensionMs: number
}

interface Answer {
  readonly offsets: Promise<Map<string, Offset> | undefined>
  /** The settings at the time of the question. An answer from before a copy's promotion may lack that copy's groups. */
  readonly configs: MetadataImage['configs']
  validUntilMs: number
}

/** The logs of one pass share an answer. */
const maxAgeMs = 1000

/** Holds the records that a share group has not finished. While a coordinator does not answer, it holds all records. */
export function queueHoldsOf({ image, clock, shareStarts, extensionMs }: HoldOptions): QueueHolds {
  let known: Answer | undefined
  const read = async (onAnswered: () => void) => {
    const starts = await shareStarts().catch(() => undefined)
    onAnswered()
    const offsets = new Map<string, Offset>()
    for (const { topicId, partition, startOffset } of starts ?? []) {
      const name = partitionName(topicId, partition)
      offsets.set(name, Math.min(startOffset, offsets.get(name) ?? startOffset))
    }
    return starts && offsets
  }
  return (topicId, partition) => {
    if (extensionMs === 0 || image().topics.byName(shareStateTopic) === undefined) return undefined
    const { configs } = image()
    if (known?.configs !== configs || clock.monotonic() > known.validUntilMs) {
      const offsets = read(() => {
        answer.validUntilMs = clock.monotonic() + maxAgeMs
      })
      const answer: Answer = { offsets, configs, validUntilMs: Number.POSITIVE_INFINITY }
      known = answer
    }
    return known.offsets.then((offsets) => {
      const offset = offsets === undefined ? 0 : offsets.get(partitionName(topicId, partition))
      return offset === undefined ? undefined : { offset, extensionMs, isGuess: offsets === undefined }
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

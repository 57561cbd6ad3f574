import type { OngoingReassignment } from '../../../../client/engine/index.ts'
import type { CallContext } from './call.ts'
import { imageOf, isUp } from './image.ts'
import type { Input } from './input.ts'
import { TopicSizes } from './usage.ts'

interface Move extends OngoingReassignment {
  /** The size of one replica. */
  readonly bytes: number | null
  /** Bytes that the new replicas have, and bytes that they need. */
  readonly copiedBytes: number
  readonly totalBytes: number
  /** New replicas on brokers that are down. The move cannot end without them. */
  readonly blockedBy: readonly number[]
}

interface Reassignments {
  readonly moves: readonly Move[]
  /** The lowest limit of a receiving broker, in bytes per second; null without one. */
  readonly throttle: number | null
}

export function reassignments(input: Input, context: CallContext): Promise<Reassignments> {
  return context.surveys.take(
    'reassignments',
    input,
    () => survey(context),
    ({ moves }) => moves.length,
  )
}

async function survey(context: CallContext): Promise<Reassignments> {
  const image = imageOf(context.node)
  const moving = Array.from(image.topics.all(), ({ name, partitions }) => ({
    name,
    partitions: partitions.filter((each) => each.addingReplicas.length + each.removingReplicas.length > 0),
  })).sort((left, right) => (left.name < right.name ? -1 : 1))
  const sizes = await TopicSizes.measure(moving, context)
  const moves = moving.flatMap(({ name: topic, partitions }) =>
    partitions.map(({ partition, replicas, addingReplicas: adding, removingReplicas: removing }) => ({
      topic,
      partition,
      replicas,
      adding,
      removing,
      bytes: sizes.ofPartition(topic, partition),
      copiedBytes: adding.reduce<number>((sum, id) => sum + (sizes.on(topic, partition, id) ?? 0), 0),
      totalBytes: adding.length * (sizes.ofPartition(topic, partition) ?? 0),
      blockedBy: adding.filter((id) => !isUp(image, id)),
    })),
  )
  const rateOf = (broker: string) => image.configs.of('broker', broker).get('follower.replication.throttled.rate')
  const receivers = new Set(moves.flatMap(({ adding }) => adding))
  const rates = [...receivers].flatMap((id) => rateOf(String(id)) ?? rateOf('') ?? []).map(Number)
  return { moves, throttle: rates.length === 0 ? null : Math.min(...rates) }
}

import { type OngoingReassignment, totalBytes } from '../../../client/engine/index.ts'
import { noLeader } from '../../../control-plane/metadata/index.ts'
import type { CallContext } from './call.ts'
import { imageOf, isUp } from './image.ts'
import type { Input } from './input.ts'
import { TopicSizes } from './usage.ts'

interface Move extends OngoingReassignment {
  /** The size of one replica. */
  readonly bytes: number | null
  /** Bytes that the new replicas have, and bytes that they need. Null if unknown. */
  readonly copiedBytes: number | null
  readonly totalBytes: number | null
  /** The brokers that are down, and without which the move cannot end: new replicas, and the last complete ones. */
  readonly blockedBy: readonly number[]
}

interface Reassignments {
  readonly moves: readonly Move[]
  /** The lowest limit of a receiving broker, in bytes per second; null without one. */
  readonly throttle: number | null
}

export function reassignments(input: Input, context: CallContext): Promise<Reassignments> {
  return context.summaries.take(
    'reassignments',
    input,
    () => summarize(context),
    ({ moves }) => moves.length,
  )
}

async function summarize(context: CallContext): Promise<Reassignments> {
  const image = imageOf(context.node)
  const moving = Array.from(image.topics.all(), ({ name, partitions }) => ({
    name,
    partitions: partitions.filter((each) => each.addingReplicas.length + each.removingReplicas.length > 0),
  })).sort((left, right) => (left.name < right.name ? -1 : 1))
  const sizes = await TopicSizes.measure(moving, context)
  const moves = moving.flatMap(({ name: topic, partitions }) =>
    partitions.map(({ partition, replicas, leader, isr, elr, addingReplicas: adding, removingReplicas: removing }) => {
      const bytes = sizes.ofPartition(topic, partition)
      const needed = new Set([...(leader === noLeader ? [...isr, ...elr] : []), ...adding])
      return {
        topic,
        partition,
        replicas,
        adding,
        removing,
        bytes,
        copiedBytes: totalBytes(adding.map((id) => sizes.on(topic, partition, id) ?? null)),
        totalBytes: bytes === null ? null : adding.length * bytes,
        blockedBy: [...needed].filter((id) => !isUp(image, id)),
      }
    }),
  )
  const rateOf = (broker: string) => image.configs.of('broker', broker).get('follower.replication.throttled.rate')
  const receivers = new Set(moves.flatMap(({ adding }) => adding))
  const rates = [...receivers].flatMap((id) => rateOf(String(id)) ?? rateOf('') ?? []).map(Number)
  return { moves, throttle: rates.length === 0 ? null : Math.min(...rates) }
}

import { isInternalTopic } from '../../../foundation/config/index.ts'
import type { CallContext } from './call.ts'
import type { Sample } from './history.ts'
import { imageOf, topicNamed } from './image.ts'
import type { Input } from './input.ts'
import { costOf, measureOffsets } from './usage.ts'

/** Rates per second. */
interface Traffic {
  /** Written on all brokers. */
  readonly messages: readonly Sample[]
  /** Kafka's protocol has no request for another broker's counters, so the bytes are those of this node. */
  readonly nodeId: number
  readonly bytesIn: readonly Sample[]
  readonly bytesOut: readonly Sample[]
  /** By the clock of the samples. */
  readonly nowMs: number
}

/** The traffic of `topic`, or of the cluster. */
export function traffic(input: Input, context: CallContext): Promise<Traffic> {
  const { node, platform, history, summaries } = context
  const topic = input.has('topic') ? topicNamed(node, input.text('topic')) : undefined
  const topics = topic ? [topic] : [...imageOf(node).topics.all()].filter(({ name }) => !isInternalTopic(name))
  const key = topic?.topicId ?? 'cluster'
  const isRepeat = input.flag('isRepeat')
  const measure = async () => {
    const sums = [...(await measureOffsets(topics, context)).values()]
    const sumOf = (field: 'written' | 'partitionCount') => sums.reduce((sum, each) => sum + each[field], 0)
    const { nodeId } = node.config
    // `measureOffsets` has refreshed the counters of the other data threads.
    const metrics = node.instruments.replicas?.metrics
    const counters = topic ? metrics?.topics.get(topic.name) : metrics?.allTopics
    return {
      messages: history.addTotal(`written/${key}`, sumOf('written'), sumOf('partitionCount'), isRepeat),
      nodeId,
      nowMs: platform.clock.now(),
      bytesIn: history.addTotal(`in/${nodeId}/${key}`, counters?.bytesIn ?? 0, 1, isRepeat),
      bytesOut: history.addTotal(`out/${nodeId}/${key}`, counters?.bytesOut ?? 0, 1, isRepeat),
    }
  }
  // A rate needs two measurements. If the first were kept, a large cluster would show none for a minute.
  const startMs = platform.clock.now()
  const hasRate = ({ messages }: Traffic) => (messages.at(-1)?.[0] ?? 0) >= startMs
  return summaries.take(`traffic ${key}`, input, measure, (result) => (hasRate(result) ? costOf(topics, node) : 0))
}

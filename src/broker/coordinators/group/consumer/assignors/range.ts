import type { Uuid } from '../../../../../foundation/base/index.ts'
import { type Assignor, poolsOf, targetsOf } from './pools.ts'

/**
 * Splits each topic into consecutive ranges, in the order of the members. Topics with the same subscribers and the same
 * number of partitions are split alike, which joins need.
 */
export const assignRanges: Assignor = (members, topics) => {
  const owners = new Map<Uuid, Int32Array>()
  for (const { topics: pooled, subscribers } of poolsOf(members, topics)) {
    for (const { topicId, partitions } of pooled) {
      const ofTopic = new Int32Array(partitions.length)
      const share = Math.floor(partitions.length / subscribers.length)
      const extra = partitions.length % subscribers.length
      for (let i = 0, start = 0; start < partitions.length; i++) {
        const end = start + share + (i < extra ? 1 : 0)
        ofTopic.fill(subscribers[i]!, start, end)
        start = end
      }
      owners.set(topicId, ofTopic)
    }
  }
  return targetsOf(owners, members.length)
}

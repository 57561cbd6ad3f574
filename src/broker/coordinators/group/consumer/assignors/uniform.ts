import type { Uuid } from '../../../../../foundation/base/index.ts'
import { type AssignableMember, type Assignor, type Pool, poolsOf, targetsOf } from './pools.ts'

const nobody = -1

/**
 * Bounds the balancing of a group with very many different subscriptions, in subscribers visited. The result is then
 * complete and nearly balanced. The next assignment continues from it.
 */
const maxBalancingWork = 500_000

interface Shares extends Pool {
  /** Partitions in the pool. */
  readonly size: number
  /** The number of partitions that each subscriber gets from the pool. Parallel to `subscribers`. */
  readonly counts: Int32Array
}

/**
 * Spreads partitions evenly and moves few. In the result no partition could move to a subscriber that has at least two fewer
 * than its owner. If all members subscribe to the same topics, no balanced assignment moves fewer partitions.
 *
 * It first decides only how many partitions of each pool a member gets, and then which ones.
 */
export const assignUniformly: Assignor = (members, topics) => {
  const owners = new Map<Uuid, Int32Array>()
  const pools = poolsOf(members, topics).map((pool): Shares => {
    for (const { topicId, partitions } of pool.topics)
      owners.set(topicId, new Int32Array(partitions.length).fill(nobody))
    const size = pool.topics.reduce((sum, { partitions }) => sum + partitions.length, 0)
    return { ...pool, size, counts: new Int32Array(pool.subscribers.length) }
  })
  const loads = keepPrevious(members, pools, owners)
  // Pools with few subscribers have the least choice, so they go first.
  pools.sort((left, right) => left.subscribers.length - right.subscribers.length)
  for (const pool of pools) level(pool, loads, pool.counts.slice())
  const workPerRound = pools.reduce((sum, { subscribers }) => sum + subscribers.length, 0)
  for (let work = 0, isBalanced = false; !isBalanced && work < maxBalancingWork; work += workPerRound) {
    isBalanced = true
    for (const pool of pools) {
      if (isLevel(pool, loads)) continue
      isBalanced = false
      work += 8 * pool.subscribers.length
      level(pool, loads, new Int32Array(pool.counts.length))
    }
  }
  const missing = new Int32Array(members.length)
  for (const pool of pools) choosePartitions(pool, owners, missing)
  return targetsOf(owners, members.length)
}

/** Gives each member the previous partitions of topics that it still reads. Returns the number for each member. */
function keepPrevious(
  members: readonly AssignableMember[],
  pools: readonly Shares[],
  owners: ReadonlyMap<Uuid, Int32Array>,
): Int32Array {
  const poolOf = new Map(pools.flatMap((pool) => pool.topics.map(({ topicId }) => [topicId, pool] as const)))
  const loads = new Int32Array(members.length)
  for (const [member, { previous }] of members.entries()) {
    for (const { topicId, partitions } of previous) {
      const pool = poolOf.get(topicId)
      const slot = pool === undefined ? nobody : placeOf(member, pool.subscribers)
      if (pool === undefined || slot === nobody) continue
      const ofTopic = owners.get(topicId)!
      for (const partition of partitions) {
        if (ofTopic[partition] !== nobody) continue
        ofTopic[partition] = member
        pool.counts[slot]!++
        loads[member]!++
      }
    }
  }
  return loads
}

function placeOf(member: number, subscribers: Int32Array): number {
  let low = 0
  for (let high = subscribers.length; low < high;) {
    const middle = (low + high) >>> 1
    if (subscribers[middle]! < member) low = middle + 1
    else high = middle
  }
  return subscribers[low] === member ? low : nobody
}

function isLevel({ subscribers, counts }: Shares, loads: Int32Array): boolean {
  let least = Number.POSITIVE_INFINITY
  let most = 0
  for (let i = 0; i < subscribers.length; i++) {
    const load = loads[subscribers[i]!]!
    least = Math.min(least, load)
    if (counts[i]! > 0) most = Math.max(most, load)
  }
  return most - least <= 1
}

/** Shares a pool out so that its least loaded subscribers reach one level. Each keeps at least its number in `floors`. */
function level({ subscribers, counts, size }: Shares, loads: Int32Array, floors: Int32Array): void {
  const bases = new Int32Array(floors.length)
  let total = size
  let height = Number.POSITIVE_INFINITY
  for (let i = 0; i < bases.length; i++) {
    total -= floors[i]!
    bases[i] = loads[subscribers[i]!]! - counts[i]! + floors[i]!
    height = Math.min(height, bases[i]!)
  }
  if (total === 0) return
  // The highest level that the pool can fill is mostly near, so the steps grow before they shrink.
  let step = 1
  for (; neededFor(height + step, bases) <= total; step *= 2) height += step
  for (step >>= 1; step > 0; step >>= 1) if (neededFor(height + step, bases) <= total) height += step
  const next = floors.slice()
  for (let i = 0; i < next.length; i++) next[i]! += Math.max(0, height - bases[i]!)
  let rest = total - neededFor(height, bases)
  // The remainder goes first to members that would otherwise lose a partition.
  for (const onlyLosers of [true, false]) {
    for (let i = 0; i < next.length && rest > 0; i++) {
      const isAtLevel = bases[i]! + next[i]! - floors[i]! === height
      if (!isAtLevel || (onlyLosers && counts[i]! <= next[i]!)) continue
      next[i]!++
      rest--
    }
  }
  for (let i = 0; i < next.length; i++) loads[subscribers[i]!]! += next[i]! - counts[i]!
  counts.set(next)
}

function neededFor(height: number, bases: Int32Array): number {
  let sum = 0
  for (let i = 0; i < bases.length; i++) sum += Math.max(0, height - bases[i]!)
  return sum
}

/** Brings each subscriber to its count. `missing` is scratch space by member; it is all 0 before and after. */
function choosePartitions(pool: Shares, owners: ReadonlyMap<Uuid, Int32Array>, missing: Int32Array): void {
  const { subscribers, counts } = pool
  for (let i = 0; i < subscribers.length; i++) missing[subscribers[i]!] = counts[i]!
  const topics = pool.topics
    .map(({ topicId }) => owners.get(topicId)!)
    .sort((left, right) => right.length - left.length)
  // Walking across the topics makes a member release some partitions of each topic, and not one whole topic.
  for (let partition = 0; partition < topics[0]!.length; partition++) {
    for (const ofTopic of topics) {
      if (partition >= ofTopic.length) break
      const owner = ofTopic[partition]!
      if (owner === nobody) continue
      if (missing[owner]! > 0) missing[owner]!--
      else ofTopic[partition] = nobody
    }
  }
  // Dealing in turn spreads each topic over the members.
  const queue: number[] = []
  for (const member of subscribers) if (missing[member]! > 0) queue.push(member)
  let head = 0
  for (const ofTopic of topics) {
    for (let partition = 0; partition < ofTopic.length; partition++) {
      if (ofTopic[partition] !== nobody) continue
      const member = queue[head++]!
      ofTopic[partition] = member
      if (--missing[member]! > 0) queue.push(member)
    }
  }
}

/**
 * The name of a queue's group. Without one, the group has the topic's name. That is never looked up: the topic's only group may
 * be another team's, and ACLs show each process other groups.
 */
import { nameText, RookeryError, someOf } from '../../foundation/base/index.ts'
import { within } from '../../foundation/platform/index.ts'
import {
  type Cluster,
  describeMembership,
  fetchShareOffsets,
  isMissingApi,
  isPermissionError,
  listedShareGroupsOf,
  shareGroupsOf,
} from '../engine/index.ts'

/**
 * Says why a name is probably not that of the group which runs a topic's jobs. `given` is undefined for the topic's name.
 * With `mayBeNew`, other groups may read the topic. It needs no permission, so a group that this user may not see passes.
 */
export async function groupNameProblem(
  cluster: Cluster,
  topic: string,
  given: string | undefined,
  { mayBeNew = false } = {},
): Promise<string | undefined> {
  const groupId = given ?? topic
  try {
    const topics = new Set((await fetchShareOffsets(cluster, groupId)).map((each) => each.topic))
    if (topics.has(topic)) return undefined
    if (given === undefined) {
      const taken = `The group would have the topic's name, but ${topic} is`
      if (topics.size > 0) return `${taken} a group that reads only ${someOf([...topics])}`
      const { type, state } = await describeMembership(cluster, groupId)
      if (type !== 'share' && state !== 'Dead') return `${taken} a consumer group`
    }
    const readers = mayBeNew ? [] : await shareGroupsOf(cluster, topic)
    // Its first worker may have begun meanwhile.
    if (readers.length === 0 || readers.includes(groupId)) return undefined
    return `Group ${nameText(groupId)} does not read ${topic}, whose jobs go to ${someOf(readers.map(nameText))}`
  } catch (error) {
    if (isPermissionError(error) || isMissingApi(error)) return undefined
    throw error
  }
}

const maxCheckAgeMs = 5000
const maxCheckWaitMs = 1000

/** Checks names for calls that are frequent, and that must go on while the groups have no coordinator. */
export class GroupNameChecks {
  readonly #cluster: Cluster
  readonly #topic: string
  readonly #checks = new Map<string, { atMs: number; isWrong: boolean; ended?: Promise<unknown> }>()

  constructor(cluster: Cluster, topic: string) {
    this.#cluster = cluster
    this.#topic = topic
  }

  /** If the cluster does not tell in time, the last result counts. */
  async isWrong(groupId: string): Promise<boolean> {
    const { clock, timers } = this.#cluster.platform
    const check = this.#checks.getOrInsert(groupId, { atMs: Number.NEGATIVE_INFINITY, isWrong: false })
    if (clock.monotonic() - check.atMs > maxCheckAgeMs) {
      check.atMs = clock.monotonic()
      const checking = this.#check(groupId).then(
        (isWrong) => {
          check.isWrong = isWrong
        },
        (error: unknown) => (error instanceof RookeryError ? undefined : Promise.reject(error)),
      )
      check.ended = within(timers, maxCheckWaitMs, checking)
    }
    await check.ended
    return check.isWrong
  }

  /** The listing comes first, because a producer need not be allowed to describe the group, and each denial is logged. */
  async #check(groupId: string): Promise<boolean> {
    const readers = await listedShareGroupsOf(this.#cluster, this.#topic)
    if (readers.size === 0 || readers.has(groupId)) return false
    return (await groupNameProblem(this.#cluster, this.#topic, groupId)) !== undefined
  }
}

import type { NodeView } from '../../broker/node/index.ts'
import type { MetadataImage } from '../../control-plane/metadata/index.ts'
import type { Pacer } from '../../foundation/platform/index.ts'
import { shortened } from './group-census.ts'
import { maxNamedRows } from './partition-census.ts'
import { labelText, type Row } from './text-format.ts'

export interface QueueRow extends Row {
  readonly value: number
}

/** Share groups whose state is asked for at a time. */
const groupsAtOnce = 50

/**
 * The lag of share groups by topic, from their stored state. A partition's leader knows it sooner, but only while a member
 * fetches, and the lag of a queue without workers matters most.
 */
export async function queueLags(node: NodeView, image: MetadataImage, ids: readonly string[]): Promise<QueueRow[]> {
  const sums = new Sums()
  const add = async (groupId: string) => {
    const progress = await node.instruments.groups?.shareGroups.progress(groupId, null)
    if (!progress?.ok) return
    for (const [topicId, partitions] of Map.groupBy(progress.partitions, (each) => each.topicId)) {
      const topic = image.topics.byId(topicId)?.name
      if (topic === undefined || partitions.some(({ error }) => error !== undefined)) continue
      for (const { lag } of partitions) if (lag >= 0) sums.add(groupId, topic, lag)
    }
  }
  for (let i = 0; i < ids.length; i += groupsAtOnce) await Promise.all(ids.slice(i, i + groupsAtOnce).map(add))
  return sums.rows()
}

/** The acquired records in the partitions that this broker leads, by share group and topic. */
export async function recordsInFlight(node: NodeView, pacer: Pacer): Promise<QueueRow[]> {
  const sums = new Sums()
  for (const { groupId, topic, acquired } of node.instruments.share?.counts() ?? []) {
    if (pacer.isSpent) await pacer.nextTurn()
    sums.add(groupId, topic, acquired)
  }
  return sums.rows()
}

/** The jobs that have ended on this broker, by their end. Deleted topics are left out. */
export async function jobEnds(node: NodeView, image: MetadataImage | undefined, pacer: Pacer) {
  const sums = { done: new Sums(), failed: new Sums(), cancelled: new Sums(), skipped: new Sums() }
  for (const totals of [...(node.instruments.share?.totals() ?? [])]) {
    if (pacer.isSpent) await pacer.nextTurn()
    if (image?.topics.byName(totals.topic) === undefined) continue
    for (const end of Object.keys(sums) as (keyof typeof sums)[])
      sums[end].add(totals.groupId, totals.topic, totals[end])
  }
  const { done, failed, cancelled, skipped } = sums
  return { done: done.rows(), failed: failed.rows(), cancelled: cancelled.rows(), skipped: skipped.rows() }
}

class Sums {
  readonly #byLabels = new Map<string, number>()

  add(groupId: string, topic: string, count: number): void {
    const labels = labelText({ sharegroup: shortened(groupId), topic })
    const sum = this.#byLabels.get(labels)
    if (sum !== undefined || this.#byLabels.size < maxNamedRows) this.#byLabels.set(labels, (sum ?? 0) + count)
  }

  rows(): QueueRow[] {
    return Array.from(this.#byLabels, ([labels, value]) => ({ labels, value }))
  }
}

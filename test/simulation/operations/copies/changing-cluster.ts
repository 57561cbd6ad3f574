/** Changes the topics, groups and queues of a cluster at random, and remembers when each change was acknowledged. */

import {
  alterShareOffsets,
  type Cluster,
  commitOffsets,
  createPartitions,
  createTopics,
  deleteRecords,
  deleteTopics,
  fetchRaw,
  TopicWriter,
} from '../../../../src/client/engine/index.ts'
import { partitionName } from '../../../../src/foundation/base/index.ts'
import { readGroups } from '../../../../src/operations/copy/group-offsets.ts'
import { ownSettingsOf, setGroupSettings } from '../../../../src/operations/copy/group-settings.ts'
import { endOffsets } from '../../../../src/operations/copy/quiet.ts'
import { noBytes } from '../../../../src/operations/copy/raw-fetch.ts'
import { readShareGroups } from '../../../../src/operations/copy/share-groups.ts'
import { ShareStates } from '../../../../src/operations/copy/share-states.ts'
import { recordsOf } from '../../../support/clients/fetched-records.ts'

/** A number that only grows. */
type Steps = { readonly value: number; readonly atMs: number }[]

/** One topic from its creation to its deletion. Partition 0 has the records, and each value names its offset. */
interface Life {
  readonly name: string
  readonly id: number
  readonly bornMs: number
  endMs: number
  readonly partitions: Steps
  readonly starts: Steps
  readonly ends: Steps
  readonly commits: Steps
  /** The queue's start offset. The job after it is finished, and so is no other. */
  readonly queueStarts: Steps
}

const names = ['a1', 'a2', 'b1', 'b2']
const settingKey = 'share.partition.max.record.locks'
const at = (steps: Steps, timeMs: number) => steps.findLast(({ atMs }) => atMs < timeMs)?.value
const last = (steps: Steps) => steps.at(-1)?.value ?? 0

export class ChangingCluster {
  readonly #lives: Life[] = []
  readonly #settings: Steps = []

  get deletedTopics(): number {
    return this.#lives.filter(({ endMs }) => Number.isFinite(endMs)).length
  }

  /** The topics that exist now. */
  get topics(): string[] {
    return this.#lives.filter(({ endMs }) => !Number.isFinite(endMs)).map(({ name }) => name)
  }

  async step(cluster: Cluster): Promise<void> {
    const { random, clock } = cluster.platform
    const name = names[random.int(names.length)]!
    const life = this.#lives.findLast((each) => each.name === name && each.endMs === Number.POSITIVE_INFINITY)
    const note = (steps: Steps, value: number) => void steps.push({ value, atMs: clock.now() })
    const topicPartition = { topic: name, partition: 0 }
    const choice = random.int(40)
    cluster.forgetTopics()
    if (life === undefined) {
      const steps = { partitions: [], starts: [], ends: [], commits: [], queueStarts: [] }
      this.#lives.push({ name, id: this.#lives.length, bornMs: clock.now(), endMs: Number.POSITIVE_INFINITY, ...steps })
      await createTopics(cluster, [{ name, partitions: 1, replicationFactor: 1, configs: {} }])
      note(this.#lives.at(-1)!.partitions, 1)
    } else if (choice < 2) {
      life.endMs = clock.now()
      await deleteTopics(cluster, [name])
    } else if (choice < 3) {
      await createPartitions(cluster, [name], last(life.partitions) + 1)
      note(life.partitions, last(life.partitions) + 1)
    } else if (choice < 6) {
      // Noted first: a restore may lack these records from now on.
      note(life.starts, Math.max(last(life.starts), last(life.ends) - 4))
      await deleteRecords(cluster, [{ ...topicPartition, beforeOffset: last(life.starts) }])
    } else if (choice < 11) {
      await commitOffsets(cluster, 'billing', [{ ...topicPartition, offset: last(life.ends), metadata: '' }])
      note(life.commits, last(life.ends))
    } else if (choice < 17 && last(life.ends) - 3 > last(life.queueStarts)) {
      const startOffset = last(life.ends) - 3
      const states = [{ firstOffset: startOffset + 1, lastOffset: startOffset + 1, deliveryState: 2, deliveryCount: 1 }]
      await alterShareOffsets(cluster, 'workers', [{ ...topicPartition, newOffset: startOffset }])
      await new ShareStates(cluster).write('workers', { ...topicPartition, startOffset, states })
      note(life.queueStarts, startOffset)
    } else if (choice < 19) {
      await setGroupSettings(cluster, 'workers', new Map([[settingKey, String(200 + this.#settings.length)]]))
      note(this.#settings, 200 + this.#settings.length)
    } else {
      const producer = await TopicWriter.open(cluster, { topic: name })
      producer.add({ timestamp: clock.now(), value: Buffer.from(`${life.id} ${last(life.ends)}`) }, 0)
      await producer.flush()
      note(life.ends, last(life.ends) + 1)
    }
  }

  /** The first thing that a restore to `timeMs` should have and lacks. The report came at `reportedMs`. */
  async findLoss(
    restored: Cluster,
    report: { topics: readonly string[]; timeMs: number; reportedMs: number },
  ): Promise<string | undefined> {
    const { timeMs, reportedMs } = report
    const topics = await restored.allTopics()
    for (const name of report.topics) {
      const lives = this.#lives.filter(
        (each) => each.name === name && each.bornMs <= reportedMs && each.endMs >= timeMs - 1000,
      )
      // The snapshot of a topic that was being deleted promises nothing.
      if (lives.length !== 1 || lives[0]!.endMs <= reportedMs) continue
      const partitionCount = topics.find((each) => each.name === name)?.partitions.length ?? 0
      if (partitionCount < (at(lives[0]!.partitions, timeMs) ?? 1)) return `${name} has ${partitionCount} partitions`
      const loss = await lossIn(restored, lives[0]!, timeMs, reportedMs)
      if (loss !== undefined) return `${name} ${loss}`
    }
    const setting = Number((await ownSettingsOf(restored, 'workers'))![settingKey] ?? 0)
    return setting < (at(this.#settings, timeMs) ?? 0) ? `The group has ${settingKey}=${setting}` : undefined
  }
}

async function lossIn(cluster: Cluster, life: Life, timeMs: number, reportedMs: number): Promise<string | undefined> {
  const topicPartition = { topic: life.name, partition: 0 }
  const [start, end] = [at(life.starts, reportedMs) ?? 0, at(life.ends, timeMs) ?? 0]
  const restoredEnd = (await endOffsets(cluster, [topicPartition])).get(partitionName(topicPartition))!
  if (start < end) {
    const limits = { maxWaitMs: 0, maxBytes: 1 << 20, partitionMaxBytes: 1 << 20 }
    const fetched = await fetchRaw(
      await cluster.leaderOf(life.name, 0),
      [{ ...topicPartition, fetchOffset: start }],
      limits,
    )
    const { records } = recordsOf(fetched.get(partitionName(topicPartition))!.records ?? noBytes, topicPartition, null)
    const values = new Map(records.map(({ offset, value }) => [offset, String(value)]))
    for (let offset = start; offset < end; offset++) {
      if (values.get(offset) !== `${life.id} ${offset}`) return `has "${values.get(offset)}" at offset ${offset}`
    }
  }
  const topics = new Set([life.name])
  const commit = (await readGroups(cluster, topics))[0]?.commits[0]?.offset ?? -1
  if (commit < Math.min(restoredEnd, at(life.commits, timeMs) ?? -1)) return `has the commit ${commit}`
  const position = (await readShareGroups(cluster, topics, {}))[0]?.positions[0]
  const queueStart = position?.startOffset ?? -1
  const [least, most] = [at(life.queueStarts, timeMs) ?? -1, at(life.queueStarts, reportedMs + 1000) ?? -1]
  if (queueStart < Math.min(restoredEnd, least) || queueStart > most) return `has a queue that starts at ${queueStart}`
  const finished = position?.states.map(({ firstOffset, lastOffset }) => `${firstOffset} ${lastOffset}`).join() ?? ''
  const isExact = finished === `${queueStart + 1} ${queueStart + 1}`
  const isOptional = queueStart !== least || least < 0 || queueStart + 1 >= restoredEnd
  return isExact || (isOptional && finished === '') ? undefined : `has the finished jobs "${finished}"`
}

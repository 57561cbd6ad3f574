import { isInternalTopic } from '../../../foundation/config/index.ts'

/** A search over common counts of threads, brokers and partitions found the most even division with this value. */
const rotationStep = 0.849

/**
 * Gives each partition a thread by its name alone, so logs can be loaded before the metadata is known, and a topic that
 * is created again meets its old files on the same thread.
 *
 * Each run of `count` partitions has one on every thread. The runs are rotated against each other, because a broker leads
 * every n-th partition: with `partition % count`, all of those may be on one thread.
 */
export class PartitionThreads {
  readonly count: number
  #topic = ''
  /** The thread of the first partition of `#topic`; -1 for a topic that stays with the coordinators. */
  #first = 0

  constructor(count: number) {
    this.count = count
    this.#first = this.#firstOf(this.#topic)
  }

  threadOf(topic: string, partition: number): number {
    if (topic !== this.#topic) {
      this.#topic = topic
      this.#first = this.#firstOf(topic)
    }
    if (this.#first < 0 || partition < 0) return 0
    const { count } = this
    const turns = Math.floor(partition / count) * rotationStep
    return (this.#first + partition + Math.floor(count * (turns - Math.floor(turns)))) % count
  }

  #firstOf(topic: string): number {
    if (isInternalTopic(topic)) return -1
    // FNV-1a, with a last step that mixes the high bits into the low ones.
    let hash = 0x811c9dc5
    // Names that differ only by case may mean one directory, so one log manager must see both.
    const name = topic.toLowerCase()
    for (let i = 0; i < name.length; i++) hash = Math.imul(hash ^ name.charCodeAt(i), 0x01000193)
    return ((hash ^ (hash >>> 15)) >>> 0) % this.count
  }
}

/**
 * Notes in a topic's settings that a refill has passed over offsets of a partition.
 *
 * A refill goes on at the partition's end. If it is interrupted after it has passed over damaged offsets, the next run never comes
 * to them, and would report a complete topic. So the note is written first, and the end of the refill removes it.
 */
import { type Cluster, RequestRefusedError } from '../../client/engine/index.ts'
import { type Offset, partitionName, type TopicPartition } from '../../foundation/base/index.ts'
import { copiedLetters } from '../../foundation/config/index.ts'
import { type DescribedTopic, isTransient, MirrorError, mirrorKeys, setTopicSettings } from '../copy/index.ts'

/** An entry of `mirror.copied` is this, a partition's number, and its first lost offset. The letter ties it to its topic. */
const prefix = `${copiedLetters.topicSettings}skip-`

export class SkipNotes {
  /** Sentences for the notes of earlier runs. */
  readonly earlier: string[] = []
  readonly #target: Cluster
  /** By topic. */
  readonly #entries = new Map<string, string[]>()
  #writing: Promise<unknown> = Promise.resolve()

  /** `ends` are those of the copies, by `partitionName`. */
  constructor(target: Cluster, copies: Iterable<DescribedTopic>, ends: ReadonlyMap<string, Offset>) {
    this.#target = target
    for (const { name, own } of copies) {
      const entries = own.get(mirrorKeys.copied)?.split(',') ?? []
      this.#entries.set(name, entries)
      for (const entry of entries.filter((each) => each.startsWith(prefix))) {
        const [partition = 0, offset = 0] = entry.slice(prefix.length).split('-').map(Number)
        const subject = partitionName(name, partition)
        // That run may have died between its note and the gap.
        if (offset < (ends.get(subject) ?? 0))
          this.earlier.push(
            `${subject} lacks records, the first at offset ${offset}. An earlier run has passed over them`,
          )
      }
    }
  }

  /** Call it before the partition goes beyond `offset`. Only its first loss is noted. */
  async add({ topic, partition }: TopicPartition, offset: Offset): Promise<void> {
    const entries = this.#entries.get(topic)!
    if (!entries.some((entry) => entry.startsWith(`${prefix}${partition}-`))) {
      entries.push(`${prefix}${partition}-${offset}`)
      const write = () =>
        setTopicSettings(this.#target, new Map([[topic, new Map([[mirrorKeys.copied, entries.join()]])]]))
      // In turn, or an older value could arrive last.
      this.#writing = this.#writing.then(write).catch(unlessUnsupported)
    }
    await this.#writing
  }
}

/** A cluster below `metadata.version` 5 lacks the setting. That must not keep the other records out. */
function unlessUnsupported(error: unknown): void {
  if (isTransient(error) || !(error instanceof RequestRefusedError || error instanceof MirrorError)) throw error
}

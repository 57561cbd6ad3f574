/**
 * Remembers how far deleted share groups had got. A topic keeps its finished jobs, so the next worker of such a group would run
 * them all again. With the mark it asks where to begin.
 */
import { stringBytes, type Uuid } from '../../../foundation/base/index.ts'
import { isFinished } from '../../../foundation/jobs/index.ts'
import type { SharePartitionKey } from './ports.ts'
import { coordinatorKeyOf, type DeletionRecord, type ShareSnapshot } from './records.ts'

/** About a thousand marks. Beyond that the oldest go, so that groups which come and go cannot fill the memory. */
const maxBytes = 400_000

/** The marks in one partition of `__share_group_state`. Pure. */
export class DeletionMarks {
  /** The oldest first. */
  readonly #marks = new Map<string, DeletionRecord>()
  sizeBytes = 0

  replay(record: DeletionRecord): void {
    const name = coordinatorKeyOf(record.key)
    if (this.#marks.delete(name)) this.sizeBytes -= bytesOf(name)
    if (record.deletion === null) return
    this.#marks.set(name, record)
    this.sizeBytes += bytesOf(name)
  }

  get(key: SharePartitionKey): DeletionRecord['deletion'] {
    return this.#marks.get(coordinatorKeyOf(key))?.deletion ?? null
  }

  keysOf(topicId: Uuid): SharePartitionKey[] {
    return [...this.#marks.values()].flatMap(({ key }) => (key.topicId === topicId ? key : []))
  }

  /** The records that go with the deletion of a state. */
  recordsFor(key: SharePartitionKey, { startOffset, stateBatches }: ShareSnapshot): DeletionRecord[] {
    const endOffset = Math.max(startOffset, (stateBatches.findLast(isFinished)?.lastOffset ?? -1) + 1)
    if (endOffset <= 0) return []
    const removals: DeletionRecord[] = []
    let excessBytes = this.sizeBytes + bytesOf(coordinatorKeyOf(key)) - maxBytes
    for (const [name, mark] of this.#marks) {
      if (excessBytes <= 0) break
      removals.push({ key: mark.key, deletion: null })
      excessBytes -= bytesOf(name)
    }
    return [...removals, { key, deletion: { startOffset, endOffset } }]
  }

  tombstones(isRemoved: (key: SharePartitionKey) => boolean): DeletionRecord[] {
    return [...this.#marks.values()].filter(({ key }) => isRemoved(key)).map(({ key }) => ({ key, deletion: null }))
  }
}

function bytesOf(name: string): number {
  return 250 + 2 * stringBytes(name)
}

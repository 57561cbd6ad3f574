/**
 * Deletes a hold together with the record that has freed it. The two say nothing that their absence doesn't. Without this, ten
 * syncs a minute with `for: '30d'` would fill the topic with a month of freed holds.
 */
import type { TopicConfig } from '../../foundation/config/index.ts'
import { parseStateValue, stateKey, stateName } from '../../foundation/jobs/index.ts'
import { CorruptBatchError, type RecordInput } from '../../foundation/protocol/index.ts'
import { inBatches, sizeOf } from './batches.ts'
import { type HoldParts, readHolds } from './holds.ts'
import { idOf } from './id-table.ts'

/** The tombstones of so many holds are appended in one turn. */
const holdsPerTurn = 2000
/** While nothing can be deleted, further records are left to expire. */
const maxCount = 100_000
const freePrefix = stateKey(stateName('free', ''))

export class FreedHolds {
  #freed: { readonly id: string; readonly freeKey: Buffer }[] = []

  /** Call for each state record that is read. */
  onStateRecord(key: Buffer, value: Buffer): void {
    if (this.#freed.length === maxCount || !freePrefix.equals(key.subarray(0, freePrefix.length))) return
    const { id } = parseStateValue(value.toString())
    if (typeof id === 'string') this.#freed.push({ id, freeKey: Buffer.from(key) })
  }

  async deleteAll(parts: HoldParts, { maxMessageBytes }: TopicConfig): Promise<void> {
    const { log, stateRecords, nowMs } = parts
    for (let leftCount = this.#freed.length; leftCount > 0; leftCount -= holdsPerTurn) {
      const some = this.#freed.splice(0, Math.min(leftCount, holdsPerTurn))
      const holds = await readHolds(
        some.map(({ id }) => Buffer.from(id)),
        parts,
      )
      await log.atLogEnd(() => {
        const tombstones: RecordInput[] = []
        for (const [index, freed] of some.entries()) {
          const [hold, holdKey, freeId] = [holds[index]!, stateKey(stateName('hold', freed.id)), idOf(freed.freeKey)]
          if (hold instanceof CorruptBatchError || !stateRecords.has(freed.freeKey)) continue
          // A tombstone would delete the later record of its key too.
          if (log.isUnsettled(hold.recordIds[0]) || log.isUnsettled(freeId)) {
            this.#freed.push(freed)
            continue
          }
          // The hold goes first, since it would count again without the other.
          const keys =
            hold.recordIds[1] === freeId ? [holdKey, freed.freeKey] : stateRecords.has(holdKey) ? [] : [freed.freeKey]
          for (const key of keys) tombstones.push({ timestamp: nowMs, key, value: null })
        }
        log.appendPlain(inBatches(tombstones, sizeOf, maxMessageBytes))
      })
    }
  }
}

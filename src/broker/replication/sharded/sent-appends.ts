import { asBuffer, ownCopy } from '../../../foundation/base/index.ts'
import type { AppendAllRequest, AppendOutcome, AppendSettings, TopicBatches } from '../service.ts'

type Batch = TopicBatches['batches'][number]

/** The batches of a request that go to one thread. Cloning a number is much cheaper than cloning an object. */
export interface SentAppends {
  readonly settings: AppendSettings
  /** For each batch: partition, position in the sender's arena, size. Position -1 stands for the next of `others`. */
  readonly topics: { readonly topic: string; readonly numbers: number[] }[]
  /** Batches that have a condition or are not in the arena. */
  readonly others: (Omit<Batch, 'records'> & { readonly records: Uint8Array | null })[]
}

export interface SentOutcomes {
  /** For each batch: base offset, last offset, append time, log start offset. Base offset -1 stands for the next refusal. */
  readonly numbers: readonly number[]
  readonly refusals: readonly AppendOutcome[]
}

export function addBatch(sent: SentAppends, topic: string, batch: Batch, arena: SharedArrayBuffer): void {
  const { index, records, expectedEndOffset = -1, mirrorSource = null, followsRefused = false } = batch
  if (sent.topics.at(-1)?.topic !== topic) sent.topics.push({ topic, numbers: [] })
  const { numbers } = sent.topics.at(-1)!
  if (records?.buffer === arena && expectedEndOffset === -1 && mirrorSource === null && !followsRefused) {
    numbers.push(index, records.byteOffset, records.length)
    return
  }
  numbers.push(index, -1, 0)
  sent.others.push({ index, records: records && cloneable(records), expectedEndOffset, mirrorSource, followsRefused })
}

export function receivedAppends({ settings, topics, others }: SentAppends, arena: SharedArrayBuffer): AppendAllRequest {
  let next = 0
  const batchesOf = (numbers: readonly number[]): Batch[] => {
    const batches: Batch[] = []
    for (let at = 0; at < numbers.length; at += 3) {
      const position = numbers[at + 1]!
      if (position >= 0) batches.push({ index: numbers[at]!, records: Buffer.from(arena, position, numbers[at + 2]!) })
      else {
        const other = others[next++]!
        batches.push({ ...other, records: other.records && asBuffer(other.records) })
      }
    }
    return batches
  }
  return { ...settings, topics: topics.map(({ topic, numbers }) => ({ topic, batches: batchesOf(numbers) })) }
}

export function sentOutcomes(outcomes: readonly AppendOutcome[]): SentOutcomes {
  const numbers: number[] = []
  const refusals: AppendOutcome[] = []
  for (const outcome of outcomes) {
    if (outcome.ok)
      numbers.push(outcome.baseOffset, outcome.lastOffset, outcome.logAppendTimeMs, outcome.logStartOffset)
    else {
      numbers.push(-1, 0, 0, 0)
      refusals.push(outcome)
    }
  }
  return { numbers, refusals }
}

export function receivedOutcomes({ numbers, refusals }: SentOutcomes): AppendOutcome[] {
  const outcomes: AppendOutcome[] = []
  for (let at = 0, next = 0; at < numbers.length; at += 4) {
    const baseOffset = numbers[at]!
    if (baseOffset === -1) outcomes.push(refusals[next++]!)
    else {
      const logAppendTimeMs = numbers[at + 2]!
      outcomes.push({
        ok: true,
        baseOffset,
        lastOffset: numbers[at + 1]!,
        logAppendTimeMs,
        logStartOffset: numbers[at + 3]!,
      })
    }
  }
  return outcomes
}

/** Cloning a view copies all the memory behind it, unless that is shared. */
export function cloneable(bytes: Buffer): Uint8Array {
  return bytes.buffer instanceof SharedArrayBuffer ? bytes : ownCopy(bytes)
}

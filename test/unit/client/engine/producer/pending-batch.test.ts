import { expect, test } from 'vitest'
import { PendingBatch } from '../../../../../src/client/engine/producer/pending-batch.ts'
import { SpareMemory } from '../../../../../src/client/engine/producer/spare-memory.ts'

/** Ends a batch with `finish`, fills a second one, and tells whether the bytes of the first have changed. */
function isOverwrittenAfter(finish: (batch: PendingBatch) => void): boolean {
  const buffer = { bytes: 0, spare: new SpareMemory() }
  const filled = (fill: string) => {
    const batch = new PendingBatch(buffer, 0, 100_000)
    batch.add({ value: Buffer.alloc(5000, fill) }, 0, (result) => Promise.resolve(result).catch(() => {}), 100_000)
    return batch
  }
  const first = filled('a')
  const sent = first.seal({}, Number.POSITIVE_INFINITY)
  const before = Buffer.from(sent)
  finish(first)
  filled('b')
  return !sent.equals(before)
}

test('the memory of an acknowledged batch is used again', () => {
  expect(isOverwrittenAfter((batch) => batch.resolve(0, 7))).toBe(true)
})

test.each<[string, (batch: PendingBatch) => void]>([
  ['acks=0', (batch) => batch.resolve(0, -1)],
  ['a failure', (batch) => batch.reject(new Error('Timed out'))],
  ['an unanswered attempt', (batch) => Object.assign(batch, { mayBeStored: true }).resolve(0, 7)],
])('bytes that a socket may still hold stay unchanged after %s', (_, finish) => {
  expect(isOverwrittenAfter(finish)).toBe(false)
})

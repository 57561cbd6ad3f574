import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { chainOf, type Entry, FailedEntries, traceLength } from '../../../../src/client/jobs/failed-entries.ts'

function entryOf(serial: number, kind: string): Entry {
  const trace = serial.toString(16).padStart(traceLength, '0')
  return {
    traces: kind === 'two letters' ? trace + trace : trace,
    letterPartition: serial % 7,
    letterBytes: 100,
    letterOffset: 2 ** 40 + serial,
    timestamp: serial - 1,
    isDisplaced: kind === 'displaced',
    earlier: kind === 'two jobs' ? entryOf(serial + 1, 'displaced') : undefined,
  }
}

test('the entries behave as a map, through growth, removals and the rare kinds', async () => {
  const kinds = fc.constantFrom('usual', 'two letters', 'displaced', 'two jobs', 'deleted')
  const step = fc.tuple(fc.nat(600), fc.integer({ min: 1, max: 300 }), kinds)
  await fc.assert(
    fc.property(fc.array(step), fc.constantFrom(1, 63, 2 ** 33), (steps, stride) => {
      const [entries, model] = [new FailedEntries(), new Map<number, Entry>()]
      let serial = 0
      for (const [first, count, kind] of steps) {
        for (let offset = first * stride; offset < (first + count) * stride; offset += stride) {
          for (const each of [entries, model]) {
            if (kind === 'deleted') each.delete(offset)
            else each.set(offset, entryOf(serial, kind))
          }
          serial++
        }
      }
      const sorted = (all: Iterable<readonly [number, Entry]>) => [...all].sort(([left], [right]) => left - right)
      expect(sorted(entries)).toEqual(sorted(model))
      expect([...model.keys(), 1000 * stride].map((offset) => entries.get(offset))).toEqual([
        ...model.values(),
        undefined,
      ])
      expect(entries.jobCount).toBe([...model.values()].flatMap(chainOf).length)
    }),
    { numRuns: 30 },
  )
})

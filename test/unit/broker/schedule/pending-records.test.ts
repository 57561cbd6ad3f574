import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { idOf } from '../../../../src/broker/schedule/id-table.ts'
import { PendingRecords } from '../../../../src/broker/schedule/pending-records.ts'

const keyOf = (id: number) => Buffer.from(`id ${id}`)

test('pending records come out by due time and offset, after any replacements and removals', async () => {
  const change = fc.tuple(fc.nat(1500), fc.option(fc.nat(50), { freq: 3, nil: undefined }))
  const property = fc.property(fc.array(change, { minLength: 3000, maxLength: 4000 }), (changes) => {
    const pending = new PendingRecords()
    const model = new Map<number, { offset: number; dueMs: number }>()
    for (const [offset, [id, dueMs]] of changes.entries()) {
      if (dueMs === undefined) {
        pending.delete(keyOf(id))
        model.delete(id)
      } else {
        pending.set(keyOf(id), offset, dueMs, 1)
        model.set(id, { offset, dueMs })
      }
    }
    expect(pending.size).toBe(model.size)
    const expected = [...model]
      .filter(([, { dueMs }]) => dueMs <= 40)
      .sort(([, a], [, b]) => a.dueMs - b.dueMs || a.offset - b.offset)
      .map(([id, { offset }]) => `${idOf(keyOf(id))} ${offset}`)
    const taken: string[] = []
    for (let due = pending.takeDue(40); due !== undefined; due = pending.takeDue(40))
      taken.push(`${due.id} ${due.offset}`)
    expect(taken).toEqual(expected)
  })
  await fc.assert(property, { numRuns: 5 })
})

test('a record that was set aside leaves its set when it is replaced or cancelled', () => {
  const pending = new PendingRecords()
  for (const id of [0, 1, 2]) pending.set(keyOf(id), id, 10 + id, 1)
  for (const _ of [0, 1, 2]) pending.setAside(pending.takeDue(20)!, 'refused')
  pending.delete(keyOf(0))
  pending.set(keyOf(1), 3, 30, 1)
  expect([pending.countOf('refused'), pending.firstDueMsOf('refused'), pending.nextDueMs]).toEqual([1, 12, 30])
  pending.requeue('refused', 10)
  expect([pending.takeDue(30)?.offset, pending.takeDue(30)?.offset, pending.takeDue(30)]).toEqual([2, 3, undefined])
})

test('keys that differ in one bit or in trailing zeros have different ids', () => {
  const keys = Array.from({ length: 24 }, (_, length) => Buffer.alloc(length)).flatMap((zeros) => [
    zeros,
    ...Array.from({ length: 8 * zeros.length }, (_, bit) =>
      Buffer.from(zeros).fill(1 << (bit % 8), bit >> 3, (bit >> 3) + 1),
    ),
  ])
  // Even one word of the four tells them apart.
  for (const word of [0, 1, 2, 3]) expect(new Set(keys.map((key) => idOf(key).split(' ')[word])).size).toBe(keys.length)
})

test('offsetsOf gives the lowest offsets of the due records or of the others, without those that repeat', () => {
  const records = new PendingRecords()
  for (let offset = 0; offset < 20; offset++)
    records.set(Buffer.from(`${offset}`), offset, 100 - offset, 1, offset === 1 ? 'repeated' : 'other')
  expect(records.offsetsOf(false, 90, 20, 3)).toEqual([0, 2, 3])
  expect(records.offsetsOf(true, 90, 13, 100).sort()).toEqual([10, 11, 12])
})

import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { findSuperseded } from '../../../../../src/broker/coordinators/runtime/superseded.ts'
import { buildBatch } from '../../../../../src/foundation/protocol/index.ts'

const record = fc.record({
  type: fc.constantFrom(1, 1, 2),
  name: fc.constantFrom('', 'a', 'b', 'abcd', 'abce', 'abcdefghi', 'abcdefghj'),
  isTombstone: fc.constantFrom(false, false, true),
})
const batch = fc.record({
  isTransactional: fc.constantFrom(false, false, true),
  records: fc.array(record, { minLength: 1 }),
})

test('a record is superseded exactly if it and a later one have the same replaceable key, a value and no transaction', async () => {
  const property = fc.property(fc.array(batch, { minLength: 1 }), (batches) => {
    const bytes = batches.map(({ isTransactional, records }) =>
      buildBatch({
        ...(isTransactional && { producerId: 7, producerEpoch: 0, baseSequence: 0, transactional: true }),
        records: records.map(({ type, name, isTombstone }) => ({
          timestamp: 1,
          key: Buffer.from([0, type, ...Buffer.from(name)]),
          value: isTombstone ? null : Buffer.from('value'),
        })),
      }),
    )
    const plain = batches.flatMap(({ isTransactional, records }) => (isTransactional ? [] : records))
    const names = plain.map(({ type, name, isTombstone }) => (type === 1 && !isTombstone ? name : undefined))
    const expected = names.map((name, i) => Number(name !== undefined && names.includes(name, i + 1)))
    expect([...findSuperseded(Buffer.concat(bytes), { isReplacedByKey: (type) => type === 1 })]).toEqual(expected)
  })
  await fc.assert(property)
})

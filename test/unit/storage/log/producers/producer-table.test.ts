import { expect, test } from 'vitest'
import type { ProducerEpoch } from '../../../../../src/foundation/base/index.ts'
import { none, type ProducerRows, ProducerTable } from '../../../../../src/storage/log/producers/producer-table.ts'
import { drawing } from '../support.ts'

interface Modelled {
  readonly id: number
  readonly epoch: number
  readonly offsets: readonly number[]
}

function contentOf(rows: ProducerRows): Modelled[] {
  const content: Modelled[] = []
  for (let row = rows.oldest; row !== none; row = rows.newer(row))
    content.push({
      id: rows.id(row),
      epoch: rows.epoch(row),
      offsets: rows.batches(row).map((each) => each.lastOffset),
    })
  return content
}

test.each([3, 40, 1500])('a table with up to %i ids agrees with a Map, and frozen rows never change', (idCount) => {
  const draw = drawing(idCount)
  const table = new ProducerTable()
  const model = new Map<number, Modelled>()
  const frozen: [ProducerRows, Modelled[]][] = []
  for (let step = 0; step < 40_000; step++) {
    const id = draw(idCount) * (2 ** 31 + 1)
    const before = model.get(id)
    const found = table.find(id)
    if ((found === none) !== (before === undefined)) expect.fail(`id ${id} in step ${step}`)
    model.delete(id)
    // The table fills and empties in turn.
    if (draw(100) < (step % 20_000 < 10_000 ? 5 : 99)) {
      if (found !== none) table.remove(found)
    } else {
      const epoch = (draw(20) === 0 ? draw(3) - 1 : (before?.epoch ?? 32_767)) as ProducerEpoch
      const row = found === none ? table.add(id, epoch) : found
      table.setEpoch(row, epoch)
      table.touch(row, step)
      table.addBatch(row, step, 2 ** 40 + step, 0, step)
      model.set(id, {
        id,
        epoch,
        offsets: [...(before?.epoch === epoch ? before.offsets : []), 2 ** 40 + step].slice(-5),
      })
    }
    if (step % 1999 > 0) continue
    frozen.push([table.freeze(), [...model.values()]])
    const batchCount = [...model.values()].reduce((sum, { offsets }) => sum + offsets.length, 0)
    expect([table.count, table.count + table.earlierBatchCount]).toEqual([model.size, batchCount])
  }
  for (const [rows, content] of frozen) expect(contentOf(rows)).toEqual(content)
})

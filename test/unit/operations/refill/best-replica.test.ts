import { describe, expect, test } from 'vitest'
import { BatchView, readRecords } from '../../../../src/foundation/protocol/index.ts'
import { batchesOf } from '../../../../src/operations/refill/batch-cursor.ts'
import { BestReplica } from '../../../../src/operations/refill/best-replica.ts'
import type { FoundLog } from '../../../../src/operations/refill/found-logs.ts'
import { findUploaded } from '../../../../src/operations/refill/uploaded-copy.ts'
import { sliceKey } from '../../../../src/storage/tiered/slices/index.ts'
import { collect } from '../../../support/collect.ts'
import { batchOf, flip, logOf } from './support.ts'

/** The values in order. A record at another offset than its value says has `@offset`, and a loss is `first..end`. */
async function merged(logs: FoundLog[], fromOffset = 0): Promise<string> {
  const texts: string[] = []
  for await (const next of (await BestReplica.of(logs)).read(fromOffset)) {
    if (!('bytes' in next)) texts.push(`${next.firstOffset}..${next.endOffset}`)
    else {
      const view = new BatchView(next.bytes)
      const value = [...readRecords(view, view.recordBytes)][0]!.value!.toString().trim()
      texts.push(Number.parseInt(value, 10) === next.baseOffset ? value : `${value}@${next.baseOffset}`)
    }
  }
  return texts.join(' ')
}

async function expectInAnyOrder(logs: FoundLog[], expected: string): Promise<void> {
  expect(await merged(logs)).toBe(expected)
  expect(await merged(logs.toReversed())).toBe(expected)
}

describe('the history', () => {
  test('is that of the newest epoch, although an older leader has a longer log', async () => {
    const logs = [logOf(['0:0 1:0 2:0 3:0 4:0']), logOf(['0:0 1:0 2:1']), logOf(['0:0'])]
    await expectInAnyOrder(logs, '0:0 1:0 2:1')
    expect((await BestReplica.of(logs)).unusedEnds).toEqual([expect.stringContaining('records of leader epoch 0')])
  })

  test('is that of a leader that wrote nothing in its epoch', async () => {
    const epochs = [
      { epoch: 0, startOffset: 0 },
      { epoch: 2, startOffset: 3 },
    ]
    await expectInAnyOrder([logOf(['0:0 1:1']), logOf(['0:0 1:0 2:0'], { epochs })], '0:0 1:0 2:0')
  })

  test('is the committed one, although a deposed leader has a tail of a newer epoch', async () => {
    const logs = [logOf(['0:0 1:1'], { highWatermark: 1 }), logOf(['0:0 1:0'], { highWatermark: 2 })]
    await expectInAnyOrder(logs, '0:0 1:0')
    await expectInAnyOrder([...logs, logOf(['0:0 1:0 2:0'], { highWatermark: 0 })], '0:0 1:0 2:0')
    expect((await BestReplica.of(logs)).leaderEpoch).toBe(1)
  })

  test('is the newer of two committed ones, and the other is named', async () => {
    const older = logOf(['0:0 1:0 2:0'], { highWatermark: 3, logStartOffset: 2 })
    const logs = [logOf(['0:0 1:1'], { highWatermark: 2 }), older]
    await expectInAnyOrder(logs, '0:0 1:1')
    expect((await BestReplica.of(logs)).unusedEnds).toEqual([expect.stringMatching(/committed records .* --into/)])
  })

  test('does not end at an epoch without records if another log goes on', async () => {
    const epochs = [0, 1].map((epoch) => ({ epoch, startOffset: epoch }))
    await expectInAnyOrder([logOf(['0:0'], { epochs }), logOf(['0:0 1:0'])], '0:0 1:0')
  })

  test('comes from the batches if the stored epochs are lost', async () => {
    await expectInAnyOrder([logOf(['0:0 1:0 2:0']), logOf(['0:0 1:1'], { epochs: [] })], '0:0 1:1')
  })

  test('begins at the highest log start, and a read begins where it is told to', async () => {
    const logs = [logOf(['0:0 1:0', '2:0 3:0 4:0'], { logStartOffset: 0 }), logOf(['0:0 1:0'], { logStartOffset: 1 })]
    await expectInAnyOrder(logs, '1:0 2:0 3:0 4:0')
    expect(await merged(logs, 3)).toBe('3:0 4:0')
  })
})

describe('damage', () => {
  const whole = ['0:0 1:0 2:0', '3:0 4:1 5:1']
  const all = whole.join(' ')

  test('in different places of each replica costs nothing', async () => {
    const one = logOf(whole, {}, ([first, second]) => [flip(first!, 1), flip(second!, 2, 9)])
    const other = logOf(whole, {}, ([first, second]) => [flip(first!, 0), flip(second!, 1)])
    await expectInAnyOrder([one, other], all)
  })

  test('is not mended from a replica of another history', async () => {
    const best = logOf(whole, {}, (files) => flip(files[1]!, 1))
    await expectInAnyOrder([best, logOf(['0:0 1:0 2:0 3:0 4:0 5:0 6:0'])], '0:0 1:0 2:0 3:0 4..5 5:1')
  })

  test('at the end is a loss only below an offset that was synced or committed', async () => {
    const tear = (files: Buffer[]) => files.push(files.pop()!.subarray(0, -3))
    expect(await merged([logOf(whole, { recoveryPoint: 5 }, tear)])).toBe('0:0 1:0 2:0 3:0 4:1')
    expect((await BestReplica.of([logOf(whole, {}, tear)])).unusedEnds).toEqual([
      expect.stringContaining('offset 5 on'),
    ])
    expect(await merged([logOf(whole, { highWatermark: 6 }, tear)])).toBe('0:0 1:0 2:0 3:0 4:1 5..6')
  })

  test('of all of the last segment is an unreadable end', async () => {
    const log = logOf(['0:0', '1:0'], {}, (files) => flip(files[1]!, 0))
    expect((await BestReplica.of([log])).hasUnreadableEnd).toBe(true)
  })

  test('of a whole segment is named, also if it is the first', async () => {
    const lose = (files: Buffer[]) => Reflect.deleteProperty(files, 1)
    expect(await merged([logOf(['0:0', '1:0 2:0', '3:0'], {}, lose)])).toBe('0:0 1..3 3:0')
    expect(await merged([logOf(['3:0'], { logStartOffset: 1 })])).toBe('1..3 3:0')
  })

  test('of an offset, which no CRC covers, puts no record in a wrong place', async () => {
    const at = (batch: number) => (files: Buffer[]) => flip(files[1]!, batch, 6)
    expect(await merged([logOf(whole, {}, at(1))])).toBe('0:0 1:0 2:0 3:0 4..5 5:1')
    await expectInAnyOrder([logOf(whole, {}, at(2)), logOf(whole)], all)
  })
})

describe('a gap', () => {
  test('that compaction has left is no loss, and is not filled from a replica that lags', async () => {
    // The value at offset 1 had a tombstone at 3, which the lagging replica lacks.
    const compacted = logOf(['0:0', '4:0'], { highWatermark: 5 })
    await expectInAnyOrder([compacted, logOf(['0:0 1:0'])], '0:0 4:0')
  })

  test('is filled from a replica that has all committed records', async () => {
    const logs = [logOf(['0:0', '2:0 3:0'], { highWatermark: 3 }), logOf(['0:0 1:0 2:0'])]
    await expectInAnyOrder(logs, '0:0 1:0 2:0 3:0')
  })
})

test('a batch may be larger than one read', async () => {
  const enlarge = (files: Buffer[]) => files.fill(Buffer.concat([batchOf('0:0'), batchOf('1:0', 3e6), batchOf('2:0')]))
  expect(await merged([logOf(['0:0 1:0 2:0'], {}, enlarge)])).toBe('0:0 1:0 2:0')
})

describe('a batch whose header is damaged ends its segment', () => {
  test('if its format version is wrong', async () => {
    expect(await merged([logOf(['0:0 1:0 2:0', '3:0'], {}, ([first]) => flip(first!, 1, 16))])).toBe('0:0 1..3 3:0')
  })

  test('without a read of the rest, if no batch can have its length', async () => {
    const batch = batchOf('0:0')
    batch.writeInt32BE(2 ** 30, 8)
    let reads = 0
    async function* chunks() {
      while (++reads < 5) yield batch
    }
    const found = await collect(batchesOf({ baseOffset: 0, maxEndOffset: 9, sizeBytes: 2 ** 31, chunks }, 0))
    expect([found, reads]).toEqual([['damage'], 1])
  })
})

describe('uploaded slices', () => {
  const topicId = `${'A'.repeat(21)}Q`

  /** The log has only offset 5 on its disk. Each slice is its first offset, its end offset and its leader epoch. */
  async function withSlices(...slices: [number, number, number][]) {
    const fields = { logStartOffset: 0, tieringGeneration: 0, epochs: [{ epoch: 0, startOffset: 0 }] }
    const replica = await BestReplica.of([logOf(['5:0'], fields)])
    const contents = new Map(
      slices.map(([firstOffset, endOffset, leaderEpoch]) => {
        const name = { topicId, partition: 0, generation: 0, firstOffset, endOffset, leaderEpoch, maxTimestamp: 1 }
        const texts = Array.from({ length: endOffset - firstOffset }, (_, at) => `${firstOffset + at}:${leaderEpoch}`)
        return [sliceKey('tiered/cluster', name), Buffer.concat(texts.map((text) => batchOf(text)))]
      }),
    )
    const store = {
      listTop: async () => ['cluster'],
      list: async () => [...contents].map(([key, { length }]) => ({ key, sizeBytes: length })),
      get: async (key: string) => contents.get(key),
    }
    replica.addUploaded((await findUploaded(store as never, topicId, replica)).segments)
    const read = await collect(replica.read(0))
    return read.map((each) => ('bytes' in each ? each.baseOffset : `${each.firstOffset}..${each.endOffset}`)).join(' ')
  }

  test('that lie within another, or are of another history, hide no record', async () => {
    expect(await withSlices([0, 5, 0], [1, 2, 0], [3, 4, 7])).toBe('0 1 2 3 4 5')
  })

  test('with a missing one between them show a loss, and no gap of compaction', async () => {
    expect(await withSlices([0, 2, 0], [3, 5, 0])).toBe('0 1 2..3 3 4 5')
  })
})

import { describe, expect, test, vi } from 'vitest'
import { type BatchOptions, buildBatch, buildControlBatch } from '../../../../src/foundation/protocol/index.ts'
import { TargetLog } from '../../../../src/operations/copy/index.ts'
import { BestReplica } from '../../../../src/operations/refill/best-replica.ts'
import { compareRecords, presenceOf } from '../../../../src/operations/refill/presence.ts'
import { logOf } from './support.ts'

/** Each letter is the key and the value of one record. A dot is a record without a key. */
function batchOf(baseOffset: number, letters: string, options: Partial<BatchOptions> = {}): Buffer {
  const records = [...letters].map((letter) => ({
    timestamp: 1,
    key: letter === '.' ? null : Buffer.from(letter),
    value: Buffer.from(letter),
  }))
  return buildBatch({ ...options, baseOffset, records })
}

const producer = { producerId: 7, producerEpoch: 0 }
const inTransaction = { ...producer, baseSequence: 0, transactional: true }
const marker = (baseOffset: number, type: 'commit' | 'abort') =>
  buildControlBatch({ ...producer, type, baseOffset, coordinatorEpoch: 0, timestamp: 1 })

/** The cluster's first fetch returns `theirs`, and its second one nothing. */
async function compare(ours: Buffer[], theirs: Buffer[], { startOffset = 0, endOffset = 9, policy = 'delete' } = {}) {
  const fetches = [Buffer.concat(theirs), Buffer.alloc(0)]
  const target = { retrying: async () => fetches.shift() }
  const topic = { name: 'orders', effective: new Map([['cleanup.policy', policy]]) }
  const copy = await BestReplica.of([logOf(['0:0'], {}, (files) => files.fill(Buffer.concat(ours)))])
  return await compareRecords(target as never, topic as never, { startOffset, endOffset }, copy)
}

describe('a comparison with the cluster', () => {
  test("ends at the partition's end", async () => {
    expect(await compare([batchOf(0, 'a'), batchOf(1, 'b')], [batchOf(0, 'a')], { endOffset: 1 })).toBe('present')
  })

  test('follows the records of one batch through several', async () => {
    expect(await compare([batchOf(0, 'ab')], [batchOf(0, 'a'), batchOf(1, 'b')])).toBe('present')
    expect(await compare([batchOf(0, 'ab')], [batchOf(0, 'a'), batchOf(1, 'x')])).toBe('missing')
  })

  test('takes the records of a batch that lie below the log start for expired', async () => {
    expect(await compare([batchOf(0, 'ab')], [batchOf(1, 'b')], { startOffset: 1 })).toBe('expired')
  })

  test('takes records that a fetch does not return for missing', async () => {
    expect(await compare([batchOf(0, 'a')], [])).toBe('missing')
  })

  test('takes a transaction that the cluster has aborted for missing', async () => {
    const records = batchOf(0, 'a', inTransaction)
    expect(await compare([records, marker(1, 'commit')], [records, marker(1, 'abort')])).toBe('missing')
  })
})

describe('a record that a compacted topic lacks', () => {
  test('is missing if it has no key', async () => {
    expect(await compare([batchOf(0, '.')], [batchOf(1, '.')], { policy: 'compact' })).toBe('missing')
  })

  test.each([
    ['committed', [marker(2, 'commit')], 'present'],
    ['aborted', [marker(2, 'abort')], 'missing'],
    ['open', [], 'missing'],
  ])('is superseded only by a committed record: the newer one is %s', async (_, end, presence) => {
    expect(await compare([batchOf(0, 'a')], [batchOf(1, 'a', inTransaction), ...end], { policy: 'compact' })).toBe(
      presence,
    )
  })
})

describe('the presence', () => {
  const target = { retrying: (attempt: () => unknown) => attempt() } as never
  const hasOutsiders = async () => false

  test('of an empty copy of cut records needs no topic', async () => {
    expect(await presenceOf(target, logOf([], { kind: 'records' }), [], hasOutsiders)).toBe('present')
  })

  test('of a log is not judged without the offsets of its partition', async () => {
    using _ = vi.spyOn(TargetLog.prototype, 'locate').mockResolvedValue(new Map([['orders-0', new Error('no leader')]]))
    const topic = { name: 'orders', topicId: null, partitionCount: 1, own: new Map() }
    await expect(presenceOf(target, logOf(['0:0']), [topic as never], hasOutsiders)).rejects.toThrow('no leader')
  })
})

import { inspect } from 'node:util'
import { expect, test, vi } from 'vitest'
import { Feed, positionAt } from '../../../../../src/client/engine/consumer/feed.ts'
import { type BatchOptions, buildBatch, crc32c } from '../../../../../src/foundation/protocol/index.ts'

const topicPartition = { topic: 't', partition: 3 }

function batchOf(baseOffset: number, letters: string, more: Partial<BatchOptions> = {}): Buffer {
  const records = [...letters].map((letter) => ({ timestamp: 5, value: Buffer.from(letter) }))
  return buildBatch({ records, baseOffset, leaderEpoch: 1, ...more })
}

/** The batch as compaction leaves it when its last records are removed. */
function withLastOffsetDelta(batch: Buffer, delta: number): Buffer {
  batch.writeInt32BE(delta, 23)
  batch.writeUInt32BE(crc32c(batch.subarray(21)), 17)
  return batch
}

function readAll(feed: Feed): string {
  let text = ''
  for (let record = feed.nextRecord(); record !== undefined; record = feed.nextRecord()) text += record.valueText
  return text
}

test('a feed passes the compacted end of a batch, even if no record is left to read', () => {
  const feed = new Feed(topicPartition, positionAt(4))
  feed.append(withLastOffsetDelta(batchOf(0, 'ab'), 9), null)
  expect([readAll(feed), feed.offset, feed.fetchFrom]).toEqual(['', 10, { offset: 10, leaderEpoch: 1 }])
})

test('a feed begins and ends inside batches', () => {
  const feed = new Feed(topicPartition, positionAt(1), 5)
  feed.append(Buffer.concat([batchOf(0, 'abc'), batchOf(3, 'def', { codec: 'gzip' }), batchOf(6, 'g')]), null)
  expect([readAll(feed), feed.offset, feed.isExhausted]).toEqual(['bcde', 5, true])
})

test('a feed passes a response that holds only aborted records', () => {
  const feed = new Feed(topicPartition, positionAt(0))
  const aborted = batchOf(0, 'ab', { producerId: 7, producerEpoch: 0, baseSequence: 0, transactional: true })
  expect(feed.append(aborted, [{ producerId: 7, firstOffset: 0 }])).toBe(true)
  expect([readAll(feed), feed.offset]).toEqual(['', 2])
})

test("epochs that are ahead of the leader's are not used, because the leader would refuse them for good", () => {
  const feed = new Feed(topicPartition, positionAt(0))
  feed.append(batchOf(0, 'ab', { leaderEpoch: 7 }), null, 2)
  expect([readAll(feed), feed.leaderEpoch, feed.fetchFrom]).toEqual(['ab', -1, positionAt(2)])
})

test('a batch that is cut short is fetched again', () => {
  const feed = new Feed(topicPartition, positionAt(0))
  expect(feed.append(batchOf(0, 'ab').subarray(0, -1), null)).toBe(false)
  expect([feed.fetchFrom, feed.isComplete]).toEqual([positionAt(0), false])
})

test('the records before a damaged batch are read, and none after it', () => {
  const feed = new Feed(topicPartition, positionAt(0))
  const damaged = batchOf(1, 'b')
  damaged[damaged.length - 2]! ^= 1
  feed.append(Buffer.concat([batchOf(0, 'a'), damaged, batchOf(2, 'c')]), null)
  expect([readAll(feed), feed.isExhausted, feed.error?.message]).toEqual(['a', true, 'A batch of t-3 is damaged (crc)'])
})

test('a full feed tells when it has room again', () => {
  const feed = new Feed(topicPartition, positionAt(0))
  const onRoom = vi.fn()
  feed.append(Buffer.concat([batchOf(0, 'a'), batchOf(1, 'b')]), null)
  expect(feed.hasRoom(100, onRoom)).toBe(false)
  readAll(feed)
  expect(onRoom).toHaveBeenCalledOnce()
})

test('a small part of a large response does not keep the response alive', () => {
  const response = Buffer.alloc(1_000_000)
  const feed = new Feed(topicPartition, positionAt(0))
  feed.append(response.subarray(0, batchOf(0, 'a').copy(response)), null)
  expect(feed.nextRecord()!.value!.buffer).not.toBe(response.buffer)
})

test('a record tells null from empty, can be destructured, and prints its content', () => {
  const headers = ['1', '2'].map((text) => ({ key: 'table', value: Buffer.from(text) }))
  const records = [
    { timestamp: 5, key: Buffer.from('é'), value: Buffer.from('{"n":1}'), headers },
    { timestamp: 3, key: Buffer.alloc(0), value: null, headers },
    { timestamp: 9, key: null, value: Buffer.alloc(0) },
  ]
  const feed = new Feed(topicPartition, positionAt(0))
  feed.append(buildBatch({ records }), null)
  const read = records.map(() => feed.nextRecord()!)
  expect(read).toMatchObject(records.map((record, offset) => ({ ...topicPartition, offset, headers: [], ...record })))
  expect(read.map(({ keyText, valueText }) => [keyText, valueText])).toEqual([
    ['é', '{"n":1}'],
    ['', null],
    [null, ''],
  ])
  const { json, header } = read[0]!
  expect([json(), header('table'), header('none')]).toEqual([{ n: 1 }, '2', undefined])
  expect(inspect(read[0])).toContain('key: <Buffer c3 a9>')
})

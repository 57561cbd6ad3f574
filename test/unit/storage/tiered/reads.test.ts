import { globSync, readFileSync } from 'node:fs'
import { join, sep } from 'node:path'
import { describe, expect, test } from 'vitest'
import type { TieredPartition } from '../../../../src/storage/tiered/index.ts'
import type { Objects } from '../../../simulation/operations/copies/faulty-store.ts'
import { batchBytes, endOffsetOf, FakeReplica, readOnce, readsBack, setUp } from './support.ts'

const contentOf = (objects: Objects, part: string) => [...objects].find(([key]) => key.includes(part))![1].content

async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  const found: T[] = []
  for await (const item of items) found.push(item)
  return found
}

describe('a read', () => {
  test.each([1, batchBytes * 3, batchBytes * 100])(
    'of up to %i bytes gives the batches, and downloads each once',
    async (maxBytes) => {
      const { tiered, run, counts } = setUp({ sliceBytes: 40 * batchBytes })
      const replica = new FakeReplica().append(200)
      const partition = await tiered(replica)
      expect(await run(readsBack(partition, replica, maxBytes))).toBe(true)
      expect(counts.fetchedBytes / (200 * batchBytes)).toBeLessThan(1.05)
    },
  )

  test('begins at the batch with the offset, and respects the end and the size', async () => {
    const { tiered, run, calls } = setUp()
    const replica = new FakeReplica().append(16)
    const partition = await tiered(replica)
    expect((await run(readOnce(partition, { fetchOffset: 5, endOffset: 6 }))).chunks).toEqual(replica.between(4, 6))
    expect((await run(readOnce(partition, { fetchOffset: 4, maxBytes: 100, minOneBatch: false }))).sizeBytes).toBe(0)
    expect(
      calls.filter((call) => call.startsWith('get')),
      'the table and one block',
    ).toHaveLength(2)
  })

  test('in sequence has up to twenty blocks downloaded ahead', async () => {
    const { simulation, tiered, run, calls } = setUp({ sliceBytes: 100 * batchBytes })
    const partition = await tiered(new FakeReplica().append(100))
    calls.length = 0
    for (const fetchOffset of [0, 4, 8, 12, 16, 20]) await run(readOnce(partition, { fetchOffset }))
    await simulation.runFor(1000)
    expect(calls).toHaveLength(1 + 6 + 20)
  })

  test('of more partitions than the cache holds serves them in turn, and downloads a block once', async () => {
    const { simulation, tiered, counts } = setUp({ sliceBytes: 40 * batchBytes, cacheBytes: 16 * batchBytes })
    const readers: { partition: TieredPartition; offset: number; servedIn: number }[] = []
    for (let partition = 0; partition < 20; partition++) {
      readers.push({
        partition: await tiered(Object.assign(new FakeReplica().append(40), { partition })),
        offset: 0,
        servedIn: 0,
      })
    }
    let [servedBytes, maxWaitedRounds] = [0, 0]
    for (let round = 0; readers.some(({ offset }) => offset < 80); round++) {
      expect(round, `${readers.map(({ offset }) => offset)}`).toBeLessThan(1000)
      for (const reader of readers) {
        const read = reader.partition.read({
          fetchOffset: reader.offset,
          endOffset: 80,
          maxBytes: 2 * batchBytes,
          minOneBatch: false,
        })
        if ('pending' in read || read.sizeBytes === 0) continue
        reader.offset = endOffsetOf(read.chunks.at(-1)!)
        servedBytes += read.sizeBytes
        maxWaitedRounds = Math.max(maxWaitedRounds, round - reader.servedIn)
        reader.servedIn = round
      }
      await simulation.runFor(20)
    }
    // The cache holds seven blocks, so one turn of all readers takes at least three rounds.
    expect(maxWaitedRounds).toBeLessThanOrEqual(10)
    expect(counts.fetchedBytes / servedBytes).toBeLessThan(1.2)
  })

  test('waits at most 5 s for the room of blocks that nobody reads', async () => {
    const { simulation, tiered, run, counts } = setUp({ sliceBytes: 40 * batchBytes, cacheBytes: 8 * batchBytes })
    const partition = await tiered(new FakeReplica().append(40))
    await run(readOnce(partition, {}))
    counts.fetchedBytes = 0
    for (const fetchOffset of [8, 16, 24, 32, 40])
      partition.read({ fetchOffset, endOffset: 80, maxBytes: 1, minOneBatch: true })
    await simulation.runFor(4900)
    expect(counts.fetchedBytes).toBe(6 * batchBytes)
    await simulation.runFor(200)
    expect(counts.fetchedBytes).toBe(10 * batchBytes)
  })

  test('gets a batch that is larger than the cache', async () => {
    const { tiered, run } = setUp({ cacheBytes: batchBytes / 2 })
    const replica = new FakeReplica().append(9)
    expect(await run(readsBack(await tiered(replica), replica))).toBe(true)
  })

  test('names the aborted transactions that overlap it, also from a long table or a later slice', async () => {
    const { tiered, run } = setUp()
    const replica = new FakeReplica().append(1, { producerId: 8 }).append(1, { producerId: 7 }).append(14)
    replica.abort(7, 2, 5)
    replica.abort(8, 0, 20)
    for (let producerId = 100; producerId < 700; producerId++) replica.abort(producerId, 14, producerId)
    const partition = await tiered(replica)
    const producersAt = async (fetchOffset: number) => {
      const read = await run(readOnce(partition, { fetchOffset, withAborted: true }))
      return read.abortedTransactions?.map(({ producerId }) => producerId)
    }
    expect([await producersAt(0), await producersAt(8), (await producersAt(24))?.length]).toEqual([[8, 7], [8], 600])
  })

  test.each(['fails', 'hangs'] as const)(
    'throws a retriable error if the store %s, and then recovers',
    async (fault) => {
      const { simulation, tiered, run, faults } = setUp()
      const replica = new FakeReplica().append(8)
      const partition = await tiered(replica)
      faults.set('get', fault)
      await expect(run(readOnce(partition, {}))).rejects.toMatchObject({
        code: 'REMOTE_STORAGE_FAILED',
        isDamage: false,
      })
      faults.clear()
      await simulation.runFor(1000)
      expect([await run(readsBack(partition, replica)), partition.status().error]).toEqual([true, undefined])
    },
  )

  test.each([
    ['an offset', 7, 'the checksum of its block at byte 0 is wrong', true],
    ['the table', -20, 'the checksum of its table is wrong', true],
    ['the footer', -1, 'it has no footer', true],
    ['the version', -5, 'has slice format 3, and this release reads 2. Use a newer release', false],
  ])('refuses a slice in which %s has changed', async (_, position, message, isDamage) => {
    const { tiered, run, objects } = setUp()
    const partition = await tiered(new FakeReplica().append(16))
    const content = contentOf(objects, '.slice')
    content[(content.length + position) % content.length]! ^= 1
    await expect(run(readOnce(partition, {}))).rejects.toMatchObject({
      message: expect.stringContaining(message),
      isDamage,
    })
    expect((await run(readOnce(partition, { fetchOffset: 16 }))).sizeBytes).toBe(2 * batchBytes)
  })
})

describe('a look-up by time', () => {
  const replicaOf = () =>
    new FakeReplica()
      .append(3, { timestamp: 900 })
      .append(8)
      .append(2, { timestamp: 500 })
      .append(8)
      .append(1, { timestamp: 500 })

  test('finds the first record from the log start on, and downloads one block', async () => {
    const { tiered, run, calls } = setUp()
    const replica = replicaOf()
    const partition = await tiered(replica)
    await replica.expireBefore(6)
    calls.length = 0
    expect(await run(partition.offsetForTimestamp(13, 44))).toEqual({ timestamp: 13, offset: 13, leaderEpoch: 0 })
    expect(calls).toHaveLength(3)
    expect(await run(partition.offsetForTimestamp(30, 44))).toMatchObject({ timestamp: 500, offset: 22 })
    expect(await run(partition.offsetForTimestamp(30, 22))).toBeUndefined()
    expect(await run(partition.offsetForTimestamp(502, 44))).toBeUndefined()
  })

  test('finds the first of the largest timestamps between the log start and the end', async () => {
    const { tiered, run } = setUp()
    const replica = replicaOf()
    const partition = await tiered(replica)
    expect(await run(partition.offsetOfMaxTimestamp(44))).toMatchObject({ timestamp: 901, offset: 1 })
    await replica.expireBefore(6)
    expect(await run(partition.offsetOfMaxTimestamp(44))).toMatchObject({ timestamp: 501, offset: 23 })
    expect(await run(partition.offsetOfMaxTimestamp(20))).toMatchObject({ timestamp: 19, offset: 19 })
  })

  test('checks each slice that was uploaded after the searched time once, however far before the result', async () => {
    const { storage, tiered, run, calls } = setUp({
      sliceBytes: batchBytes,
      blockBytes: batchBytes,
      listOffsetsTimeoutMs: 60_000,
    })
    const replica = new FakeReplica().append(300)
    await tiered(replica)
    const restarted = storage.open(replica)
    const readSlices = async () => {
      calls.length = 0
      expect(await run(restarted.offsetForTimestamp(598, 600))).toMatchObject({ offset: 598 })
      return new Set(calls.filter((call) => /^get .*slice$/.test(call))).size
    }
    expect(await readSlices()).toBe(300)
    expect(await readSlices()).toBeLessThan(2)
  })

  test('never skips a missing slice, and ends in time', async () => {
    const { simulation, tiered, run, objects, faults } = setUp()
    const partition = await tiered(new FakeReplica().append(24))
    objects.delete([...objects.keys()][1]!)
    await expect(run(partition.offsetForTimestamp(20, 48))).rejects.toThrow('is missing from memory')
    await simulation.runFor(1000)
    await expect(run(partition.offsetForTimestamp(20, 48))).rejects.toThrow('has offset 16')
    await expect(run(partition.offsetOfMaxTimestamp(48))).rejects.toThrow('has offset 16')
    faults.set('get', 'hangs')
    await expect(run(partition.offsetForTimestamp(3, 48))).rejects.toMatchObject({ isTimeout: true })
  })
})

describe('a replica that lacks records', () => {
  test('gets the newest states first, without a damaged one, and refuses a newer format', async () => {
    const { storage, tiered, run, objects } = setUp()
    await tiered(Object.assign(new FakeReplica().append(8).elect(3).append(16), { segmentStarts: [10, 20, 40] }))
    const partition = storage.open(new FakeReplica())
    contentOf(objects, '20-3.state')[12]! ^= 1
    expect(await run(all(partition.states()))).toMatchObject([
      {
        offset: 40,
        logStartOffset: 0,
        epochs: [
          { epoch: 0, startOffset: 0 },
          { epoch: 3, startOffset: 16 },
        ],
      },
      { offset: 10, epochs: [{ epoch: 0, startOffset: 0 }] },
    ])
    contentOf(objects, '40-3.state')[5] = 2
    await expect(run(all(partition.states()))).rejects.toThrow('has state format 2, and this release reads 1')
  })

  test.each([
    [[], 0],
    [[6], 6],
    [[6, 24], 24],
  ])('gets the history of the newest epoch, with segments at %j', async (segmentStarts, offset) => {
    const { storage, tiered, run } = setUp()
    const newest = new FakeReplica().append(10)
    const [abandoned, lagging] = [newest.follower(12).elect(1).append(20), newest.follower(4)]
    await tiered(Object.assign(newest.elect(2).append(4), { segmentStarts }))
    await tiered(Object.assign(abandoned, { segmentStarts: [18] }))
    for (const replica of [lagging.elect(3), abandoned.follower().elect(3), new FakeReplica()]) {
      const partition = storage.open(Object.assign(replica, { leaderEpoch: 9, isLeader: false }))
      const history = (await run(partition.recordsBeyondLog()))!
      expect(history.state).toMatchObject({ offset, logStartOffset: 0 })
      const batches = Buffer.concat(await run(all(history.batches())))
      expect(batches.equals(Buffer.concat(newest.between(offset, 28)))).toBe(true)
    }
    for (const replica of [newest.follower(), newest.follower(22).elect(3).append(1)]) {
      expect(await run(storage.open(Object.assign(replica, { isLeader: false })).recordsBeyondLog())).toBeUndefined()
    }
  })
})

test('the objects of slice format 2 and state format 1 are read', async () => {
  const cwd = join(import.meta.dirname, '../../../fixtures/tiered-1')
  const objects: Objects = new Map()
  for (const path of globSync('**/*.{slice,state,start}', { cwd })) {
    objects.set(path.replaceAll(sep, '/'), { content: readFileSync(join(cwd, path)), modifiedMs: 0 })
  }
  const { simulation, storage, run } = setUp({}, objects)
  const replica = new FakeReplica().append(1).elect(1).append(1, { producerId: 7 }).elect(2).append(1)
  const partition = storage.open(Object.assign(replica, { localStartOffset: 6 }))
  await simulation.runFor(1000)
  expect([replica.logStartOffset, await run(readsBack(partition, replica))]).toEqual([2, true])
  const { abortedTransactions } = await run(readOnce(partition, { fetchOffset: 2, withAborted: true }))
  expect(abortedTransactions).toMatchObject([{ producerId: 7, firstOffset: 2, lastOffset: 5 }])
  const [state] = await run(all(partition.states()))
  expect(state).toMatchObject({
    offset: 4,
    logStartOffset: 0,
    epochs: [
      { epoch: 0, startOffset: 0 },
      { epoch: 1, startOffset: 2 },
    ],
  })
})

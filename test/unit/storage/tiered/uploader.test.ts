import { describe, expect, test } from 'vitest'
import { batchBytes, FakeReplica, readOnce, readsBack, setUp, topicId } from './support.ts'

const hourMs = 3_600_000

describe('a leader uploads', () => {
  test('full slices at once, the rest after the interval, and then makes no call', async () => {
    const { simulation, storage, names, calls } = setUp()
    const partition = storage.open(new FakeReplica().append(19))
    await simulation.runFor(hourMs - 60_000)
    expect([names(), partition.uploadedEndOffset]).toEqual([['0-16-0', '16-32-0'], 32])
    expect(partition.status()).toMatchObject({ copyLagBytes: 3 * batchBytes, overdueSinceMs: undefined })
    await simulation.runFor(120_000)
    expect([names().at(-1), partition.status().copyLagBytes]).toEqual(['32-38-0', 0])
    await simulation.runFor(3 * hourMs)
    expect(calls.map((call) => call.split(' ')[0])).toEqual(['list', 'put', 'put', 'put'])
  })

  test('one epoch in a slice, across a gap, and nothing of an open transaction', async () => {
    const { tiered, names, run } = setUp()
    const replica = new FakeReplica().append(3).elect(2)
    replica.logEndOffset = 100
    replica.append(3).openTransactionOffset = 104
    const partition = await tiered(replica)
    expect(names()).toEqual(['0-6-0', '6-104-2'])
    expect(await run(readsBack(partition, replica))).toBe(true)
  })

  test('for local retention, with the state at the segment start', async () => {
    const { simulation, storage, names } = setUp()
    const replica = Object.assign(new FakeReplica().append(3), { segmentStarts: [2, 4], awaitedUploadOffset: 4 })
    storage.open(replica)
    await simulation.runFor(1000)
    expect(names()).toEqual(['0-6-0', '4-0.state'])
  })

  test('no records with copying disabled, but the state that a new follower needs', async () => {
    const { simulation, storage, tiered, names } = setUp()
    const first = new FakeReplica().append(4)
    ;(await tiered(first)).close()
    const next = Object.assign(first.follower().elect(1).append(20), { segmentStarts: [6], localStartOffset: 6 })
    next.settings.isCopyDisabled = true
    storage.open(next)
    await simulation.runFor(2 * hourMs)
    expect(names()).toEqual(['0-8-0', '6-0.state'])
  })

  test('within the throttle, and a higher rate applies at once', async () => {
    const { simulation, storage, settings, names } = setUp({ copyMaxBytesPerSecond: batchBytes })
    storage.open(new FakeReplica().append(80))
    await simulation.runFor(20_000)
    expect(names()).toHaveLength(3)
    settings.copyMaxBytesPerSecond = Number.POSITIVE_INFINITY
    await simulation.runFor(1500)
    expect(names()).toHaveLength(10)
  })

  test.each([
    ['put', 'fails', 'Cannot put'],
    ['put', 'hangs', 'Cannot write to memory: There was no response within 21 s'],
    ['list', 'hangs', 'Cannot list memory: There was no response within 20 s'],
  ] as const)('again after a %s that %s, and reports it meanwhile', async (name, fault, error) => {
    const { simulation, platform, storage, faults, calls } = setUp()
    faults.set(name, fault)
    const startMs = platform.clock.now()
    const partition = storage.open(new FakeReplica().append(8))
    await simulation.runFor(600_000)
    expect(partition.status()).toMatchObject({ error, overdueSinceMs: startMs, copyLagBytes: 8 * batchBytes })
    expect([partition.uploadedEndOffset <= 0, calls.length < 60]).toEqual([true, true])
    faults.clear()
    await simulation.runFor(60_000)
    expect(partition.uploadedEndOffset).toBe(16)
    expect(partition.status()).toMatchObject({ error: undefined, overdueSinceMs: undefined, copyLagBytes: 0 })
  })

  test('a slice once whose response was lost', async () => {
    const { simulation, storage, faults, calls } = setUp()
    faults.set('put', 'loses the response')
    const partition = storage.open(new FakeReplica().append(8))
    await simulation.runFor(10_000)
    expect([partition.uploadedEndOffset, calls.filter((call) => call.startsWith('put')).length]).toEqual([16, 1])
  })
})

describe('a slice counts', () => {
  test('up to the end of its epoch in the history of the replica, and not without that epoch', async () => {
    const { tiered, run, names } = setUp()
    const old = new FakeReplica().append(6).elect(1).append(4)
    await tiered(old)
    const next = old.follower(8).elect(2).append(8)
    const partition = await tiered(next)
    expect(names()).toEqual(['0-12-0', '8-24-2', '12-20-1'])
    expect(await run(readsBack(partition, next, 100 * batchBytes))).toBe(true)
  })

  test('no longer after a truncation, even before the next listing', async () => {
    const { storage, tiered, run } = setUp()
    const leader = new FakeReplica().append(8)
    await tiered(leader)
    const follower = leader.follower()
    const partition = storage.open(follower)
    await run(partition.catchUp())
    expect(partition.uploadedEndOffset).toBe(16)
    follower.truncate(6).elect(1).append(10)
    expect(partition.uploadedEndOffset).toBe(6)
  })

  test('for a follower once it has listed it, which it does only while local retention waits', async () => {
    const { simulation, storage, tiered, calls, run } = setUp({ sliceBytes: batchBytes })
    const leader = new FakeReplica().append(10)
    leader.openTransactionOffset = 16
    const uploader = await tiered(leader)
    const follower = leader.follower()
    const partition = storage.open(follower)
    await simulation.runFor(1000)
    leader.openTransactionOffset = 20
    await run(uploader.catchUp())
    calls.length = 0
    await simulation.runFor(600_000)
    expect([partition.uploadedEndOffset, calls]).toEqual([16, []])
    Object.assign(follower, { localStartOffset: 16, awaitedUploadOffset: 20 })
    await simulation.runFor(600_000)
    expect([partition.uploadedEndOffset, calls]).toEqual([
      20,
      [`list tiered/shop/${topicId}/0/1/${'8'.padStart(20, '0')}`],
    ])
  })

  test('on any page of a long listing', async () => {
    const { simulation, storage, objects, calls } = setUp()
    const padded = (offset: number) => String(offset).padStart(20, '0')
    for (let offset = 0; offset < 2500; offset++) {
      objects.set(`tiered/shop/${topicId}/0/1/${padded(offset)}-${padded(offset + 1)}-0-7.slice`, {
        content: Buffer.alloc(3),
        modifiedMs: 0,
      })
    }
    const partition = storage.open(Object.assign(new FakeReplica().append(1), { logEndOffset: 2500, isLeader: false }))
    await simulation.runFor(1000)
    expect([partition.uploadedEndOffset, partition.status().remoteSizeBytes, calls.length]).toEqual([2500, 7500, 3])
  })
})

describe('retention', () => {
  test('moves no log start while a rescue pauses it', async () => {
    const { simulation, tiered } = setUp()
    const replica = Object.assign(new FakeReplica().append(32), { isRetentionPaused: true })
    await tiered(replica)
    Object.assign(replica.settings, { retentionBytes: batchBytes, retentionMs: 1 })
    await simulation.runFor(90_000)
    expect(replica.logStartOffset).toBe(0)
    replica.isRetentionPaused = false
    await simulation.runFor(90_000)
    expect(replica.logStartOffset).toBe(64)
  })

  test('by size counts both parts, and slices stay until every replica has the log start', async () => {
    const { simulation, tiered, names, counts } = setUp()
    const replica = Object.assign(new FakeReplica().append(32), { segmentStarts: [20] })
    await tiered(replica)
    replica.append(4).settings.retentionBytes = 19 * batchBytes
    await simulation.runFor(90_000)
    expect([replica.logStartOffset, names().length]).toEqual([32, 5])
    replica.lowWatermark = 31
    await simulation.runFor(90_000)
    expect(names()).toEqual(['16-32-0', '16.start', '32-48-0', '48-64-0'])
    replica.lowWatermark = 32
    await simulation.runFor(90_000)
    expect([names(), counts.errors]).toEqual([['32-48-0', '32.start', '48-64-0'], 0])
  })

  test('by time counts from the upload if that was a late write', async () => {
    const { simulation, tiered } = setUp()
    const replica = new FakeReplica().append(8)
    replica.ageStartOf = Math.max
    const partition = await tiered(replica)
    replica.settings = { isCopyDisabled: true, retentionMs: hourMs, retentionBytes: -1 }
    await simulation.runFor(hourMs - 60_000)
    expect([replica.logStartOffset, partition.maxTimestampBelow(16) > hourMs]).toEqual([0, true])
    await simulation.runFor(120_000)
    expect(replica.logStartOffset).toBe(16)
  })

  test('by time stops at the first young slice, and reaches the disk only after the last slice', async () => {
    const { simulation, platform, tiered } = setUp()
    const replica = new FakeReplica().append(8).append(8, { timestamp: platform.clock.now() }).append(8)
    await tiered(replica)
    replica.append(2).locallyExpiredOffset = 52
    replica.settings = { isCopyDisabled: true, retentionMs: hourMs, retentionBytes: -1 }
    await simulation.runFor(hourMs - 60_000)
    expect(replica.logStartOffset).toBe(16)
    await simulation.runFor(120_000)
    expect(replica.logStartOffset).toBe(52)
  })

  test('does not take segments that leave the disk during its check for expired', async () => {
    const { simulation, storage } = setUp()
    const replica = new FakeReplica().append(8)
    replica.expiredOffset = async () => {
      replica.localStartOffset = 16
      return 16
    }
    storage.open(replica)
    await simulation.runFor(60_000)
    expect([replica.logStartOffset, replica.localStartOffset]).toEqual([0, 16])
  })

  test('goes on behind objects that cannot be deleted, and reports how long those have waited', async () => {
    const { simulation, platform, tiered, names, locked } = setUp({ sliceBytes: batchBytes })
    const replica = new FakeReplica().append(20)
    const partition = await tiered(replica)
    locked.pattern = /\/0{18}[01]\d-/
    await replica.expireBefore(40)
    replica.lowWatermark = 40
    await simulation.runFor(hourMs)
    expect(names().filter((name) => !name.endsWith('.start'))).toHaveLength(10)
    expect(platform.clock.now() - partition.status().deleteOverdueSinceMs!).toBeGreaterThan(hourMs - 60_000)
    locked.pattern = undefined
    await simulation.runFor(60_000)
    expect([names(), partition.status().deleteOverdueSinceMs]).toEqual([['40.start'], undefined])
  })

  test('of a replaced leader leaves the slices of a later epoch', async () => {
    const { simulation, storage, tiered, names } = setUp()
    const old = new FakeReplica().append(8)
    await tiered(old.follower(4).elect(1).append(2))
    storage.open(Object.assign(old, { logStartOffset: 16, localStartOffset: 16, lowWatermark: 16 }))
    await simulation.runFor(1000)
    expect(names()).toEqual(['4.start', '4-8-1'].sort())
  })

  test('of an earlier leader raises an outdated log start, but a lost slice does not', async () => {
    const { simulation, storage, tiered, objects, run } = setUp()
    const first = new FakeReplica().append(32)
    const partition = await tiered(first)
    const next = Object.assign(first.follower().elect(1), { localStartOffset: 64 })
    await first.expireBefore(16)
    first.lowWatermark = 16
    await simulation.runFor(60_000)
    partition.close()
    objects.delete([...objects.keys()].find((key) => key.includes('32-00'))!)
    const reopened = storage.open(next.append(8))
    await simulation.runFor(60_000)
    expect([next.logStartOffset, reopened.uploadedEndOffset]).toEqual([16, 80])
    expect(reopened.status().error).toMatch(/^No slice under .* in memory has offset 32$/)
    await expect(run(readOnce(reopened, { fetchOffset: 40 }))).rejects.toMatchObject({ isDamage: false })
  })
})

describe('the store', () => {
  test('loses only marked generations, and only objects with our names', async () => {
    const { simulation, storage, tiered, objects, faults, run, names } = setUp()
    for (const generation of [1, 2, 3])
      (await tiered(Object.assign(new FakeReplica().append(generation), { generation }))).close()
    for (const key of [`${topicId}/0/1/notes.txt`, `${'B'.repeat(21)}Q/0/1/${'0'.repeat(20)}.start`, 'deleted/all']) {
      objects.set(`tiered/shop/${key}`, { content: Buffer.alloc(0), modifiedMs: 0 })
    }
    const pending = [{ topicId, generation: 2 }]
    faults.set('put', 'fails')
    await expect(run(storage.emptyDeleted({ pending, isLive: () => false }))).rejects.toThrow()
    faults.clear()
    await run(storage.emptyDeleted({ pending, isLive: () => false }))
    expect(names()).toEqual(['notes.txt', '0-6-0', '0.start', `${topicId}-2`, 'all'])
    await simulation.runFor(600_000)
    await run(storage.emptyDeleted({ pending: [], isLive: () => false }))
    expect(names()).toEqual(['notes.txt', '0-6-0', '0.start', 'all'])
    expect(await run(storage.storedTopicIds())).toEqual([topicId, `${'B'.repeat(21)}Q`])
  })

  test.each(['put', 'get', 'list', 'delete'])('fails the access check if it refuses a %s', async (name) => {
    const { storage, faults, run, objects } = setUp()
    await run(storage.checkAccess())
    faults.set(name, 'fails')
    await expect(run(storage.checkAccess())).rejects.toThrow(`Cannot ${name}`)
    expect(objects.size).toBe(name === 'delete' ? 1 : 0)
  })

  test('gets no call after close, which ends the calls that hang', async () => {
    const { simulation, storage, faults, calls } = setUp()
    faults.set('put', 'hangs')
    const caughtUp = storage.open(new FakeReplica().append(40)).catchUp()
    await simulation.runFor(1000)
    await storage.close()
    await expect(caughtUp).rejects.toThrow('The broker is stopping')
    await simulation.runFor(hourMs)
    expect(calls).toHaveLength(2)
  })
})

import { expect, test } from 'vitest'
import { owedCountOf, roleOfStateRecord, stateRoomOf } from '../../../../src/broker/schedule/job-room.ts'
import { PendingRecords, pendingRecordBytes } from '../../../../src/broker/schedule/pending-records.ts'
import { refusalOfRecords } from '../../../../src/broker/schedule/record-check.ts'
import { Repeats } from '../../../../src/foundation/cron/index.ts'
import { scheduleHeaders, stateHeaders, stateKey } from '../../../../src/foundation/jobs/index.ts'
import { HeapBudget, Pacer } from '../../../../src/foundation/platform/index.ts'
import type { KafkaRecord } from '../../../../src/foundation/protocol/index.ts'
import { ManualTime } from '../coordinators/runtime/support.ts'

const noneKept = { maxStateRecords: 100, stateRecordCount: 0, keeps: () => false, stateRoom: 0 }

test('full memory, unlike a full heap, refuses new ids, but no replacement or cancellation', async () => {
  const time = new ManualTime()
  const heap = new HeapBudget({ memory: { threadBytes: 1e6, processBytes: 1e6, totalBytes: 4e6 }, clock: time })
  const options = {
    repeats: new Repeats(),
    pace: new Pacer({ clock: time, timers: time }),
    capacity: { ...noneKept, maxPending: 100, room: 99, has: (key: Buffer) => key.toString() === 'pending' },
    stateRecordProblem: () => undefined,
    target: () => expect.unreachable('only a unique or tracked job is checked against its target'),
    heap,
    owedCount: 0,
    client: { principal: 'User:a', address: '10.0.0.1', clientId: null },
  }
  const check = (key: string, value: Buffer | null = Buffer.from('v')) => {
    const headers = [{ key: scheduleHeaders.after, value: Buffer.from('1h') }]
    return refusalOfRecords(
      [{ offset: 0, timestamp: 1, key: Buffer.from(key), value, headers } as KafkaRecord],
      options,
    )
  }
  expect(await check('new')).toBeUndefined()
  heap.open('groups').set(1e6)
  expect(await check('new')).toBeUndefined()
  heap.openOutside('schedules').set(3e6)
  expect(await check('new')).toMatchObject({
    reason: 'policy-violation',
    message: expect.stringContaining('no memory'),
  })
  expect([await check('pending'), await check('new', null)]).toEqual([undefined, undefined])
})

test('new jobs leave memory for the states of accepted ones, and those states are not refused', async () => {
  const time = new ManualTime()
  const heap = new HeapBudget({ memory: { threadBytes: 1e6, processBytes: 1e6, totalBytes: 4e6 }, clock: time })
  const [pending, kept] = [new PendingRecords(), new PendingRecords()]
  const account = heap.openOutside('schedules')
  const add = async (key: Buffer, header: string) => {
    const record = { offset: 0, timestamp: 1, key, value: key, headers: [{ key: header, value: Buffer.from('1h') }] }
    const capacity = {
      ...noneKept,
      maxStateRecords: 1e6,
      maxPending: 1e6,
      room: 1e6,
      has: () => false,
      stateRoom: stateRoomOf(kept),
    }
    const refusal = await refusalOfRecords([record], {
      repeats,
      pace,
      capacity,
      stateRecordProblem: () => undefined,
      target: () => expect.unreachable('no record has terms'),
      heap,
      owedCount: owedCountOf(pending, kept),
      client: { principal: 'User:a', address: '10.0.0.1', clientId: null },
    })
    return refusal === undefined
  }
  const [repeats, pace] = [new Repeats(), new Pacer({ clock: time, timers: time })]
  const keep = (name: string) => {
    kept.set(stateKey(name), 0, 1, 1, roleOfStateRecord(stateKey(name)))
    account.set(kept.size * pendingRecordBytes)
  }
  let count = 0
  while (await add(Buffer.from(`${count}`), scheduleHeaders.after)) keep(`job:${count++}`)
  for (let token = 0; token < count; token++) keep(`run:${token}`)
  expect(count).toBeGreaterThan(10_000)
  expect(heap.usedRatio).toBeLessThan(1.01)
  account.set(4e6)
  expect(await add(stateKey('done:0'), stateHeaders.duration)).toBe(true)
  expect(await add(stateKey('job:forged'), stateHeaders.duration)).toBe(false)
})

import { expect, test, vi } from 'vitest'
import { PendingRecords } from '../../../../src/broker/schedule/pending-records.ts'
import { connectOn } from '../../../../src/client/api/client.ts'
import { openQueueOn } from '../../../../src/client/queue/queue.ts'
import type { LocalLog } from '../../../../src/storage/log/local-log.ts'
import { onStage } from '../../cluster/stale/stage.ts'

test('compaction soon removes delivered jobs, and a restart keeps the pending job and not the cancelled one', () =>
  onStage({ brokerIds: [1] }, async (s) => {
    await s.create('jobs', [1])
    const queue = await openQueueOn(s.platform, { bootstrapServers: 'n1', topic: 'jobs' })
    await queue.add(1, { delay: '2m' })
    const cancelled = await queue.add(2, { delay: '2m' })
    for (let count = 0; count < 60; count++) await queue.add('x'.repeat(100_000), { delay: 1 }).then(() => s.wait(100))
    await queue.cancel(cancelled.id)
    await queue.close()
    await s.until(() => s.log(1, 'jobs.scheduled').sizeBytes < 1_500_000)
    s.cluster.kill([1])
    await s.start([1])
    await s.wait(120_000)
    expect((await s.stored(1, 'jobs')).split(' ').slice(60)).toEqual(['1'])
  }))

test('a load skips the records that a committed tombstone deletes, and no others', () =>
  onStage({ brokerIds: [1], settings: ['log.cleaner.enable=false'] }, async (s) => {
    await s.create('jobs', [1])
    await using queue = await openQueueOn(s.platform, { bootstrapServers: 'n1', topic: 'jobs' })
    await using kafka = await connectOn(s.platform, { bootstrapServers: 'n1' })
    await queue.add(1, { id: 'delivered', delay: 1 })
    await queue.add(2, { id: 'again', delay: 1 })
    await s.until(async () => (await s.stored(1, 'jobs')) === '1 2')
    await queue.add(3, { id: 'again', delay: '2m' })
    await queue.add(4, { id: 'kept', delay: '2m' })
    const aborted = kafka.transaction(async ({ send }) => {
      await send('jobs.scheduled', { key: 'kept', value: null })
      throw new Error('abort')
    })
    await expect(aborted).rejects.toThrow('abort')
    await kafka.transaction(async ({ send }) => {
      void send('jobs.scheduled', { key: 'replaced', value: null })
      await send('jobs.scheduled', { key: 'replaced', value: 5, headers: { 'deliver-after': '2m' } })
    })
    s.cluster.kill([1])
    using set = vi.spyOn(PendingRecords.prototype, 'set')
    await s.start([1])
    await s.wait(121_000)
    expect(await s.stored(1, 'jobs')).toBe('1 2 3 4 5')
    expect(set).toHaveBeenCalledTimes(3)
  }))

test('a schedule topic with its own segment.bytes rolls at that size', () =>
  onStage({ brokerIds: [1], settings: ['log.cleaner.enable=false'] }, async (s) => {
    await s.create('jobs', [1])
    await using queue = await openQueueOn(s.platform, { bootstrapServers: 'n1', topic: 'jobs' })
    await queue.add(1, { delay: '1h' })
    await s.configure('jobs.scheduled', 'segment.bytes', '3000000')
    for (let count = 0; count < 40; count++) await queue.add('x'.repeat(100_000), { delay: '1h' })
    expect((s.log(1, 'jobs.scheduled') as LocalLog).segments.length).toBe(2)
  }))

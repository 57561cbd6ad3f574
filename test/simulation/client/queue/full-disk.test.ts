/** A full disk refuses writes. It deletes no job that has not run. */
import { expect, test } from 'vitest'
import { openQueueOn } from '../../../../src/client/queue/queue.ts'
import { workOn } from '../../../../src/client/queue/worker.ts'
import { FileError } from '../../../../src/foundation/platform/index.ts'
import { StorageError } from '../../../../src/storage/log/index.ts'
import { onStage, type Stage } from '../../cluster/stale/stage.ts'

const settings = ['log.retention.check.interval.ms=1000', 'log.initial.task.delay.ms=0']
const layout = { brokerIds: [1], voterIds: [4], settings }
const startsOf = (s: Stage) => ['jobs', 'events'].map((topic) => s.log(1, topic).logStartOffset)

/** A paused queue with one job, and a topic that no queue uses. Both records expire after 40 s. */
async function pauseQueue(s: Stage): Promise<void> {
  for (const topic of ['jobs', 'events']) await s.create(topic, [1], { 'retention.ms': '40000' })
  const target = { bootstrapServers: 'n1', topic: 'jobs' }
  await (await workOn(s.platform, { ...target, group: 'workers' }, () => undefined)).stop()
  const queue = await openQueueOn(s.platform, target)
  await queue.pause('workers')
  await queue.add('mail')
  await s.write('events', 'x')
  await s.wait(3000)
}

async function fillDisk(s: Stage): Promise<void> {
  const { disk, platform } = s.cluster.host(1)
  const { totalBytes, freeBytes } = await platform.files.space('/data')
  disk.capacityBytes = totalBytes - freeBytes + 1000
  const cause = new FileError('write', '/data', 'ENOSPC')
  s.parts(1).logs.failDirectory('/data', new StorageError('Disk full', '/data', { cause }))
}

test('a full disk keeps the jobs of a paused queue, and still applies retention.ms to other topics', () =>
  onStage(layout, async (s) => {
    await pauseQueue(s)
    await fillDisk(s)
    await s.wait(90_000)
    expect(startsOf(s)).toEqual([0, 1])
  }))

test("retention.bytes frees a full disk of a queue's jobs", () =>
  onStage(layout, async (s) => {
    await pauseQueue(s)
    await fillDisk(s)
    await s.wait(5000)
    await s.configure('jobs', 'retention.bytes', '0')
    await s.until(() => startsOf(s)[0] === 1)
  }))

/** A restore brings back every job that was pending, wherever the ends of a schedule topic and of its queue fall. */
import { expect, test } from 'vitest'
import { ReplicaManager } from '../../../../src/broker/replication/replica-manager.ts'
import { connectOn } from '../../../../src/client/api/client.ts'
import { openQueueOn } from '../../../../src/client/queue/queue.ts'
import { apis, BatchView, buildMarkerBatch, ErrorCode, readMarker } from '../../../../src/foundation/protocol/index.ts'
import { decodeSnapshot, encodeSnapshot } from '../../../../src/operations/backup/format/index.ts'
import { Backup } from '../../../../src/operations/backup/index.ts'
import { LocalLog } from '../../../../src/storage/log/local-log.ts'
import { intercept } from '../../client/api/producer-scene.ts'
import { replacing } from '../../simulator/cluster/replacing.ts'
import { logDirectory } from '../../simulator/node/directory-watch.ts'
import { onStage, type Stage } from './stage.ts'
import { Writer } from './writer.ts'

const uncompacted = { 'min.compaction.lag.ms': '600000' }

/** Restores into a new cluster. Returns the values of the scheduled jobs, and of those in the queue. */
async function restoredJobs(stage: Stage, schedule: string, untilMs?: number) {
  const target = await stage.startTarget()
  const { exitCode, lines } = await stage.restore(target, {}, { untilMs })
  expect(exitCode, lines.join()).toBe(0)
  const byKey = new Map((await stage.read(target, [schedule])).map(({ key, value }) => [key, value]))
  const queued = (await stage.read(target, ['emails'])).map(({ value }) => value)
  return { scheduled: [...byKey.values()].filter((value) => value !== null), queued, lines }
}

/** Takes a snapshot, and returns a time before it and after all earlier writes. */
async function timeBeforeSnapshot(stage: Stage): Promise<number> {
  await stage.pass(500)
  const untilMs = stage.nowMs
  await stage.pass(500)
  await stage.backUp()
  return untilMs
}

test('--until has the delayed jobs that were added after the delivery of a tracked job', () =>
  onStage(async (stage) => {
    await Writer.open(stage, ['reminders'])
    const options = { bootstrapServers: stage.source.address, topic: 'emails', track: { group: 'mailers', for: '1d' } }
    await using queue = await openQueueOn(stage.observer, options)
    await queue.add('old', { delay: '30d' })
    await stage.backUp()
    await queue.add('welcome')
    await stage.pass(1000)
    await queue.addMany(Array.from({ length: 50 }, () => ({ value: 'reminder', delay: '7d' })))
    const { scheduled, queued, lines } = await restoredJobs(stage, 'emails.scheduled', await timeBeforeSnapshot(stage))
    expect([scheduled.filter((value) => value === '"reminder"').length, queued, lines]).toEqual([50, ['"welcome"'], []])
  }))

test('--until has the jobs that follow a record from a clock that is ahead', () =>
  onStage(async (stage) => {
    await (await Writer.open(stage, ['reminders'], uncompacted)).fill('reminders', { delayMs: 3000 }, 20)
    await stage.backUp()
    await using client = await connectOn(stage.observer, { bootstrapServers: stage.source.address })
    for (const partition of [0, 1])
      await client.send('emails', { value: 'ahead', partition, timestamp: stage.nowMs + 600_000 })
    await stage.pass(4000)
    await client.send('emails', { value: 'ready' })
    await stage.pass(100)
    const untilMs = stage.nowMs
    await stage.pass(100)
    await client.send('emails', { value: 'mistake' })
    await stage.backUp()
    const { scheduled, queued, lines } = await restoredJobs(stage, 'reminders', untilMs)
    expect([scheduled.length, queued.length, queued.includes('"mistake"')]).toEqual([0, 21, false])
    expect(lines.join()).toContain("If a producer's clock was ahead")
  }))

test('--until leaves out the later jobs and deliveries that come before a record with an older timestamp', () =>
  onStage(async (stage) => {
    await (await Writer.open(stage, ['reminders'], uncompacted)).fill('reminders', { delayMs: 5000 }, 4)
    await stage.backUp()
    await using client = await connectOn(stage.observer, { bootstrapServers: stage.source.address })
    await client.send('emails', { value: 'good', partition: 0 })
    await stage.pass(100)
    const untilMs = stage.nowMs
    await stage.pass(6000)
    for (const partition of [0, 1]) {
      for (let i = 0; i < 5; i++) await client.send('emails', { value: 'mistake', partition })
      await client.send('emails', { value: 'late', partition, timestamp: untilMs - 50 })
    }
    await stage.backUp()
    const { scheduled, queued } = await restoredJobs(stage, 'reminders', untilMs)
    expect([scheduled.length, queued.sort()]).toEqual([4, ['"good"', '"late"', '"late"']])
  }))

test('--until has a job whose commit marker had reached only its schedule topic by that time', () =>
  onStage(async (stage) => {
    await (await Writer.open(stage, ['reminders'], uncompacted)).fill('reminders', { delayMs: 3000 }, 1)
    await stage.backUp()
    // The queue's leader dates its markers a minute later, as if they had been delayed.
    using _ = replacing(LocalLog, 'appendAsLeader', (append, [records, options], log) => {
      const marker = log.topic === 'emails' ? readMarker(new BatchView(records)) : undefined
      return append(marker === undefined ? records : buildMarkerBatch(marker, stage.nowMs + 60_000), options)
    })
    await stage.pass(4000)
    const { scheduled, queued } = await restoredJobs(stage, 'reminders', await timeBeforeSnapshot(stage))
    expect([scheduled.length, queued.length]).toEqual([0, 1])
  }))

test('after a run that has stored only the slices of a schedule topic, its delivered jobs are pending again', () =>
  onStage(async (stage) => {
    const writer = await Writer.open(stage, ['reminders'], uncompacted)
    await writer.fill('reminders', { delayMs: 3000 }, 20)
    await stage.backUp()
    const before = new Set(stage.objects.keys())
    await writer.write('reminders', { key: 20, delayMs: 3_600_000 })
    await stage.pass(5000)
    await stage.backUp()
    const { topicId } = stage.source.servers[0]!.image!.topics.byName('reminders')!
    for (const key of stage.objects.keys()) if (!before.has(key) && !key.includes(topicId)) stage.objects.delete(key)
    const { scheduled, queued, lines } = await restoredJobs(stage, 'reminders')
    expect([scheduled.length, queued.length]).toEqual([21, 0])
    expect(lines).toEqual([0, 1].map((index) => expect.stringMatching(`^reminders-${index} lacks its records from`)))
  }))

test('a snapshot has a job whose commit marker reaches the queue later than the schedule topic', () =>
  onStage(async (stage) => {
    await (await Writer.open(stage, ['reminders'], uncompacted)).fill('reminders', { delayMs: 3000 }, 1)
    await stage.backUp()
    using _ = replacing(ReplicaManager, 'appendMarker', async (append, [request]) => {
      if (request.topic === 'emails') await stage.pass(4000)
      return await append(request)
    })
    await stage.pass(3500)
    await stage.backUp()
    const { scheduled, queued } = await restoredJobs(stage, 'reminders')
    expect([...scheduled, ...queued]).toHaveLength(1)
  }))

test('a schedule topic keeps its earlier snapshot while its queue cannot be saved', () =>
  onStage(async (stage) => {
    await (await Writer.open(stage, ['reminders'], uncompacted)).fill('reminders', { delayMs: 5000 }, 20)
    await stage.backUp()
    await stage.pass(8000)
    await stage.restartSource((disk) => {
      for (const partition of [0, 1]) disk.loseFile(`${logDirectory}/emails-${partition}/partition.metadata`)
    })
    expect((await stage.backUp()).lines.join()).toContain('KAFKA_STORAGE_ERROR')
    expect((await restoredJobs(stage, 'reminders')).scheduled).toHaveLength(20)
  }))

test('a restore says so if a schedule topic was saved later than its queue', () =>
  onStage(async (stage) => {
    await (await Writer.open(stage, ['reminders'], uncompacted)).fill('reminders', { delayMs: 5000 }, 20)
    await stage.backUp()
    await stage.pass(8000)
    await stage.backUp()
    // Release 0.13 wrote such a snapshot for a backup that named only the schedule topic.
    const keys = [...stage.objects.keys()].filter((key) => key.endsWith('.json'))
    const [first, last] = keys.map((key) => decodeSnapshot(key, stage.objects.get(key)!.content))
    const topics = last!.topics.map((topic, index) => (topic.name === 'emails' ? first!.topics[index]! : topic))
    stage.objects.set(keys[1]!, { content: encodeSnapshot({ ...last!, topics }), modifiedMs: stage.nowMs })
    expect((await restoredJobs(stage, 'reminders')).lines.join()).toContain('may be in neither')
  }))

test.for(['reminders', 'emails'])('a backup that names only %s has the delivered and the pending jobs', (name) =>
  onStage(async (stage) => {
    const writer = await Writer.open(stage, ['reminders', 'plain'], uncompacted)
    await writer.fill('reminders', { delayMs: 2000 }, 4)
    await stage.backUp()
    await writer.write('reminders', { key: 4, delayMs: 3_600_000 })
    await stage.pass(4000)
    const { result, lines } = await stage.backUp({}, { topics: [name] })
    const { scheduled, queued } = await restoredJobs(stage, 'reminders')
    expect([scheduled.length, queued.length, result!.topics, lines]).toEqual([1, 4, ['emails', 'reminders'], []])
  }),
)

test.for(['settings', 'topic'])(
  "a schedule topic keeps its earlier snapshot while its queue's %s may not be described",
  (part) =>
    onStage(async (stage) => {
      await (await Writer.open(stage, ['reminders', 'plain'], uncompacted)).fill('reminders', { delayMs: 2000 }, 4)
      await stage.backUp()
      await stage.pass(4000)
      const errorCode = ErrorCode.TOPIC_AUTHORIZATION_FAILED
      let isDenied = false
      intercept(apis.DescribeConfigs, async (_, pass) => {
        const response = await pass()
        const deny = (each: (typeof response.results)[number]) =>
          isDenied && each.resourceName === 'emails' ? { ...each, errorCode, configs: [] } : each
        return { ...response, results: response.results.map(deny) }
      })
      intercept(apis.Metadata, async (request, pass) => {
        const response = await pass()
        if (!isDenied || part === 'settings') return response
        const topics = response.topics.flatMap((each) => {
          if (each.name !== 'emails') return each
          return request.topics === null ? [] : { ...each, errorCode, partitions: [] }
        })
        return { ...response, topics }
      })
      const { result } = await stage.command('backup', {}, async ({ platform, store, say }) => {
        const backup = await Backup.open({ source: await stage.connect(platform), store, topics: [], onNotice: say })
        isDenied = true
        return await backup.once()
      })
      isDenied = false
      const { scheduled, queued } = await restoredJobs(stage, 'reminders')
      expect([...scheduled, ...queued]).toHaveLength(4)
      expect(result!.failedTopics.map(({ name }) => name)).toEqual(['emails', 'reminders'])
    }),
)

test('a backup names a transaction of a queue that does not end', () =>
  onStage(async (stage) => {
    const writer = await Writer.open(stage, ['payments'])
    await Writer.open(stage, ['reminders'], { 'schedule.target': 'payments' })
    await writer.begin('payments', 'stuck', [0])
    expect((await stage.backUp()).lines.join()).toContain('payments-0 has a transaction that does not end')
  }))

/**
 * `fixtures/wrong-headers-0.7.0` is the data and the store of that release. Its three topics have the same records. Offset 0
 * has a segment of its own. Offsets 2 to 9 are four batches, one for each codec, whose headers have -1. The header of the
 * last batch has the time of its last record. `pending` is tiered, but nothing of it is uploaded yet.
 */
import { cp, glob, utimes } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { apis } from '../../../../src/foundation/protocol/index.ts'
import { type Broker, startBroker } from '../../../../src/index.ts'
import { connect } from '../../../support/clients/kafka-connection.ts'
import { rookeryInProcess } from '../../../support/in-process/rookery-in-process.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'

const [oldMs, newMs] = [Date.UTC(2025, 0, 1), Date.UTC(2025, 0, 5)]
const writtenAt = new Date(newMs + 9)
const betweenMs = (oldMs + newMs) / 2
const times = [
  Date.UTC(2024, 11, 22),
  oldMs,
  ...[0, 1, 2, 3, 4, 5, 6, 7].map((ms) => newMs + ms),
  oldMs,
  newMs + 8,
  oldMs,
]
const [latest, earliest, maxTimestamp] = [-1, -2, -3]

async function openFixture(): Promise<Broker> {
  const folder = await temporaryFolder()
  onTestFinished(async () => await folder[Symbol.asyncDispose]())
  await cp(join(import.meta.dirname, '../../../fixtures/wrong-headers-0.7.0'), folder.path, { recursive: true })
  // With the time of the copy, the records would count as imported today.
  for await (const path of glob(join(folder.path, '**/*.{log,slice}'))) await utimes(path, writtenAt, writtenAt)
  const config = {
    'log.retention.ms': -1,
    'log.initial.task.delay.ms': 0,
    'log.retention.check.interval.ms': 20,
    'remote.log.manager.task.interval.ms': 20,
  }
  return await startBroker({ storage: join(folder.path, 'data'), tieredStorage: join(folder.path, 'store'), config })
}

async function offsetAt(broker: Broker, name: string, timestamp: number): Promise<number> {
  const client = await connect(broker.bootstrapServers)
  const topics = [{ name, partitions: [{ partitionIndex: 0, timestamp: BigInt(timestamp) }] }]
  const response = await client.request(apis.ListOffsets, 8, { replicaId: -1, topics }).finally(() => client.close())
  return response.topics[0]!.partitions[0]!.offset
}

async function rookery(broker: Broker, ...args: string[]): Promise<void> {
  const { code, stderr } = await rookeryInProcess(...args, '-b', broker.bootstrapServers)
  expect(code, stderr).toBe(0)
}

describe.each(['local', 'uploaded', 'pending'])('the %s batches that 0.7.0 stored with wrong headers', (topic) => {
  test('are found by time, and delete-records --before keeps them', async () => {
    await using broker = await openFixture()
    if (topic === 'pending') await broker.tier(topic, { timeoutMs: 30_000 })
    for (const time of times) expect(await offsetAt(broker, topic, time)).toBe(times.findIndex((each) => each >= time))
    expect(await offsetAt(broker, topic, maxTimestamp)).toBe(11)
    await rookery(broker, 'topics', 'delete-records', topic, '--before', new Date(betweenMs).toISOString(), '--execute')
    expect(await offsetAt(broker, topic, earliest)).toBe(2)
  })

  test('stay for their whole retention, and no longer', async () => {
    await using broker = await openFixture()
    for (const [keptFromMs, logStartOffset] of [
      [betweenMs, 1],
      [newMs + 9, times.length],
    ] as const) {
      await rookery(
        broker,
        'configs',
        'alter',
        'topic',
        topic,
        '--yes',
        '--set',
        `retention.ms=${Date.now() - keptFromMs}`,
      )
      await expect.poll(() => offsetAt(broker, topic, earliest), { timeout: 30_000 }).toBe(logStartOffset)
    }
  })
})

test('a restore to a time stops before a batch whose header hides a later record', async () => {
  await using store = await temporaryFolder()
  await using broker = await openFixture()
  await using target = await startBroker({ config: { 'log.retention.ms': -1 } })
  await rookery(broker, 'backup', '--to', store.path)
  await rookery(target, 'restore', '--from', store.path, '--until', new Date(newMs + 7).toISOString())
  expect(await offsetAt(target, 'local', latest)).toBe(10)
})

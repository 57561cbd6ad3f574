/** The check that a backup under load restores, for any kind of store. */

import { expect, onTestFinished } from 'vitest'
import { commitOffsets } from '../../../src/client/engine/index.ts'
import { createRealPlatform, openObjectStore } from '../../../src/foundation/platform/index.ts'
import { startBroker, startCluster } from '../../../src/index.ts'
import { Backup, type BackupResult } from '../../../src/operations/backup/index.ts'
import { Clients } from '../../smoke/clients.ts'
import { until } from '../condition.ts'
import { rookeryInProcess } from '../in-process/rookery-in-process.ts'
import { clientOf } from './mirrors.ts'

const inTime = { timeoutMs: 60_000 }
type Readable = Pick<Awaited<ReturnType<typeof startCluster>>, 'records'>

async function linesOf(cluster: Readable, partition: number, isolationLevel: 'read_committed' | 'read_uncommitted') {
  const records = await cluster.records('orders', { partition, isolationLevel, ...inTime })
  return records.map(({ offset, timestamp, valueText }) => `${offset} ${timestamp} ${valueText}`)
}

/** Backs up a broker under transactional load, removes it, and restores into one node and into three. */
export async function expectRestoreAfterLoss(location: string): Promise<void> {
  const source = await startBroker({ topics: ['orders:2'], storage: 'temporary' })
  onTestFinished(() => source.stop())
  await source.produce(
    'orders',
    [...'abc'].map((value) => ({ partition: 0, value })),
    inTime,
  )
  await commitOffsets(await clientOf(source), 'billing', [{ topic: 'orders', partition: 0, offset: 2, metadata: '' }])
  const clients = new Clients(source)
  const producer = await clients.producer({ transactionalId: 'load', idempotent: true, maxInFlightRequests: 1 })
  let [count, isLoaded] = [0, true]
  const load = (async () => {
    for (; isLoaded; count++) {
      const transaction = await producer.transaction()
      const value = `${count % 3 === 0 ? 'aborted' : 'committed'} ${count} `.padEnd(2000, '.')
      await transaction.send({ topic: 'orders', messages: [0, 1].map((partition) => ({ partition, value })) })
      await (count % 3 === 0 ? transaction.abort() : transaction.commit())
    }
  })()
  await until(() => count > 5, 'transactions run')
  expect(await rookeryInProcess('backup', '--to', location, '-b', source.bootstrapServers)).toMatchObject({ code: 0 })

  const store = await openObjectStore(createRealPlatform(), location)
  const options = { source: await clientOf(source), store, topics: [], keepMs: 3_600_000, onNotice: () => {} }
  const backup = await Backup.open(options)
  const results: BackupResult[] = []
  const following = backup.follow(200, (result) => results.push(result))
  await until(() => count > 15, 'more transactions run')
  const [needed, seen] = [(await linesOf(source, 0, 'read_committed')).length, results.length]
  await until(() => results.length > seen + 1, 'a whole snapshot is taken')
  backup.follower.stop()
  await following
  store.close()
  isLoaded = false
  await load
  await clients[Symbol.asyncDispose]()
  const last = await source.produce(
    'orders',
    [0, 1].map((partition) => ({ partition, value: 'last' })),
    inTime,
  )
  await source.waitForRecords(
    'orders',
    ({ partition, offset }) => partition === 0 && offset === last[0]!.offset,
    inTime,
  )
  await source.waitForRecords(
    'orders',
    ({ partition, offset }) => partition === 1 && offset === last[1]!.offset,
    inTime,
  )
  const views = [0, 1].flatMap((partition) =>
    (['read_committed', 'read_uncommitted'] as const).map((level) => [partition, level] as const),
  )
  const originals = await Promise.all(views.map((view) => linesOf(source, ...view)))
  await source.stop()

  expect(await rookeryInProcess('backup', 'verify', '--from', location)).toMatchObject({ code: 0 })
  for (const start of [() => startBroker(), () => startCluster({ config: { 'offsets.topic.num.partitions': 1 } })]) {
    await using target = await start()
    const { code, stdout, stderr } = await rookeryInProcess(
      'restore',
      '--from',
      location,
      '-b',
      target.bootstrapServers,
    )
    expect([code, stdout], stderr).toEqual([0, expect.stringContaining('Groups with their offsets: billing')])
    for (const [index, view] of views.entries()) {
      const restored = await linesOf(target, ...view)
      expect(restored).toEqual(originals[index]!.slice(0, restored.length))
      expect(restored.length).toBeGreaterThanOrEqual(needed - 4)
    }
    await target.produce('orders', { partition: 0, value: 'after' }, inTime)
    await using readers = new Clients(target)
    const read = await readers.readUntil('orders', 'after', 'billing')
    expect(read.filter((value) => !value.startsWith('committed'))).toEqual(['c', 'after'])
  }
}

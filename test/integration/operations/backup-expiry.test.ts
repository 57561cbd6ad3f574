/** A request that fails for a moment lets nothing expire. */
import { globSync } from 'node:fs'
import { cp, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { createRealPlatform, ObjectStoreError, openObjectStore } from '../../../src/foundation/platform/index.ts'
import { ErrorCode, ownApis } from '../../../src/foundation/protocol/index.ts'
import { type Broker, startBroker } from '../../../src/index.ts'
import { Backup, type BackupOptions } from '../../../src/operations/backup/backup.ts'
import { clientOf } from '../../support/storage/mirrors.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

const inTime = { timeoutMs: 60_000 }
const dayMs = 86_400_000
const platform = createRealPlatform()

async function setUp() {
  const folder = await temporaryFolder()
  onTestFinished(() => folder[Symbol.asyncDispose]())
  const path = join(folder.path, 'backup')
  const store = await openObjectStore(platform, path)
  const backUp = async (broker: Broker, more: Partial<BackupOptions> = {}) => {
    const source = more.source ?? (await clientOf(broker))
    return await (await Backup.open({ source, store, topics: [], onNotice: () => {}, ...more })).once()
  }
  return { folder, store, backUp, files: (pattern: string) => globSync(`**/${pattern}`, { cwd: path }) }
}

test.each([
  ['answers', undefined],
  ['answers with an error', 'error'],
  ['has the directory of those logs offline', 'offline'],
] as const)('a topic whose logs are set aside stays in the backup if the broker %s', async (_, fault) => {
  const { folder, backUp, files } = await setUp()
  const [dataDir, copy] = [join(folder.path, 'data'), join(folder.path, 'copy')]
  const metadataLog = join(dataDir, '__cluster_metadata-0')
  const start = async (...topics: string[]) => {
    const broker = await startBroker({ storage: dataDir, topics })
    onTestFinished(() => broker.stop())
    for (const topic of topics) await broker.produce(topic, { value: 'a' }, inTime)
    return broker
  }
  await (await start('older')).stop()
  await cp(metadataLog, copy, { recursive: true })
  const before = await start('newer')
  await backUp(before)
  await before.stop()
  const slices = files('*.slice')
  await rm(metadataLog, { recursive: true })
  await cp(copy, metadataLog, { recursive: true })
  // The metadata has lost the topic, and a client creates it again.
  const broker = await start('newer')
  await backUp(broker, { keepMs: 0 })
  expect(files('*.slice')).toEqual(expect.arrayContaining(slices))

  const source = await clientOf(broker)
  await source.refresh([])
  const connection = await source.broker([...source.addresses.keys()][0]!)
  const callVersion = connection.callVersion.bind(connection) as (...args: unknown[]) => Promise<object>
  const changes = {
    error: { errorCode: ErrorCode.KAFKA_STORAGE_ERROR, logs: [] },
    offline: { offlineDirectories: [{ path: dataDir }], logs: [] },
  }
  vi.spyOn(connection, 'callVersion').mockImplementation((async (...args: unknown[]) => {
    const response = await callVersion(...args)
    return args[0] === ownApis.ListStrayLogs && fault !== undefined ? { ...response, ...changes[fault] } : response
  }) as never)
  await backUp(broker, { source, keepMs: 0 })
  expect(files('*.slice')).toEqual(expect.arrayContaining(slices))
})

test.each([
  ['succeeds', false],
  ['fails', true],
])('the location remembers --keep after a run whose reading of the snapshots %s', async (_, fails) => {
  const { store, backUp, files } = await setUp()
  await using broker = await startBroker({ topics: ['orders'] })
  const source = await clientOf(broker)
  for (const days of [60, 45, 30, 5]) {
    const clock = {
      ...platform.clock,
      monotonic: () => platform.clock.monotonic(),
      now: () => Date.now() - days * dayMs,
    }
    Object.assign(source, { platform: { ...platform, clock } })
    await backUp(broker, { source, keepMs: 90 * dayMs })
  }
  const snapshots = files('*.json')
  const refusal = new ObjectStoreError('Access is denied', { retriable: false })
  const get = vi.spyOn(store, 'get')
  if (fails) get.mockRejectedValue(refusal)
  await backUp(broker).catch(() => undefined)
  get.mockRestore()
  await backUp(broker)
  expect(files('*.json')).toEqual(expect.arrayContaining(snapshots))
})

import { expect, test } from 'vitest'
import { createRealPlatform, openObjectStore } from '../../src/foundation/platform/index.ts'
import { startBroker } from '../../src/index.ts'
import { Backup } from '../../src/operations/backup/index.ts'
import { startWorker, workOff } from '../support/groups/jobs.ts'
import { clientOf } from '../support/storage/mirrors.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'

test('a restored share group runs its open jobs, and none that it had finished', async () => {
  await using directory = await temporaryFolder()
  await using broker = await startBroker({ topics: ['jobs'] })
  await broker.produce(
    'jobs',
    [...'0123456789'].map((value) => ({ value })),
    { timeoutMs: 60_000 },
  )
  const worker = await startWorker(broker, (value) => '0158'.includes(value))
  await worker.untilOpen(6)
  const store = await openObjectStore(createRealPlatform(), directory.path)
  await (await Backup.open({ source: await clientOf(broker), store, topics: [], onNotice: () => {} })).once()
  await worker.stop()

  await using restored = await startBroker({ restore: directory.path })
  expect(await workOff(restored)).toEqual([...'234679'])
})

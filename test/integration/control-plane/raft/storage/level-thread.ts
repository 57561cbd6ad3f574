import { workerData } from 'node:worker_threads'
import { openLevelStore } from '../../../../../src/control-plane/raft/storage/level-store.ts'
import { createRealPlatform } from '../../../../../src/foundation/platform/index.ts'

// A worker thread that uses Level, and ends.
const store = await openLevelStore(workerData as string, createRealPlatform().files)
await store.batch([{ type: 'put', key: Uint8Array.of(1), value: Uint8Array.of(2) }], { sync: true })
await store.close()

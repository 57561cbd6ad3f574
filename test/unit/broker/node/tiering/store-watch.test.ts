import { expect, test, vi } from 'vitest'
import { StoreWatch } from '../../../../../src/broker/node/tiering/store-watch.ts'
import { silentLogger } from '../../../../../src/foundation/telemetry/index.ts'
import { createSimulation } from '../../../../simulation/simulator/platform/index.ts'

vi.mock('../../../../../src/broker/node/tiering/store-notes.ts', () => ({
  changeStoreNotes: async (notes: Map<string, string>, changes: Map<string, string>) => {
    if (!notes.has('id')) notes.set('id', changes.get('id')!)
  },
}))

/** Broker 1 leads the only partition, and starts first. Returns the indexes of the stores that have the cluster's marker. */
async function markedOf(stores: Set<string>[], durationMs: number) {
  const simulation = createSimulation({ seed: 1 })
  const notes = new Map<string, string>()
  const brokers = () => stores.map((_, index) => ({ brokerId: index + 1 }))
  const image = { features: { has: () => true }, configs: { of: () => notes }, cluster: { brokers } }
  for (const [index, store] of stores.entries()) {
    new StoreWatch({
      brokerId: index + 1,
      coordination: { image, admin: notes } as never,
      storage: {
        markStore: async (id) => void store.add(id),
        hasMarker: async (id) => store.has(id),
        checkStore: async () => {},
        wrongStore: undefined,
      },
      platform: simulation.host(`n${index}`).platform,
      replicas: async () => [{ isLeader: index === 0, missesUploads: false } as never],
      intervalMs: 30_000,
      logger: silentLogger,
    }).onMetadata()
    await simulation.runFor(60)
  }
  await simulation.runFor(durationMs)
  return stores.flatMap((store, index) => (store.has(notes.get('id')!) ? [index] : []))
}

test("a leader's empty mount point does not become the cluster's store", async () => {
  const shared = new Set<string>()
  expect(await markedOf([new Set(), shared, shared], 10_000)).toEqual([1, 2])
})

test('the leader marks its store after 3 s if each broker has its own', async () => {
  expect(await markedOf([new Set(), new Set(), new Set()], 2000)).toEqual([])
  expect(await markedOf([new Set(), new Set(), new Set()], 3500)).toEqual([0])
})

test('a single broker marks its store at once, with one object', async () => {
  const store = new Set<string>()
  expect([await markedOf([store], 0), store.size]).toEqual([[0], 1])
})

import { expect, test, vi } from 'vitest'
import { LargeRequests } from '../../../../../src/broker/api/limits/request-limits.ts'
import { apis, ErrorCode } from '../../../../../src/foundation/protocol/index.ts'
import { ManualTime } from '../../../../support/fakes/manual-time.ts'
import { harness } from '../harness.ts'

const idle = { msSinceSlice: Number.POSITIVE_INFINITY }

function largeRequests() {
  const time = new ManualTime()
  const onStuck = vi.fn()
  return {
    time,
    onStuck,
    requests: new LargeRequests({ threadBytes: 800, processBytes: 800, totalBytes: 800 }, time, onStuck),
  }
}

test('large requests wait in order for the heap, and a huge one does not hold them up', async () => {
  const { requests } = largeRequests()
  const running = [1000, 100, 90].map((bytes) => requests.take(bytes, idle))
  expect(running.map(({ room }) => room)).toEqual([undefined, undefined, undefined])
  const begun: number[] = []
  const waits = [50, 5, 500].map((bytes) => requests.take(bytes, idle).room!.then(() => begun.push(bytes)))
  running[1]!.release()
  await Promise.all(waits.slice(0, 2))
  expect(begun).toEqual([50, 5])
  running[0]!.release()
  await waits[2]
})

test('only the first half of the heap for large requests may be held by long polls', () => {
  const { requests } = largeRequests()
  expect([60, 40, 10, 1000].map((bytes) => requests.take(bytes, idle).maxPollMs)).toEqual([
    Infinity,
    Infinity,
    500,
    500,
  ])
})

test('large requests that never end stop holding up the others, with a warning', async () => {
  const { requests, time, onStuck } = largeRequests()
  const stuck = requests.take(1000, idle)
  const waiting = requests.take(1000, idle)
  time.advance(10_000)
  await waiting.room
  expect(onStuck).toHaveBeenCalledExactlyOnceWith(1)
  stuck.release()
  expect(requests.take(1000, idle).room).toBeDefined()
})

test('a slow request that is still working keeps its heap', () => {
  const { requests, time, onStuck } = largeRequests()
  const sender = { msSinceSlice: 0 }
  requests.take(1000, sender)
  const waiting = requests.take(1000, idle)
  time.advance(60_000)
  expect([waiting.maxPollMs, onStuck.mock.calls]).toEqual([0, []])
  sender.msSinceSlice = 6000
  time.advance(10_000)
  expect([waiting.maxPollMs, onStuck.mock.calls]).toEqual([500, [[1]]])
})

/** Sends a ListOffsets that never ends for each replica id. Resolves with the ids of those that have begun. */
async function begunOf(replicaIds: readonly number[], partitionCount: number) {
  const { send, services } = harness({ heapBytes: 2 ** 26 })
  const begun = new Set<number>()
  const listOffset = ({ topic }: { topic: string }) => new Promise(() => begun.add(Number(topic)))
  Object.assign(services.replicas, { listOffset })
  const partitions = Array.from({ length: partitionCount }, (_, partitionIndex) => ({ partitionIndex, timestamp: -1n }))
  for (const [i, replicaId] of replicaIds.entries())
    void send(apis.ListOffsets, 7, { replicaId, topics: [{ name: `${i}`, partitions }] })
  await new Promise(setImmediate)
  return [...begun].map((i) => replicaIds[i])
}

test.each([
  [5000, [0, 1, 2]],
  [15_000, [0]],
])("requests of %i partitions wait for heap although they have a broker's id", async (partitionCount, begun) => {
  expect(await begunOf([0, 1, 2, 3, 4, 5], partitionCount)).toEqual(begun)
})

test("a broker's large request does not wait for those of clients", async () => {
  expect(await begunOf([-1, -1, 2], 15_000)).toEqual([-1, 2])
})

test('a response beyond the limit becomes an error that names the limit', async () => {
  const { ask, services } = harness()
  const bytes = Buffer.alloc(2 ** 26)
  const members = [
    { memberId: 'a', groupInstanceId: null, clientId: '', clientHost: '', metadata: bytes, assignment: bytes },
  ]
  const group = { ok: true, groupId: 'large', state: 'Stable', protocolType: '', protocolName: '', members }
  Object.assign(services.groups, { describeGroups: async () => [group] })
  expect((await ask(apis.DescribeGroups, 6, { groups: ['large'] })).groups).toMatchObject([
    { errorCode: ErrorCode.MESSAGE_TOO_LARGE, errorMessage: expect.stringContaining('more than 134217728 bytes') },
  ])
})

test('OffsetFetch refuses more offsets than fit into half of the heap', async () => {
  const { ask, services } = harness()
  const partitions = Array(2000).fill({ partition: 0, offset: 1, leaderEpoch: -1, metadata: 'm'.repeat(4000) })
  const offsetFetch = async (asked: { groupId: string }[]) =>
    asked.map(({ groupId }) => ({ ok: true, groupId, topics: [{ topic: 'orders', partitions }] }))
  Object.assign(services.groups, { offsetFetch })
  const groups = Array.from({ length: 200 }, (_, i) => ({ groupId: `group-${i}`, topics: null }))
  const response = await ask(apis.OffsetFetch, 8, { groups })
  expect(new Set(response.groups.map(({ errorCode }) => errorCode))).toEqual(new Set([ErrorCode.MESSAGE_TOO_LARGE]))
})

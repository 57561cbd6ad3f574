import { expect, test } from 'vitest'
import { LargeRequests } from '../../../../src/api/limits/request-limits.ts'
import { apis, ErrorCode } from '../../../../src/protocol/index.ts'
import { harness } from '../harness.ts'

test('large requests wait in order for the heap, and a huge one does not hold them up', async () => {
  const requests = new LargeRequests({ threadBytes: 800, processBytes: 800, totalBytes: 800 })
  expect([requests.take(1000), requests.take(100), requests.take(90)]).toEqual([undefined, undefined, undefined])
  const begun: number[] = []
  const waits = [50, 5, 500].map((bytes) => requests.take(bytes)!.then(() => begun.push(bytes)))
  requests.release(100)
  await Promise.all(waits.slice(0, 2))
  expect(begun).toEqual([50, 5])
  requests.release(1000)
  await waits[2]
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

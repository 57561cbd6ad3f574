/** What a backup concludes about lost keys, records and topics when the evidence is incomplete. */
import { expect, test } from 'vitest'
import type { Cluster } from '../../../../src/client/engine/index.ts'
import { ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import { lacksKeys } from '../../../../src/operations/backup/lost-keys.ts'
import { lossRemarks } from '../../../../src/operations/backup/lost-records.ts'
import { checkSameCluster, confirmDeleted, setAsideAmong } from '../../../../src/operations/backup/lost-topics.ts'
import { bug, memoryArchive, outage, snapshotAt, topicAt, topicId } from './memory-archive.ts'

/** Generation 0 has the key `a` twice, and generation 1 has only `b`. */
function withLostKey(isTombstone = false) {
  const memory = memoryArchive()
  memory.addSlice()
  memory.addSlice({ offset: 1, isTombstone })
  const newKey = memory.addSlice({ generation: 1, key: 'b' })
  const lacks = async () =>
    lacksKeys(
      memory.archive,
      (await memory.archive.readInventory()).of(topicId, 0),
      { generation: 0, startOffset: 0, endOffset: 2 },
      { generation: 1, startOffset: 0, endOffset: 1 },
    )
  return { ...memory, newKey, lacks }
}

test('a key that the next generation lacks is lost, unless it had a tombstone', async () => {
  expect([await withLostKey().lacks(), await withLostKey(true).lacks()]).toEqual([true, false])
})

test('a damaged or missing slice does not pass for lost keys, and an outage is thrown', async () => {
  const { lacks, newKey, damage, objects, archive } = withLostKey()
  damage(newKey)
  expect(await lacks()).toBe(false)
  objects.delete(newKey)
  expect(await lacks()).toBe(false)
  archive.read = () => Promise.reject(outage)
  await expect(lacks()).rejects.toBe(outage)
})

test('a restore does not name the loss of a generation that is later than its own', () => {
  const losses = [{ partition: 0, generation: 1, startOffset: 0, endOffset: 5, untilMs: 9 }]
  expect(lossRemarks(topicAt(1, [3], { losses }))).toEqual([])
})

/** Each broker refuses to describe `orders`. */
function clusterOf(brokerIds: readonly number[]): Cluster {
  const topics = [{ name: 'orders', errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED }]
  return {
    addresses: new Map(brokerIds.map((id) => [id, {}])),
    retrying: (attempt: () => unknown) => attempt(),
    refresh: async () => undefined,
    broker: async () => ({ call: async () => ({ topics }) }),
  } as unknown as Cluster
}

test('metadata without brokers confirms no deletion', async () => {
  await expect(confirmDeleted(clusterOf([]), [topicAt(1, [1])])).rejects.toMatchObject({ retriable: true })
})

test('a cluster is not lost because this user may see none of the saved topics', async () => {
  const base = snapshotAt(1, { topics: [topicAt(1, [1])] })
  await expect(checkSameCluster(clusterOf([1]), base, [], [])).resolves.toBeUndefined()
})

test('logs stay set aside while the brokers cannot be asked, and a bug in asking them is thrown', async () => {
  const topics = [topicAt(1, [1])]
  const failing = (error: Error) =>
    new Proxy({} as Cluster, {
      get() {
        throw error
      },
    })
  expect(await setAsideAmong(failing(outage), topics, [topicId])).toEqual(topics)
  await expect(setAsideAmong(failing(bug), topics, [topicId])).rejects.toBe(bug)
})

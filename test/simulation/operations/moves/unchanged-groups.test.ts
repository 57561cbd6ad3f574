import { expect, test } from 'vitest'
import { createPartitions, deleteGroup } from '../../../../src/client/engine/index.ts'
import { offsetsTopic, partitionFor } from '../../../../src/foundation/config/index.ts'
import { apis, ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import { Archive } from '../../../../src/operations/backup/archive.ts'
import { Backup } from '../../../../src/operations/backup/index.ts'
import { range } from '../../../support/clients/state-makers.ts'
import { memoryArchive } from '../../../unit/operations/backup/memory-archive.ts'
import { ignore, onSource, type Side } from './move.ts'

const groupIds = range(600).map((i) => `run-${i}`)
const neighboursOf = (groupId: string) => groupIds.filter((id) => partitionFor(id, 50) === partitionFor(groupId, 50))

/** Each group has committed offset 1 of `orders`. `backUp` returns the groups that it fetched, and each one's saved offsets. */
async function withManyGroups(side: Side) {
  await Promise.all(groupIds.map((groupId) => side.commit(groupId, 1)))
  const { store } = memoryArchive()
  return async function backUp(topics: string[] = []) {
    const fetched = new Set<string>()
    const heal = side.wire.on(apis.OffsetFetch, (request, send) => {
      for (const { groupId } of request.groups ?? [request]) fetched.add(groupId!)
      return send()
    })
    const { clusterId, groups } = await (
      await Backup.open({ source: side.cluster, store, topics, onNotice: ignore })
    ).once()
    heal()
    const archive = new Archive(store, clusterId)
    const { snapshot } = await archive.viewAt(await archive.listSnapshots())
    const offsets = snapshot!.groups.map(({ groupId, commits }) => [groupId, commits.map(({ offset }) => offset)])
    return { fetched: [...fetched].sort(), groups, saved: Object.fromEntries(offsets) as Record<string, number[]> }
  }
}

const allAt = (...offsets: number[]) => Object.fromEntries(groupIds.map((groupId) => [groupId, offsets]))

test('a backup fetches only the groups whose partition of __consumer_offsets has changed, and saves all', () =>
  onSource(
    async (side) => {
      const backUp = await withManyGroups(side)
      expect((await backUp()).fetched).toHaveLength(600)
      expect(await backUp()).toEqual({ fetched: [], groups: 600, saved: allAt(1) })

      await side.commit('run-7', 2)
      const saved: Record<string, number[]> = { ...allAt(1), 'run-7': [2] }
      expect(await backUp()).toEqual({ fetched: neighboursOf('run-7').sort(), groups: 600, saved })

      await deleteGroup(side.cluster, 'run-8')
      delete saved['run-8']
      expect((await backUp()).saved).toEqual(saved)
      expect(await backUp()).toEqual({ fetched: [], groups: 599, saved })
    },
    ['offsets.topic.num.partitions=50'],
  ))

test('a backup saves the offset 0 of an added partition, although no group has committed since', () =>
  onSource(async (side) => {
    const backUp = await withManyGroups(side)
    await backUp()
    await createPartitions(side.cluster, ['orders'], 2)
    await side.set('orders', {})
    expect((await backUp()).saved).toEqual(allAt(1, 0))
  }))

test('a backup fetches a group that its user could not see before', () =>
  onSource(async (side) => {
    const backUp = await withManyGroups(side)
    const heal = side.wire.edit(apis.ListGroups, (response) => {
      response.groups = response.groups.filter(({ groupId }) => groupId !== 'run-7')
    })
    expect((await backUp()).groups).toBe(599)
    heal()
    expect((await backUp()).saved).toEqual(allAt(1))
  }))

test('a backup fetches a group that it was denied before', () =>
  onSource(async (side) => {
    const backUp = await withManyGroups(side)
    await backUp()
    await side.commit('run-7', 2)
    const errorCode = ErrorCode.GROUP_AUTHORIZATION_FAILED
    const heal = side.wire.edit(apis.OffsetFetch, (response, request) => {
      if (request.groupId === 'run-7') response.errorCode = errorCode
      for (const group of response.groups ?? []) if (group.groupId === 'run-7') group.errorCode = errorCode
    })
    expect((await backUp()).saved).toEqual(allAt(1))
    heal()
    expect((await backUp()).saved['run-7']).toEqual([2])
  }))

test('a backup fetches the groups of a topic that the run before could not save', () =>
  onSource(async (side) => {
    await side.create('audit')
    const backUp = await withManyGroups(side)
    await backUp()
    await side.commit('run-7', 2)
    const heal = side.wire.edit(apis.ListOffsets, ({ topics }) => {
      const partition = topics.find(({ name }) => name === 'orders')?.partitions[0]
      if (partition !== undefined) partition.errorCode = ErrorCode.TOPIC_AUTHORIZATION_FAILED
    })
    expect((await backUp()).saved).toEqual(allAt(1))
    heal()
    expect((await backUp()).saved['run-7']).toEqual([2])
  }))

test.for(['is Kafka', 'hides __consumer_offsets'])('a backup fetches all groups each time if the source %s', (kind) =>
  onSource(async (side) => {
    const backUp = await withManyGroups(side)
    if (kind === 'is Kafka') side.wire.edit(apis.ApiVersions, (response) => response.supportedFeatures.splice(0))
    else
      side.wire.edit(apis.Metadata, ({ topics }) => {
        const hidden = topics.find(({ name }) => name === offsetsTopic)
        Object.assign(hidden ?? {}, { errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED, partitions: [] })
      })
    await backUp()
    expect(await backUp()).toEqual({ fetched: groupIds.toSorted(), groups: 600, saved: allAt(1) })
  }),
)

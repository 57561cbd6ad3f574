import { expect, onTestFinished, test } from 'vitest'
import { apis, ErrorCode } from '../../../../../src/foundation/protocol/index.ts'
import { startBroker, startCluster } from '../../../../../src/index.ts'
import { connect } from '../../../../support/clients/kafka-connection.ts'
import { ShareGroupAdmin } from '../../../../support/groups/share-groups.ts'
import { all, ShareMember } from '../../../../support/groups/share-member.ts'
import { rookeryInProcess } from '../../../../support/in-process/rookery-in-process.ts'

const config = { 'share.coordinator.state.topic.num.partitions': 3, 'offsets.topic.num.partitions': 1 }
const values = (count: number, partition = 0) => Array.from({ length: count }, (_, i) => ({ value: `${i}`, partition }))
const patient = { timeout: 60_000 }

test('a share group has its lag, is reset and is deleted', async () => {
  await using broker = await startBroker({ topics: ['jobs'], config })
  await broker.produce('jobs', values(5))
  await using group = new ShareGroupAdmin(broker.bootstrapServers, 'workers')
  const { topicId } = (await group.join('a', 'jobs')).assignment[0]!
  const client = await connect(broker.bootstrapServers)
  onTestFinished(() => client.close())
  const take = async (memberId: string, accepted: number[]) => {
    const member = new ShareMember(client, 'workers', memberId, topicId)
    const { records } = await member.fetch({ maxWaitMs: 20_000 })
    expect(await member.acknowledge(all('accept', accepted), { closes: true })).toBe('NONE')
    return records.map(({ offset, deliveryCount }) => `${offset}:${deliveryCount}`)
  }
  await take('a', [0, 1, 3])
  expect(await group.offsets()).toEqual(['jobs-0 start 2 lag 2'])

  expect(await group.reset('jobs', [3])).toMatchObject({ errorCode: ErrorCode.NON_EMPTY_GROUP })
  await group.heartbeat('a', -1)
  await group.reset('jobs', [3])
  expect(await group.offsets()).toEqual(['jobs-0 start 3 lag 2'])
  expect(await take('b', [3, 4])).toEqual(['3:1', '4:1'])

  const { results } = await group.ask(apis.DeleteGroups, 3, { groupsNames: ['workers'] })
  expect(results).toEqual([{ groupId: 'workers', errorCode: 0, errorMessage: null }])
  await group.join('c', 'jobs')
  expect(await take('c', [])).toHaveLength(5)
})

test('group settings apply to a running group, and reset() removes them and fences its members', async () => {
  await using broker = await startBroker({ topics: ['jobs'], config })
  const rookery = (line: string) => rookeryInProcess(...line.split(' '), '-b', broker.bootstrapServers)
  await using group = new ShareGroupAdmin(broker.bootstrapServers, 'workers')
  const { memberEpoch } = await group.join('a', 'jobs')
  expect(await rookery('configs alter group workers --set share.heartbeat.interval.ms=700')).toMatchObject({
    stdout: 'Settings of group workers altered\n',
  })
  expect(await group.heartbeat('a', memberEpoch)).toMatchObject({ errorCode: 0, heartbeatIntervalMs: 700 })
  expect((await rookery('configs describe group workers')).stdout).toMatch(
    /^share\.heartbeat\.interval\.ms +700 +group/m,
  )
  expect(await rookery('configs alter group workers --set share.delivery.count.limit=99')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('expected 2 to 10'),
  })
  const tool = `kafka-configs --bootstrap-server ${broker.bootstrapServers} --describe --entity-type groups`
  expect((await rookeryInProcess(...tool.split(' '))).stdout).toMatch(
    /^Dynamic configs for group workers are:\n {2}share\.heartbeat\.interval\.ms=700 .*DYNAMIC_GROUP_CONFIG/,
  )

  await broker.reset()
  expect(await group.heartbeat('a', memberEpoch)).toMatchObject({ errorCode: ErrorCode.FENCED_MEMBER_EPOCH })
  expect(await group.join('a', 'jobs')).toMatchObject({ heartbeatIntervalMs: 200 })
})

test('a share group keeps its members and offsets when its coordinator dies, and has the lag of every leader', async () => {
  await using cluster = await startCluster({ nodes: 3, topics: ['jobs:3'], config })
  for (const partition of [0, 1, 2]) await cluster.produce('jobs', values(4, partition))
  await using group = new ShareGroupAdmin(cluster.bootstrapServers, 'workers')
  await expect
    .poll(() => group.reset('jobs', [1, 2, 3]), patient)
    .toMatchObject({
      responses: [{ partitions: [{ errorCode: 0 }, { errorCode: 0 }, { errorCode: 0 }] }],
    })
  const { memberEpoch } = await group.join('a', 'jobs')
  const offsets = ['jobs-0 start 1 lag 3', 'jobs-1 start 2 lag 2', 'jobs-2 start 3 lag 1']
  await expect.poll(() => group.offsets(), patient).toEqual(offsets)

  await cluster.node(group.coordinatorId).kill()
  await expect
    .poll(() => group.heartbeat('a', memberEpoch), patient)
    .toMatchObject({ errorCode: 0, memberEpoch, assignment: null })
  await expect.poll(() => group.offsets(), patient).toEqual(offsets)
}, 120_000)

// The early drop of a member, over real connections. Its rules have their tests in unit/broker/coordinators/group/disconnected-members.test.ts.
import { expect, onTestFinished, test } from 'vitest'
import type { KafkaClient } from '../../../../../src/foundation/network/index.ts'
import { apis, ErrorCode } from '../../../../../src/foundation/protocol/index.ts'
import { startBroker } from '../../../../../src/index.ts'
import { connect } from '../../../../support/clients/kafka-connection.ts'
import { until } from '../../../../support/condition.ts'
import { BrokerProcess } from '../../../../support/processes/broker-process.ts'
import { temporaryFolder } from '../../../../support/temporary-folder.ts'

const key = 'group.disconnected.member.grace.ms'

async function open(bootstrapServers: string): Promise<KafkaClient> {
  const connection = await connect(bootstrapServers)
  onTestFinished(() => connection.close())
  await connection.request(apis.ApiVersions, 0, {})
  return connection
}

async function graceOf(bootstrapServers: string, nodeId: number): Promise<string | null | undefined> {
  const resources = [{ resourceType: 4, resourceName: String(nodeId), configurationKeys: [key] }]
  const { results } = await (await open(bootstrapServers)).request(apis.DescribeConfigs, 1, { resources })
  return results[0]!.configs[0]?.value
}

async function join(connection: KafkaClient, groupId: string, memberId: string, instanceId: string | null = null) {
  const member = { groupId, memberId, instanceId, memberEpoch: 0, rebalanceTimeoutMs: 60_000 }
  const request = { ...member, subscribedTopicNames: ['orders'], topicPartitions: [] }
  await until(async () => {
    await connection.request(apis.FindCoordinator, 0, { key: groupId })
    return (await connection.request(apis.ConsumerGroupHeartbeat, 1, request)).errorCode === ErrorCode.NONE
  }, `${memberId} has joined`)
}

test.each([1, 3])('only a member that its client has disconnected makes way (data.threads=%i)', async (threads) => {
  await using folder = await temporaryFolder()
  await using broker = await BrokerProcess.start({ folder: folder.path, config: { [key]: 0, 'data.threads': threads } })
  const connectTo = () => open(broker.bootstrapServers)
  const admin = await connectTo()
  const membersOf = async (groupId: string) => {
    const request = { groupIds: [groupId], includeAuthorizedOperations: false }
    const { groups } = await admin.request(apis.ConsumerGroupDescribe, 1, request)
    return groups[0]!.members.map(({ memberId }) => memberId).sort()
  }
  const [paused, refused, killed, early] = [await connectTo(), await connectTo(), await connectTo(), await connectTo()]
  await join(paused, 'g', 'paused')
  await join(refused, 'g', 'refused')
  await join(killed, 'g', 'killed')
  await join(killed, 'g', 'static', 'one')
  await join(killed, 'nobody-joins', 'reset')
  await join(killed, 'joined-early', 'old')

  // The broker closes the connection if a request with acks=0 fails.
  const topicData = [{ name: 'missing', partitionData: [{ index: 0, records: null }] }]
  await expect(refused.request(apis.Produce, 9, { acks: 0, timeoutMs: 0, topicData })).rejects.toThrow()
  killed.close()
  await until(async () => {
    await join(await connectTo(), 'g', 'new')
    if (!(await membersOf('g')).includes('killed')) return true
    // The broker had not seen the close yet.
    await admin.request(apis.ConsumerGroupHeartbeat, 1, { groupId: 'g', memberId: 'new', memberEpoch: -1 })
    return false
  }, 'the killed member is dropped')
  await join(early, 'joined-early', 'new')

  expect(await membersOf('g')).toEqual(['new', 'paused', 'refused', 'static'])
  expect(await membersOf('nobody-joins')).toEqual(['reset'])
  expect(await membersOf('joined-early')).toEqual(['new', 'old'])
})

test('members still join when the broker can watch no more connections, and it warns once', async () => {
  await using folder = await temporaryFolder()
  await using broker = await BrokerProcess.start({ folder: folder.path, config: { 'data.threads': 1 } })
  const connection = await open(broker.bootstrapServers)
  const warnings = () => broker.program.lines().filter((line) => line.includes('too many members to watch'))
  // With such an id, a member takes about 32 KB of the 8 MiB.
  const joinGroup = (i: number) => join(connection, `${i}`.padEnd(15_000, 'g'), 'member')
  for (let i = 0; i < 200; i++) await joinGroup(i)
  expect(warnings()).toEqual([])
  for (let i = 200; i < 300; i++) await joinGroup(i)
  await expect.poll(warnings, { timeout: 20_000 }).toEqual([expect.stringContaining(key)])
})

test.each([
  ['only on loopback', '127.0.0.1', {}, '2000'],
  ['only on loopback, and the setting is given', '127.0.0.1', { [key]: -1 }, '-1'],
  ['on every address', '', {}, '-1'],
])('the grace period of rookery start if it listens %s', async (_, host, config, expected) => {
  const listeners = `PLAINTEXT://${host}:0`
  await using folder = await temporaryFolder()
  await using broker = await BrokerProcess.start({ folder: folder.path, listeners, config })
  expect(await graceOf(broker.bootstrapServers, 1)).toBe(expected)
})

test('startBroker drops no member early', async () => {
  await using broker = await startBroker()
  expect(await graceOf(broker.bootstrapServers, 1)).toBe('-1')
})

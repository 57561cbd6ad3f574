import { expect, test } from 'vitest'
import { apis, ErrorCode } from '../../../../../src/foundation/protocol/index.ts'
import { startBroker } from '../../../../../src/index.ts'
import { connect } from '../../../../support/clients/kafka-connection.ts'
import { until } from '../../../../support/condition.ts'
import { ModelConsumer } from '../../../../support/groups/model-consumer.ts'
import { BrokerProcess } from '../../../../support/processes/broker-process.ts'
import { creationOf, everyAcl, standardAuthorizer } from '../../../../support/security/acls.ts'
import { temporaryFolder } from '../../../../support/temporary-folder.ts'

test('a pattern follows the ACLs, and a group with a hidden topic is not described', async () => {
  const config = { ...standardAuthorizer, 'allow.everyone.if.no.acl.found': true }
  await using broker = await startBroker({ topics: ['open', 'secret'], config })
  const connection = await connect(broker.bootstrapServers)
  await connection.request(apis.FindCoordinator, 0, { key: 'g' })
  const member = new ModelConsumer('m', null, { subscribedTopicNames: [], subscribedTopicRegex: 'open|secret' })
  const beat = (changes = {}) =>
    connection.request(apis.ConsumerGroupHeartbeat, 1, { ...member.heartbeat(60_000), groupId: 'g', ...changes })
  const untilOwning = (topicCount: number) =>
    until(async () => {
      member.follow()
      const { errorCode, memberEpoch, assignment } = await beat()
      if (errorCode === ErrorCode.NONE) member.onResponse(memberEpoch, assignment?.topicPartitions ?? null)
      return assignment === null && member.owned.length === topicCount
    }, `the member owns ${topicCount} topics`)
  const describeError = async () => {
    const request = { groupIds: ['g'], includeAuthorizedOperations: false }
    return (await connection.request(apis.ConsumerGroupDescribe, 1, request)).groups[0]!.errorCode
  }

  await untilOwning(2)
  await connection.request(apis.CreateAcls, 3, { creations: [creationOf('allow other read topic secret')] })
  await until(async () => (await describeError()) === ErrorCode.TOPIC_AUTHORIZATION_FAILED, 'the group is hidden')
  await untilOwning(1)
  expect(await describeError()).toBe(ErrorCode.NONE)
  expect((await beat({ subscribedTopicNames: ['secret'] })).errorCode).toBe(ErrorCode.TOPIC_AUTHORIZATION_FAILED)
  await connection.request(apis.DeleteAcls, 3, { filters: [everyAcl] })
  await untilOwning(2)
  connection.close()
})

test('librdkafka, which times a heartbeat out after its interval, keeps the stable interval during a rebalance', async () => {
  await using broker = await startBroker({ topics: ['t:3'], config: { 'group.consumer.heartbeat.interval.ms': 2000 } })
  const intervals: number[] = []
  for (const clientSoftwareName of ['first', 'apache-kafka-java', 'confluent-kafka-python']) {
    const connection = await connect(broker.bootstrapServers)
    await connection.request(apis.ApiVersions, 3, { clientSoftwareName, clientSoftwareVersion: '1' })
    await connection.request(apis.FindCoordinator, 0, { key: 'g' })
    const member = new ModelConsumer(clientSoftwareName, null, {
      subscribedTopicNames: ['t'],
      subscribedTopicRegex: '',
    })
    await until(async () => {
      const response = await connection.request(apis.ConsumerGroupHeartbeat, 1, {
        ...member.heartbeat(60_000),
        groupId: 'g',
      })
      return response.errorCode === ErrorCode.NONE && intervals.push(response.heartbeatIntervalMs) > 0
    }, `${clientSoftwareName} has joined`)
    connection.close()
  }
  expect(intervals).toEqual([2000, 100, 2000])
})

test("librdkafka gets Kafka's heartbeat intervals from a broker with default settings, and other clients shorter ones", async () => {
  await using folder = await temporaryFolder()
  await using broker = await BrokerProcess.start({ folder: folder.path, args: ['--topic', 't'] })
  const intervalsOf = async (clientSoftwareName: string) => {
    const connection = await connect(broker.bootstrapServers)
    await connection.request(apis.ApiVersions, 3, { clientSoftwareName, clientSoftwareVersion: '1' })
    await connection.request(apis.FindCoordinator, 0, { key: 'g' })
    const member = new ModelConsumer('m', null, { subscribedTopicNames: ['t'], subscribedTopicRegex: '' })
    const consumer = { ...member.heartbeat(60_000), groupId: `${clientSoftwareName} consumers` }
    const share = {
      groupId: `${clientSoftwareName} workers`,
      memberId: 'm',
      memberEpoch: 0,
      subscribedTopicNames: ['t'],
    }
    const intervals: number[] = []
    for (const join of [
      () => connection.request(apis.ConsumerGroupHeartbeat, 1, consumer),
      () => connection.request(apis.ShareGroupHeartbeat, 1, share),
    ]) {
      await until(async () => {
        const { errorCode, heartbeatIntervalMs } = await join()
        return errorCode === ErrorCode.NONE && intervals.push(heartbeatIntervalMs) > 0
      }, 'the member has joined')
    }
    connection.close()
    return intervals
  }
  expect(await intervalsOf('librdkafka')).toEqual([5000, 5000])
  expect(Math.max(...(await intervalsOf('apache-kafka-java')))).toBeLessThanOrEqual(500)
})

import { expect, test } from 'vitest'
import type { DescribeConsumerGroupResponse } from '../../../../../../src/broker/coordinators/group/consumer/types.ts'
import { groupRecordCodec } from '../../../../../../src/broker/coordinators/group/index.ts'
import { Bench } from '../bench.ts'
import { consumerConfig, FakeCluster, idOf } from './cluster.ts'

const topicId = Buffer.from(idOf('t'), 'base64url').toString('hex')
const bytes = (hex: string) => Buffer.from(hex.replaceAll(' ', ''), 'hex')

/** The member `m` of the group `g`, as 0.3.0 stores it. Written from Kafka's schemas. */
const stored = [
  ['0005 0001 67 0001 6d', '0000 00 00 02 63 02 68 01 03 74 2a 00007530 00 00'],
  ['0010 0001 67 0002 742a', '0000 02 02 74 0000000000000000 0000000000000001 00'],
  ['0003 0001 67', '0000 00000003 01 00 08 0000000000000007'],
  ['0007 0001 67 0001 6d', `0000 02 ${topicId} 03 00000000 00000001 00 00`],
  ['0006 0001 67', '0000 00000003 01 00 08 0000000000000001'],
  [
    '0008 0001 67 0001 6d',
    `0000 00000003 00000002 00 02 ${topicId} 03 00000000 00000001 01 00 09 03 00000002 00000003 01 00`,
  ],
].map(([key, value]) => ({ key: bytes(key!), value: bytes(value!) }))

test("the records of a consumer group have Kafka's layout", () => {
  expect(stored.map(({ key, value }) => groupRecordCodec.encode(groupRecordCodec.decode(key, value)!))).toEqual(stored)
})

test.each([
  ['in the order of the log', stored],
  ['in the reverse order', stored.toReversed()],
])('the records of a consumer group load %s', (_name, records) => {
  const bench = new Bench({ consumer: consumerConfig }, new FakeCluster({ t: 2 }))
  bench.log.push(...records)
  bench.reload()
  const { answer } = bench.ask<DescribeConsumerGroupResponse>((machine, now, ticket) =>
    machine.consumers.describe('g', ticket, now),
  )
  const member = {
    memberId: 'm',
    memberEpoch: 3,
    subscribedTopicRegex: 't*',
    assignment: [{ topicName: 't', partitions: [0, 1] }],
  }
  expect(answer).toMatchObject({ state: 'Stable', groupEpoch: 3, members: [member] })
})

test('a record of a consumer group with a newer version is refused by name', () => {
  expect(() => groupRecordCodec.decode(stored[2]!.key, bytes('0001'))).toThrow(
    'ConsumerGroupMetadataValue has version 1',
  )
})

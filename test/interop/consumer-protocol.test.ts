// Node's clients in groups of the consumer protocol (KIP-848).
import { Consumer, stringDeserializers } from '@platformatic/kafka'
import { Kafka, logLevel } from 'kafkajs'
import { expect, onTestFinished, test } from 'vitest'
import { apis } from '../../src/foundation/protocol/index.ts'
import type { BrokerOptions, BrokerWithClock } from '../../src/index.ts'
import { connect } from '../support/clients/kafka-connection.ts'
import { until } from '../support/condition.ts'
import { startLoggedBroker } from '../support/in-process/logged-broker.ts'

const [groupId, topic, partitionCount] = ['readers', 'work', 6]

interface Member {
  readonly values: string[]
  stop(): Promise<void>
}

async function stage(options: BrokerOptions = {}) {
  const node = await startLoggedBroker({ topics: [{ name: topic, partitions: partitionCount }], ...options })
  const connection = await connect(node.bootstrapServers)
  const running = new Set<Member>()
  onTestFinished(async () => {
    await Promise.all([...running].map((member) => member.stop()))
    connection.close()
    await node[Symbol.asyncDispose]()
  })
  const track = (values: string[], close: () => Promise<void>): Member => {
    const member = { values, stop: async () => void (running.delete(member) && (await close())) }
    running.add(member)
    return member
  }
  let round = 0

  return {
    node,

    async platformatic(): Promise<Member> {
      const consumer = new Consumer({
        clientId: 'platformatic',
        bootstrapBrokers: [node.bootstrapServers],
        groupId,
        groupProtocol: 'consumer',
        deserializers: stringDeserializers,
        maxWaitTime: 100,
      })
      const values: string[] = []
      const member = track(values, () => consumer.close(true))
      const stream = await consumer.consume({
        topics: [topic],
        mode: 'committed',
        fallbackMode: 'earliest',
        autocommit: false,
      })
      stream.on('data', (message) => {
        values.push(message.value)
        // A commit is rightly refused if its partition has just moved.
        void Promise.resolve(message.commit()).catch(() => {})
      })
      return member
    },

    async kafkajs(): Promise<Member> {
      const kafka = new Kafka({ brokers: [node.bootstrapServers], logLevel: logLevel.NOTHING })
      const consumer = kafka.consumer({ groupId, heartbeatInterval: 50, maxWaitTimeInMs: 50 })
      const values: string[] = []
      const member = track(values, () => consumer.disconnect())
      await consumer.subscribe({ topics: [topic], fromBeginning: true })
      await consumer.run({ eachMessage: async ({ message }) => void values.push(String(message.value)) })
      return member
    },

    /** Waits until the group is a stable consumer group with these protocols, and each member has an equal share. */
    async untilStable(...protocols: ('classic' | 'consumer')[]): Promise<void> {
      const expected = protocols.map((protocol) => `${protocol} ${partitionCount / protocols.length}`).join()
      await until(async () => {
        const request = { groupIds: [groupId], includeAuthorizedOperations: false }
        const { groupState, members } = (await connection.request(apis.ConsumerGroupDescribe, 1, request)).groups[0]!
        const shares = members.map(
          ({ memberType, assignment }) =>
            `${memberType === 0 ? 'classic' : 'consumer'} ${assignment.topicPartitions[0]?.partitions.length}`,
        )
        return groupState === 'Stable' && shares.sort().join() === expected
      }, `a stable group of ${expected}`)
    },

    /** Writes a record to each partition, and waits until `members` have read all of them, each at least one. */
    async expectReading(...members: Member[]): Promise<void> {
      const values = Array.from({ length: partitionCount }, (_, partition) => `${round}.${partition}`)
      round++
      await node.broker.produce(
        topic,
        values.map((value, partition) => ({ value, partition })),
      )
      const isRead = () =>
        values.every((value) => members.some((member) => member.values.includes(value))) &&
        members.every((member) => values.some((value) => member.values.includes(value)))
      await until(isRead, `all members have read their share of ${values}`)
    },

    async untilCommitted(): Promise<void> {
      await until(async () => {
        const { groups } = await connection.request(apis.OffsetFetch, 9, { groups: [{ groupId, topics: null }] })
        const offsets = groups[0]!.topics[0]?.partitions.map(({ committedOffset }) => committedOffset) ?? []
        return offsets.length === partitionCount && offsets.every((offset) => offset === round)
      }, `offset ${round} is committed in all partitions`)
    },
  }
}

test('@platformatic/kafka members share the partitions, commit, and take over from a member that leaves', async () => {
  const { node, platformatic, untilStable, expectReading, untilCommitted } = await stage()
  const first = await platformatic()
  await untilStable('consumer')
  await expectReading(first)
  await untilCommitted()
  const second = await platformatic()
  await untilStable('consumer', 'consumer')
  await expectReading(first, second)
  expect(second.values.filter((value) => value.startsWith('0.'))).toEqual([])
  await first.stop()
  await untilStable('consumer')
  await expectReading(second)
  const epochs = node.logLines.filter(({ message }) => message === 'group epoch began').map(({ fields }) => fields)
  expect(epochs.at(-1)).toMatchObject({ groupId, members: 1, reason: 'member-left' })
})

test('a running group moves from kafkajs to the consumer protocol and back, and keeps its offsets', async () => {
  const { node, platformatic, kafkajs, untilStable, expectReading, untilCommitted } = await stage()
  const [old1, old2] = await Promise.all([kafkajs(), kafkajs()])
  await node.broker.waitForGroup(groupId, 'Stable', { members: 2, timeoutMs: 60_000 })
  await expectReading(old1, old2)
  await untilCommitted()

  const native = await platformatic()
  await untilStable('classic', 'classic', 'consumer')
  await expectReading(old1, old2, native)
  await Promise.all([old1.stop(), old2.stop()])
  await untilStable('consumer')
  await expectReading(native)

  const back = await kafkajs()
  await untilStable('classic', 'consumer')
  await expectReading(native, back)
  await native.stop()
  await until(() => node.logLines.some(({ fields }) => fields.type === 'classic'), 'the group is classic again')
  await expectReading(back)

  expect([...native.values, ...back.values].filter((value) => value.startsWith('0.'))).toEqual([])
  const conversions = node.logLines.filter(({ message }) => message === 'group converted')
  expect(conversions.map(({ fields }) => fields.type)).toEqual(['consumer', 'classic'])
})

test('a @platformatic/kafka member joins again after reset(), and after the manual clock has ended its session', async () => {
  const { node, platformatic, untilStable } = await stage({ clock: 'manual' })
  const reasons = () =>
    node.logLines.flatMap(({ message, fields }) => (message === 'group epoch began' ? fields.reason : []))
  const joins = () => reasons().filter((reason) => reason === 'member-joined').length
  await platformatic()
  await untilStable('consumer')
  await node.broker.reset()
  await until(() => joins() === 2, 'the member has joined after the reset')
  await untilStable('consumer')
  // A heartbeat that arrives while the clock moves renews the session.
  await until(async () => {
    await (node.broker as BrokerWithClock).clock.advance(45_000)
    return reasons().includes('session-expired')
  }, 'the session has ended')
  await until(() => joins() === 3, 'the member has joined after its session ended')
  await untilStable('consumer')
})

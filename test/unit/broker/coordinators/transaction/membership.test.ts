import { expect, test } from 'vitest'
import {
  type Brokers,
  Membership,
  type TransactionCoordinator,
} from '../../../../../src/broker/coordinators/transaction/index.ts'
import type { BrokerId } from '../../../../../src/foundation/base/index.ts'
import { ErrorCode } from '../../../../../src/foundation/protocol/index.ts'
import { producer, TestCoordinator } from './support.ts'

test('Membership asks a remote coordinator once for each producer, and gives each partition its own result', async () => {
  const asked: unknown[] = []
  const resultsByPartition = [
    { partitionIndex: 1, partitionErrorCode: ErrorCode.TRANSACTION_ABORTABLE },
    { partitionIndex: 0, partitionErrorCode: ErrorCode.NONE },
  ]
  const brokers = {
    localId: 1 as BrokerId,
    image: () => ({ topics: { byName: () => ({ partitions: [{ leader: 2 }] }) } }),
    ask: async (_broker: unknown, _api: unknown, _version: number, body: { transactions: unknown[] }) => {
      asked.push(...body.transactions)
      return { resultsByTransaction: [{ topicResults: [{ name: 'a', resultsByPartition }] }] }
    },
  }
  const membership = new Membership(brokers as unknown as Brokers, {} as TransactionCoordinator)
  const confirm = (topic: string, partition: number, producerEpoch = 0) =>
    membership.confirm({ transactionalId: 'payments', ...producer(7, producerEpoch), topic, partition, add: false })
  expect(await Promise.all([confirm('a', 0), confirm('a', 1), confirm('a', 0, 1), confirm('b', 0)])).toEqual([
    { ok: true },
    { ok: false, reason: 'transaction-abortable' },
    { ok: true },
    { ok: false, reason: 'coordinator-not-available' },
  ])
  expect(asked).toMatchObject([
    {
      producerEpoch: 0,
      verifyOnly: true,
      topics: [
        { name: 'a', partitions: [0, 1] },
        { name: 'b', partitions: [0] },
      ],
    },
    { producerEpoch: 1, topics: [{ name: 'a', partitions: [0] }] },
  ])
})

test.each([
  ['a', 1, { ok: true }],
  ['b', 1, { ok: false, reason: 'transaction-abortable' }],
  ['a', -1, { ok: false, reason: 'coordinator-not-available' }],
])(
  'a write to topic %s, in a transaction on topic a whose coordinator is %i, gets %j',
  async (topic, leader, expected) => {
    const node = await TestCoordinator.start()
    await node.add(producer(1, 0))
    const brokers = { localId: 1, image: () => ({ topics: { byName: () => ({ partitions: [{ leader }] }) } }) }
    const membership = new Membership(brokers as unknown as Brokers, node.coordinator)
    expect(
      await membership.confirm({ transactionalId: 'payments', ...producer(1, 0), topic, partition: 0, add: false }),
    ).toEqual(expected)
  },
)

test('a write of version 2 adds its partition, and each later write is checked anew', async () => {
  const brokers = { localId: 1, image: () => ({ topics: { byName: () => ({ partitions: [{ leader: 1 }] }) } }) }
  const membership = new Membership(brokers as unknown as Brokers, (await TestCoordinator.start()).coordinator)
  const confirm = (add: boolean, epoch = 0) =>
    membership.confirm({ transactionalId: 'payments', ...producer(1, epoch), topic: 'a', partition: 0, add })
  expect([await confirm(false), await confirm(true), await confirm(false)].map(({ ok }) => ok)).toEqual([
    false,
    true,
    true,
  ])
  expect(await confirm(false, 1)).toEqual({ ok: false, reason: 'producer-fenced' })
})

import { expect, test } from 'vitest'
import { apis, errorName } from '../../../../src/foundation/protocol/index.ts'
import { classicMember, consumerMember } from './members.ts'
import { offsets, onStage, type Stage, transactions } from './stage.ts'

const withTopics = (script: (s: Stage) => Promise<void>) =>
  onStage({ settings: ['group.consumer.assignment.interval.ms=0'] }, async (s) => {
    for (const name of 'abc') await s.create(name, [1, 2, 3], {}, { waitMs: 0 })
    await s.placeCoordinator(offsets, 1)
    await script(s)
  })

async function classicOwner(s: Stage) {
  const owner = classicMember(s)
  await owner.join('')
  await owner.sync('abc')
  return owner
}

test('a member that releases partitions in two steps cannot commit a transaction for those of the first step', () =>
  withTopics(async (s) => {
    await s.placeCoordinator(transactions, 1)
    const producer = { ...(await s.newProducer('shop')), transactionalId: 'shop', groupId: 'g' }
    await s.ask(1, apis.AddOffsetsToTxn, 3, producer)
    const owner = consumerMember(s, 'owner')
    expect(await owner.beat()).toBe('abc')
    const [second, third] = [consumerMember(s, 'second'), consumerMember(s, 'third')]
    await second.beat()
    const kept = await owner.beat()
    await third.beat()
    expect([kept.length, (await owner.beat()).length]).toEqual([2, 1])
    expect((await second.beat()) + (await third.beat())).toHaveLength(1)
    for (const name of 'abc') {
      const topics = [{ name, partitions: [{ partitionIndex: 0, committedOffset: 3, committedMetadata: '' }] }]
      const member = { memberId: owner.memberId, generationIdOrMemberEpoch: owner.epoch }
      const response = await s.ask(1, apis.TxnOffsetCommit, 3, { ...producer, ...member, topics })
      const expected = kept.includes(name) ? 'NONE' : 'ILLEGAL_GENERATION'
      expect(errorName(response.topics[0]!.partitions[0]!.errorCode)).toBe(expected)
      // As in Kafka, since a refusal would make Java's `poll()` throw.
      expect(await s.commit(name, 3, owner)).toBe('NONE')
    }
  }))

test('a conversion between the two rounds of a cooperative rebalance waits for the revoked partitions', () =>
  withTopics(async (s) => {
    const [owner, second, newcomer] = [await classicOwner(s), classicMember(s), consumerMember(s, 'new')]
    await Promise.all([second.join(''), s.wait(100).then(() => owner.join('abc'))])
    await owner.sync('a')
    await second.sync()
    expect([await newcomer.beat(), await newcomer.beat()]).toEqual(['', ''])
    await owner.join('a')
    expect(await newcomer.beat()).toHaveLength(1)
  }))

test('a partition stays held while the only member of the consumer protocol restarts', () =>
  withTopics(async (s) => {
    const [owner, first, next] = [await classicOwner(s), consumerMember(s, 'first'), consumerMember(s, 'next')]
    await first.beat()
    await owner.join('abc')
    await owner.sync()
    await first.beat(-1)
    await owner.beat()
    expect([await next.beat(), await next.beat()]).toEqual(['', ''])
  }))

test('an expired classic member learns that it was removed, and can join as a new one that names its former partitions', () =>
  withTopics(async (s) => {
    const [expired, heir] = [await classicOwner(s), consumerMember(s, 'heir')]
    while ((await heir.beat()) !== 'abc') await s.wait(2000)
    const join = () => expired.join('abc', 5)
    expect([await join(), await join(), await join()]).toEqual(['UNKNOWN_MEMBER_ID', 'MEMBER_ID_REQUIRED', 'NONE'])
  }))

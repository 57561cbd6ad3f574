import { expect, test } from 'vitest'
import { ConsumerGroup } from '../../../../../src/broker/coordinators/group/consumer/consumer-group.ts'
import { noProfile } from '../../../../../src/broker/coordinators/group/consumer/consumer-member.ts'
import { ShareGroup } from '../../../../../src/broker/coordinators/group/share/share-group.ts'
import { maxHashedLength } from '../../../../../src/foundation/base/index.ts'

const names = ['t'.repeat(249), 't'.repeat(250)]

function consumerGroupOf(...subscriptions: string[][]) {
  const group = new ConsumerGroup('g')
  for (const [i, subscribedTopicNames] of subscriptions.entries()) {
    const value = { ...noProfile, subscribedTopicNames }
    group.replay({ kind: 'consumer', groupId: 'g', part: 'member', name: `${i}`, value })
  }
  return group
}

test('a consumer group keeps a subscribed name that is too long for a topic, but not among its topics', () => {
  const group = consumerGroupOf(names)
  expect([...group.subscribedTopics()]).toEqual([names[0]])
  expect(group.members.get('0')!.profile.subscribedTopicNames).toEqual(names)
})

test('a share group keeps a subscribed name that is too long for a topic, but not among its topics', () => {
  const group = new ShareGroup('g')
  const value = { rackId: null, clientId: '', clientHost: '', subscribedTopicNames: names }
  group.replay({ kind: 'share', part: 'member', groupId: 'g', memberId: 'm', value })
  expect([...group.subscribedTopics()]).toEqual([names[0]])
  expect(group.members.get('m')!.subscribedTopicNames).toEqual(names)
})

test('subscriptions to thousands of topics have short keys, and are shared only if they are equal', () => {
  const common = Array.from({ length: 2000 }, (_, i) => `orders-${1000 + i}`)
  const subscriptions = consumerGroupOf([...common, 'x'], [...common, 'y'], [...common, 'x']).subscriptions()
  expect(subscriptions.map(({ topics }) => topics.at(-1))).toEqual(['x', 'y'])
  for (const { key } of subscriptions) expect(key.length).toBeLessThanOrEqual(maxHashedLength)
})

import { expect, test } from 'vitest'
import { confirmLeader } from '../../../../src/broker/schema-registry/store-topic.ts'

/** Broker 1 leads in epoch 5 and is alone in the ISR. Broker 2 could replace it. An epoch of undefined stands for no answer. */
function confirm(epochAtBroker2: number | undefined, epochInQuorum: number | undefined, inControlledShutdown: boolean) {
  const topicIn = (leaderEpoch: number | undefined) => ({ errorCode: 0, partitions: [{ leaderEpoch }] })
  const call = async () => {
    if (epochAtBroker2 === undefined) throw new Error('The connection was refused')
    return { topics: [topicIn(epochAtBroker2)] }
  }
  const client = { broker: async () => ({ call }), forgetTopics() {} }
  const image = {
    topics: { byName: () => topicIn(epochInQuorum) },
    cluster: { broker: () => ({ inControlledShutdown }) },
  }
  const host = { config: { nodeId: 1 }, coordination: { catchUp: async () => epochInQuorum !== undefined, image } }
  return confirmLeader(client as never, { leader: 1, leaderEpoch: 5, isr: [1], elr: [2] } as never, host as never)
}

test.each([
  ['the controller confirms its epoch', undefined, 5, false],
  ['the replica of the ELR confirms its epoch', 5, undefined, false],
  ['nobody answers, and that replica was stopped in order', undefined, undefined, true],
])('a leader that is alone in the ISR serves if %s', async (_case, atBroker, inQuorum, isStopped) => {
  await expect(confirm(atBroker, inQuorum, isStopped)).resolves.toBeUndefined()
})

test.each([
  ['the controller knows a later epoch', undefined, 6, true, 'metadata is behind'],
  ['the replica of the ELR knows a later epoch', 6, undefined, true, 'metadata is behind'],
  ['nobody answers, and that replica may be running', undefined, undefined, false, 'No follower confirms'],
])('a leader that is alone in the ISR refuses if %s', async (_case, atBroker, inQuorum, isStopped, message) => {
  await expect(confirm(atBroker, inQuorum, isStopped)).rejects.toThrow(message)
})

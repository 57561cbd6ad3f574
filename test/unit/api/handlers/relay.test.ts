import { expect, test } from 'vitest'
import { relay } from '../../../../src/api/handlers/relay.ts'
import { type Api, apis, ErrorCode, encodeVersioned } from '../../../../src/protocol/index.ts'
import { harness, topicId } from '../harness.ts'

const produce = (topic: object, transactionalId: string | null = null) => ({
  transactionalId,
  acks: -1,
  timeoutMs: 1000,
  topicData: [{ ...topic, partitionData: [] }],
})
const init = (transactionalId: string) => ({ transactionalId, transactionTimeoutMs: 1000 })

test.each<[string, Api, number, object, object]>([
  ['a topic', apis.Produce, 12, produce({ name: 'own' }), produce({ name: 'other' })],
  ['a topic id', apis.Produce, 13, produce({ topicId: topicId(0) }), produce({ topicId: topicId(1) })],
  ['an unknown topic id', apis.Produce, 13, produce({ topicId: topicId(0) }), produce({ topicId: topicId(2) })],
  ['a transactional id', apis.InitProducerId, 4, init('own'), init('other')],
])('Relay does not lend the permission to write to %s', async (_, api, version, permitted, denied) => {
  const { coordination } = harness()
  for (const name of ['own', 'other']) coordination.addTopic(name)
  let relayedCount = 0
  const askBroker = async () => {
    relayedCount++
    return { responses: [], errorCode: 0, producerId: 1, producerEpoch: 0, throttleTimeMs: 0 }
  }
  const permissions = { authorize: (_operation: string, _type: string, name: string) => name === 'own' }
  const context = { permissions, services: { coordination, askBroker } }
  const ask = (body: object) => {
    const request = encodeVersioned(api.request, version, body as never)
    return relay.handle({ targetId: 2, apiKey: api.key, request } as never, context as never)
  }
  expect(await ask(denied)).toMatchObject({ body: { errorCode: ErrorCode.CLUSTER_AUTHORIZATION_FAILED } })
  expect(relayedCount).toBe(0)
  expect(await ask(permitted)).toMatchObject({ body: { errorCode: ErrorCode.NONE } })
})

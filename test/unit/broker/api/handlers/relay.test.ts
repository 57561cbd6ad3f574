import { expect, test } from 'vitest'
import { relay } from '../../../../../src/broker/api/handlers/relay.ts'
import { type Api, apis, ErrorCode, encodeVersioned } from '../../../../../src/foundation/protocol/index.ts'
import { harness, topicId } from '../harness.ts'

const produce = (topic: object, transactionalId: string | null = null) => ({
  transactionalId,
  acks: -1,
  timeoutMs: 1000,
  topicData: [{ ...topic, partitionData: [] }],
})
const offsets = (name: string) => ({ replicaId: -1, topics: [{ name, partitions: [] }] })
const init = (transactionalId: string) => ({ transactionalId, transactionTimeoutMs: 1000 })

test.each<[string, Api, number, object, object]>([
  ['a topic', apis.Produce, 12, produce({ name: 'own' }), produce({ name: 'other' })],
  ['a topic id', apis.Produce, 13, produce({ topicId: topicId(0) }), produce({ topicId: topicId(1) })],
  ['an unknown topic id', apis.Produce, 13, produce({ topicId: topicId(0) }), produce({ topicId: topicId(2) })],
  ['a transactional id', apis.InitProducerId, 4, init('own'), init('other')],
  ['the offsets of a topic', apis.ListOffsets, 7, offsets('own'), offsets('other')],
])('Relay does not lend the permission for %s', async (_, api, version, permitted, denied) => {
  const { coordination } = harness()
  for (const name of ['own', 'other']) coordination.addTopic(name)
  let relayedCount = 0
  const askBroker = async () => {
    relayedCount++
    return { responses: [], topics: [], errorCode: 0, producerId: 1, producerEpoch: 0, throttleTimeMs: 0 }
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

test("Relay refuses the clients' versions of AddPartitionsToTxn", async () => {
  const { key, request } = apis.AddPartitionsToTxn
  const body = { v3AndBelowTransactionalId: 'other', v3AndBelowProducerId: 1, v3AndBelowProducerEpoch: 0 }
  const asked = { targetId: 2, apiKey: key, request: encodeVersioned(request, 3, body as never) }
  const context = { permissions: { authorize: () => false }, services: { askBroker: expect.unreachable } }
  const reply = await relay.handle(asked as never, context as never)
  expect(reply).toMatchObject({ body: { errorCode: ErrorCode.INVALID_REQUEST } })
})

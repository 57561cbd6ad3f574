import { expect, test } from 'vitest'
import { defineApi } from '../../../../src/broker/api/api.ts'
import { Dispatcher } from '../../../../src/broker/api/index.ts'
import { servedApis } from '../../../../src/broker/api/registry.ts'
import { type ConnectionFacts, LoopScheduler } from '../../../../src/foundation/network/index.ts'
import { apis, encodeRequest, encodeResponse } from '../../../../src/foundation/protocol/index.ts'
import { harness } from './harness.ts'

test('answers in a throttled session carry the time that is left, and mute the connection', () => {
  const { services, time } = harness()
  const heartbeat = defineApi({
    api: apis.Heartbeat,
    versions: { min: 0, max: 1 },
    access: { group: 'read' },
    handle({ groupId }, { session }) {
      if (groupId === 'greedy') session.throttledUntilMs = time.clock.monotonic() + 500
      return groupId === 'unanswered' ? 'none' : { body: { errorCode: 0 } }
    },
    errorResponse: (_request, errorCode) => ({ errorCode }),
  })
  const dispatcher = new Dispatcher(services, [heartbeat])
  const scheduler = new LoopScheduler(harness().time)
  const open = () => dispatcher.open({ loop: scheduler.open('10.0.0.9') } as ConnectionFacts)
  const [first, second] = [open(), open()]
  const frame = (groupId: string, version = 1) => {
    const body = { groupId, generationId: 1, memberId: 'm' }
    return Buffer.concat(
      encodeRequest(apis.Heartbeat.request, version, { correlationId: 1, clientId: null }, body),
    ).subarray(4)
  }
  const chunks = (throttleTimeMs: number, version = 1) =>
    encodeResponse(apis.Heartbeat.response, version, 1, { errorCode: 0, throttleTimeMs })

  expect(first.handle(frame('greedy'))).toEqual({ chunks: chunks(500), muteMs: 500 })
  expect(second.handle(frame('modest'))).toEqual({ chunks: chunks(0) })
  time.advance(200)
  expect(first.handle(frame('modest', 0))).toEqual({ chunks: chunks(0, 0), muteMs: 300 })
  expect(first.handle(frame('unanswered'))).toEqual({ chunks: [], muteMs: 300 })
  time.advance(300)
  expect(first.handle(frame('modest'))).toEqual({ chunks: chunks(0) })
})

test.for([
  ['an unsupported version', '000c00630000000100036f6c64', 'old'],
  ['an unknown API', '03e700000000000100036f6c64', 'old'],
  ['a header that is cut short', '000c00630000000100036f', null],
] as const)('the refusal of %s has the client id, if there is one', async ([, hex, clientId]) => {
  const { services, time } = harness()
  const facts = { loop: new LoopScheduler(time).open('10.0.0.9') } as ConnectionFacts
  const connection = new Dispatcher(services, servedApis).open(facts)
  expect(await connection.handle(Buffer.from(hex, 'hex'))).toMatchObject({ details: { clientId } })
})

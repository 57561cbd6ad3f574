import { describe, expect, onTestFinished, test } from 'vitest'
import { BrokerConnection } from '../../../../src/client/engine/index.ts'
import {
  type ApiMessage,
  apis,
  ErrorCode,
  type FetchRequest,
  type FetchResponse,
} from '../../../../src/foundation/protocol/index.ts'
import { collect } from '../../../support/collect.ts'
import { replacing } from '../../simulator/cluster/replacing.ts'
import { SimulatedSocket } from '../../simulator/platform/socket.ts'
import { consumerStage, numbers, protocols, sorted } from './consumer-stage.ts'
import { intercept } from './producer-scene.ts'

// The consumer's requests: fetch sessions, the nearest replica, passing errors and the leave.

function interceptFetches(hand: (request: FetchRequest, pass: () => Promise<FetchResponse>) => Promise<unknown>): void {
  onTestFinished(
    replacing(BrokerConnection, 'callVersion', (call, args) =>
      (args[0] as unknown) === apis.Fetch ? hand(args[2] as never, () => call(...args) as never) : call(...args),
    ),
  )
}

describe('a fetch session', () => {
  test('names only the partitions that have changed, and is opened again when the broker has lost it', async () => {
    const { simulation, until, send, start } = await consumerStage({ partitions: 20 })
    const { seen, errors } = await start('a')
    await simulation.runFor(1000)
    const counts: number[] = []
    let isLost = false
    interceptFetches(async (request, pass) => {
      counts.push(request.topics.flatMap(({ partitions }) => partitions).length)
      if (!isLost || request.sessionEpoch === 0) return await pass()
      isLost = false
      return { errorCode: ErrorCode.FETCH_SESSION_ID_NOT_FOUND, sessionId: 0, responses: [] }
    })
    for (const _ of numbers(5)) await send(1)
    await until(() => seen.length === 5)
    expect(Math.max(...counts)).toBe(1)
    isLost = true
    await simulation.runFor(1000)
    await send(20)
    await until(() => seen.length === 25)
    expect([counts.includes(20), sorted(seen), errors]).toEqual([true, numbers(25), []])
  })
})

test('with rack, records come from the nearest replica, and from the leader when that one dies', async () => {
  const settings = ['replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector']
  const client = { rack: '' }
  const { simulation, site, admin, run, until, send, start } = await consumerStage({ nodes: 3, settings, client })
  const { leaderId } = (await run(admin.topic('orders'))).partitions[0]!
  const coordinatorId = await run(admin.coordinatorOf('billing').then(() => admin.coordinatorIdOf('billing')))
  const nearId = [1, 2, 3].find((id) => id !== leaderId && id !== coordinatorId)!
  client.rack = `s${nearId}`
  await send(1)
  const { seen } = await start('a')
  await until(() => seen.length === 1)
  simulation.network.cut(`s${leaderId}`, 'a')
  await send(1)
  await until(() => seen.length === 2, 1500)
  simulation.network.heal(`s${leaderId}`, 'a')
  site.servers[nearId - 1]!.end(false)
  await send(1)
  await until(() => seen.length === 3, 5000)
  expect(seen).toEqual([0, 1, 2])
})

describe('UNKNOWN_SERVER_ERROR', () => {
  const errorCode = ErrorCode.UNKNOWN_SERVER_ERROR
  /** Sets every error code of a response. */
  const refused = (response: unknown): unknown => {
    if (Array.isArray(response)) return response.map(refused)
    if (response === null || Object.getPrototypeOf(response ?? 0) !== Object.prototype) return response
    return Object.fromEntries(
      Object.entries(response!).map(([key, value]) => [key, key === 'errorCode' ? errorCode : refused(value)]),
    )
  }
  const failingOnce = () => {
    let hasFailed = false
    return async (_: unknown, pass: () => Promise<unknown>) => {
      const isFirst = !hasFailed
      hasFailed = true
      return isFirst ? refused(await pass()) : await pass()
    }
  }

  test.each(protocols)('is retried in every request of a member with the %s protocol', async (protocol) => {
    const { simulation, until, send, start, committed } = await consumerStage({ protocol })
    await send(3)
    const { ListOffsets, OffsetFetch, OffsetCommit, JoinGroup, SyncGroup, Heartbeat, ConsumerGroupHeartbeat } = apis
    for (const api of [ListOffsets, OffsetFetch, OffsetCommit, JoinGroup, SyncGroup, Heartbeat, ConsumerGroupHeartbeat])
      intercept<ApiMessage, ApiMessage>(api, failingOnce())
    interceptFetches(failingOnce())
    const { seen, errors } = await start('a')
    await until(() => seen.length === 3)
    await simulation.runFor(3000)
    expect([seen, errors, await committed()]).toEqual([numbers(3), [], [3]])
  })

  test('of one partition is retried by read()', async () => {
    const { kafka, run, send } = await consumerStage()
    await send(3)
    const fail = failingOnce()
    interceptFetches(async (request, pass) => ({ ...((await fail(request, pass)) as object), errorCode: 0 }))
    expect(await run(collect(kafka.read('orders', { until: 'end' })))).toHaveLength(3)
  })
})

describe.each(protocols)('a leave with the %s protocol', (protocol) => {
  test('is sent again when its connection was dropped silently', async () => {
    const { simulation, run, start, group } = await consumerStage({ protocol })
    const { consumer } = await start('a')
    await simulation.runFor(1000)
    simulation.network.dropSilently('a')
    await run(consumer.stop())
    expect((await group()).members).toEqual([])
  })

  test('is sent again while the coordinator loads', async () => {
    const { run, start, group } = await consumerStage({ protocol })
    const { consumer } = await start('a')
    let count = 0
    intercept<ApiMessage, ApiMessage>(
      protocol === 'classic' ? apis.LeaveGroup : apis.ConsumerGroupHeartbeat,
      async (_, pass) => (++count < 40 ? { errorCode: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS } : await pass()),
    )
    await run(consumer.stop())
    expect((await group()).members).toEqual([])
  })
})

test.each(protocols)('a commit on a connection that was given up does not undo a later one (%s)', async (protocol) => {
  const { simulation, until, send, start, committed } = await consumerStage({ protocol })
  let first: BrokerConnection | undefined
  intercept(apis.OffsetCommit, (_request, pass, connection) => {
    if (first === undefined) simulation.network.cut('a', 's1')
    first ??= connection
    return pass()
  })
  await send(1)
  const { seen } = await start('a')
  await until(() => first?.isOpen === false, 60_000)
  await simulation.runFor(100)
  // TCP backs off, so new connections work long before an old one sends its bytes again.
  const resends: (() => void)[] = []
  onTestFinished(replacing(SimulatedSocket, 'resend', (resend) => void resends.push(resend)))
  simulation.network.heal('a', 's1')
  await send(4)
  await until(() => seen.includes(4), 60_000)
  await simulation.runFor(5000)
  expect(await committed()).toEqual([5])
  for (const resend of resends) resend()
  await simulation.runFor(5000)
  expect(await committed()).toEqual([5])
})

import { describe, expect, test, vi } from 'vitest'
import type { BrokerId } from '../../../../../src/foundation/base/index.ts'
import { apis, ErrorCode } from '../../../../../src/foundation/protocol/index.ts'
import { turn } from '../../../../support/condition.ts'
import { harness, partitionImage } from '../harness.ts'

/** A broker whose controller answers only after `resume`. */
function withSlowController() {
  const broker = harness()
  const { coordination, time } = broker
  const { promise: resumed, resolve: resume } = Promise.withResolvers<void>()
  const { createTopics } = coordination.admin
  const creations = vi
    .spyOn(coordination.admin, 'createTopics')
    .mockImplementation((requests) => resumed.then(() => createTopics(requests)))
  vi.spyOn(coordination, 'allocateProducerIds').mockReturnValue(new Promise(() => undefined))
  vi.spyOn(coordination.admin, 'describeQuorum').mockReturnValue(new Promise(() => undefined))
  const within = async <T>(ms: number, answer: Promise<T>) => {
    await turn()
    time.advance(ms)
    return await Promise.race([answer, turn().then(() => 'waiting')])
  }
  const metadata = (...names: string[]) =>
    broker.ask(apis.Metadata, 12, { topics: names.map((name) => ({ name })), allowAutoTopicCreation: true })
  const findCoordinator = () => broker.ask(apis.FindCoordinator, 3, { key: 'a' })
  return { ...broker, resume, creations, within, metadata, findCoordinator }
}

const notAvailable = { errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE }

describe.each([{ cause: 'disk-full' }, { cause: 'no-controller', sinceMs: 0 }] as const)('with $cause', (outage) => {
  test('Metadata and FindCoordinator answer at once, and their topics are created later', async () => {
    const { coordination, within, metadata, findCoordinator, resume } = withSlowController()
    coordination.outage = outage
    const unknown = { topics: [{ errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION }] }
    expect(await within(50, metadata('new'))).toMatchObject(unknown)
    expect(await within(50, metadata('new'))).toMatchObject(unknown)
    expect(await within(50, findCoordinator())).toMatchObject(notAvailable)
    resume()
    await turn()
    expect(coordination.created.map(({ name }) => name)).toEqual(['new', '__consumer_offsets'])
  })

  test('FindCoordinator does not wait for a leader', async () => {
    const { coordination, within, findCoordinator } = withSlowController()
    coordination.outage = outage
    coordination.addTopic('__consumer_offsets', [partitionImage(0, { leader: -1 as BrokerId })])
    expect(await within(50, findCoordinator())).toMatchObject(notAvailable)
  })

  test('InitProducerId does not wait for a block of ids', async () => {
    const { coordination, within, ask } = withSlowController()
    coordination.outage = outage
    const answer = ask(apis.InitProducerId, 2, { transactionalId: null, transactionTimeoutMs: 1000 })
    expect(await within(50, answer)).toMatchObject({ errorCode: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS })
  })
})

test('creations do not pile up during an outage', async () => {
  const { coordination, within, metadata, creations } = withSlowController()
  coordination.outage = { cause: 'disk-full' }
  await within(50, metadata(...Array.from({ length: 1000 }, (_, i) => `topic-${i}`)))
  expect(await within(50, metadata('more'))).toMatchObject({
    topics: [{ errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION }],
  })
  expect(creations).toHaveBeenCalledTimes(1)
})

test('FindCoordinator does not wait for a coordinator that cannot load from an offline folder', async () => {
  const { coordination, groups, logDirectories, within, findCoordinator } = withSlowController()
  coordination.addTopic('__consumer_offsets')
  groups.answers.describeGroups = [{ ok: false, reason: 'not-coordinator', groupId: 'a' }]
  logDirectories.directories = [{ path: '/data', error: new Error('Disk full'), partitions: [], copies: [] }]
  expect(await within(50, findCoordinator())).toMatchObject(notAvailable)
})

test('a controller that is only slow is waited for, so a first client needs no retry', async () => {
  const { within, metadata, findCoordinator, resume } = withSlowController()
  const answers = Promise.all([metadata('new'), findCoordinator()])
  expect(await within(2000, answers)).toBe('waiting')
  resume()
  expect(await answers).toMatchObject([{ topics: [{ errorCode: 0 }] }, { errorCode: 0 }])
})

test.each([
  [2, [2], 'node 2 is unreachable since 1970-01-01T00:00:00.000Z; start it'],
  [5, [2, 3, 4, 5], 'nodes 2, 3, 4 and 5 are unreachable since 1970-01-01T00:00:00.000Z; start 2 of them'],
  [3, [2], undefined],
])('DescribeQuorum with %i voters, of which %j are not reached', async (voterCount, unreachedIds, text) => {
  const { coordination, services, within, ask } = withSlowController()
  coordination.outage = { cause: 'no-controller', sinceMs: 0 }
  vi.spyOn(services, 'voterReach').mockResolvedValue({ voterCount, unreachedIds })
  const topics = [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }]
  const refusal = expect.objectContaining({
    errorCode: ErrorCode.REQUEST_TIMED_OUT,
    errorMessage: `No majority: ${text}`,
  })
  expect(await within(50, ask(apis.DescribeQuorum, 2, { topics }))).toEqual(text === undefined ? 'waiting' : refusal)
})

// Test helpers, commands, console and metrics for consumer groups (KIP-848) and share groups.
import { Consumer } from '@platformatic/kafka'
import { describe, expect, onTestFinished, test } from 'vitest'
import type { Uuid } from '../../../../../src/foundation/base/index.ts'
import { apis } from '../../../../../src/foundation/protocol/index.ts'
import { type BrokerOptions, startBroker, startCluster, type TestHelpers } from '../../../../../src/index.ts'
import { type JobHandler, work } from '../../../../../src/queue.ts'
import { type RookeryContext, rookeryGlobalSetup, sharedBroker } from '../../../../../src/vitest.ts'
import { connect } from '../../../../support/clients/kafka-connection.ts'
import { callConsole } from '../../../../support/http/console.ts'
import { Scraped } from '../../../../support/http/scraped.ts'
import { rookeryInProcess } from '../../../../support/in-process/rookery-in-process.ts'

const inTime = { timeoutMs: 30_000 }
const longWait = { timeout: 30_000 }
const jobs = (...values: string[]) => values.map((value) => ({ value }))

async function started(options: BrokerOptions = {}) {
  const broker = await startBroker({ topics: ['jobs:2'], ...options })
  onTestFinished(() => broker.stop())
  const run = (line: string) => rookeryInProcess(...line.split(' '), '-b', broker.bootstrapServers)
  const output = async (line: string) => {
    const { code, stdout, stderr } = await run(line)
    expect(code, stderr).toBe(0)
    return stdout
  }
  const scrape = async () => Scraped.from(new URL(await broker.console()).host)
  return { broker, run, output, scrape }
}

/** Stop it before the broker stops. */
function startWorker({ bootstrapServers }: TestHelpers, handler: JobHandler = () => {}) {
  // The broker's letters are the subject here.
  return work({ bootstrapServers, topic: 'jobs', group: 'workers', deadLetters: false, onError: () => {} }, handler)
}

/** A member of the group `readers` that sends a heartbeat only when the test says so. */
async function steeredMember(broker: TestHelpers, memberId: string) {
  const client = await connect(broker.bootstrapServers)
  onTestFinished(() => client.close())
  await expect
    .poll(async () => (await client.request(apis.FindCoordinator, 3, { key: 'readers' })).errorCode, longWait)
    .toBe(0)
  let memberEpoch = 0
  let topicPartitions: { readonly topicId: Uuid; readonly partitions: readonly number[] }[] = []
  /** Reports the assignment of the last response as owned. */
  const heartbeat = () =>
    expect
      .poll(async () => {
        const fields = { memberId, memberEpoch, topicPartitions, rebalanceTimeoutMs: 300_000 }
        const request = { groupId: 'readers', subscribedTopicNames: ['jobs'], ...fields }
        const response = await client.request(apis.ConsumerGroupHeartbeat, 1, request)
        if (response.errorCode === 0) memberEpoch = response.memberEpoch
        topicPartitions = [...(response.assignment?.topicPartitions ?? topicPartitions)]
        return response.errorCode
      }, longWait)
      .toBe(0)
  await heartbeat()
  return heartbeat
}

describe('a group with the consumer protocol', () => {
  test('is Stable for waitForGroup only when its members have acknowledged their assignments', async () => {
    const { broker } = await started()
    const heartbeat = await steeredMember(broker, 'first')
    await expect(broker.waitForGroup('readers', 'Stable', { timeoutMs: 1 })).rejects.toThrow(
      'it is Reconciling with 1 member: first',
    )
    const stable = broker.waitForGroup('readers', 'Stable', { type: 'consumer', timeoutMs: 600_000 })
    await heartbeat()
    expect(await stable).toMatchObject({
      type: 'consumer',
      protocol: 'uniform',
      members: [{ memberId: 'first', assignment: [{ topic: 'jobs', partitions: [0, 1] }] }],
    })
    await expect(broker.waitForGroup('readers', 'Stable', { type: 'classic', timeoutMs: 1 })).rejects.toThrow(
      'its type is consumer, not classic',
    )
    await expect(broker.waitForGroup('readers', 'Stable', { type: 'queue' as never })).rejects.toThrow(
      "type must be one of classic, consumer, share, got 'queue'",
    )
  })

  test('shows the member that holds up its rebalance in the commands, the console and the metrics', async () => {
    const { broker, output, scrape } = await started()
    const first = await steeredMember(broker, 'first')
    await first()
    await steeredMember(broker, 'second')
    const text = await output('groups describe readers')
    expect(text).toMatch(/^readers: Reconciling, lag 0, 2 members, assignor uniform, type consumer, group epoch 3, /)
    expect(text).toMatch(/^first +\S+ +2 +jobs:0,1 +jobs:\d$/m)
    expect(text.match(/^The rebalance waits.*/gm)).toEqual([expect.stringMatching(/ first .* to release jobs:\d$/)])
    expect(await output('groups list')).toMatch(/^readers +Reconciling +consumer +- +consumer$/m)

    const tool = async (line: string) =>
      (
        await rookeryInProcess(
          'kafka-consumer-groups',
          ...line.split(' '),
          '--bootstrap-server',
          broker.bootstrapServers,
        )
      ).stdout
    expect(await tool('--list --type consumer --state')).toMatch(/^readers +Consumer +Reconciling/m)
    expect(await tool('--list --type classic')).not.toContain('readers')
    expect(await tool('--describe --group readers --members --verbose')).toMatch(/ 2 +2 +jobs:0,1 +3 +jobs:\d/)
    expect(await tool('--describe --group readers --state --verbose')).toMatch(/uniform +Reconciling +3 +3 +2/)

    const url = await broker.console()
    expect(await callConsole(url, 'group', { group: 'readers' })).toMatchObject({
      type: 'consumer',
      assignmentEpoch: 3,
      members: [{ holdsUpRebalance: true }, { holdsUpRebalance: false, partitions: [], targetPartitions: [{}] }],
    })
    expect((await callConsole(url, 'groups', { topic: 'jobs' })).rows).toMatchObject([{ groupId: 'readers' }])

    const seen = await scrape()
    const coordinator = 'kafka_server_group_coordinator_metrics'
    expect(seen.all(`${coordinator}_group_count`)).toEqual([0, 1, 0])
    expect(seen.sum(`${coordinator}_consumer_group_count`, { state: 'reconciling' })).toBe(1)
    expect(seen.sum('kafka_consumergroup_members', { consumergroup: 'readers' })).toBe(2)
  })

  test('catches up with a real client despite an injected fault, and again after reset()', async () => {
    const { broker, scrape } = await started()
    const consumer = new Consumer({
      clientId: 'reader',
      bootstrapBrokers: broker.brokers,
      groupId: 'readers',
      groupProtocol: 'consumer',
      maxWaitTime: 100,
    })
    onTestFinished(() => consumer.close(true))
    await broker.produce('jobs', jobs('a', 'b'))
    const fault = broker.faults.failNext({ api: 'ConsumerGroupHeartbeat', group: 'readers', error: 'NOT_COORDINATOR' })
    const stream = await consumer.consume({
      topics: ['jobs'],
      mode: 'committed',
      fallbackMode: 'earliest',
      autocommit: false,
    })
    stream.on('data', (message) => void Promise.resolve(message.commit()).catch(() => {}))
    await broker.waitForCatchUp('readers', inTime)
    expect(fault.hits).toBe(1)
    const seen = await scrape()
    expect(seen.sum('kafka_consumergroup_current_offset_sum', { consumergroup: 'readers' })).toBe(2)
    expect(seen.sum('kafka_consumergroup_lag', { consumergroup: 'readers' })).toBe(0)
    await broker.reset()
    await broker.waitForGroup('readers', 'Stable', { type: 'consumer', members: 1, ...inTime })
  })
})

describe('a queue', () => {
  const deadLetters: BrokerOptions = {
    topics: ['jobs:2', { name: 'dlq.jobs', configs: { 'errors.deadletterqueue.group.enable': 'true' } }],
    groups: { workers: { 'share.delivery.count.limit': 2, 'errors.deadletterqueue.topic.name': 'dlq.jobs' } },
  }

  test('has its records counted by state in the helpers and the metrics', async () => {
    const { broker, scrape } = await started(deadLetters)
    await broker.produce('jobs', jobs('slow', 'good', 'bad'))
    expect(await broker.queue('workers', 'jobs')).toMatchObject({ lag: 3, available: 3, acquired: 0 })
    await expect(broker.waitForQueue('workers', 'jobs', { timeoutMs: 1 })).rejects.toThrow(
      'Group workers did not finish jobs within 1 ms: jobs-0 has 3 records left (never read); there are no groups',
    )
    await expect(broker.queue('workers', 'job')).rejects.toMatchObject({ code: 'UNKNOWN_TOPIC' })

    const [begun, gate] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const worker = await startWorker(broker, async ({ valueText }) => {
      if (valueText === 'bad') throw new Error('bad job')
      begun.resolve()
      await gate.promise
    })
    onTestFinished(() => worker.stop({ timeoutMs: 0 }))
    await begun.promise
    const { members } = await broker.waitForGroup('workers', 'Stable', { type: 'share', ...inTime })
    expect(members).toMatchObject([{ assignment: [{ topic: 'jobs', partitions: [0, 1] }] }])
    expect(await broker.queue('workers', 'jobs')).toMatchObject({ lag: 3, available: 2, acquired: 1 })
    const labels = { sharegroup: 'workers', topic: 'jobs' }
    await expect.poll(async () => (await scrape()).sum('rookery_sharegroup_lag', labels), longWait).toBe(3)
    expect((await scrape()).sum('rookery_sharegroup_records_in_flight', labels)).toBe(1)

    gate.resolve()
    const finished = { lag: 0, accepted: 2, archived: 1, deadLettered: 1 }
    expect(await broker.waitForQueue('workers', 'jobs', inTime)).toMatchObject(finished)
    await broker.waitForCatchUp('workers', inTime)
    await worker.stop()
    expect(await broker.queue('workers', 'jobs')).toMatchObject(finished)
    const seen = await scrape()
    const ofGroups = 'kafka_server_sharegroupmetrics'
    expect(seen.all(`${ofGroups}_recordacknowledgementspersec_total`).slice(0, 3)).toEqual([2, 2, 0])
    expect(seen.sum(`${ofGroups}_deadletterqueuerecordcount_total`)).toBe(1)
    expect(seen.sum('kafka_server_sharepartitionmetrics_acquisitionlocktimeoutpersec_total')).toBe(0)
    expect(seen.sum('kafka_server_sharesessioncache_sharesessionscount')).not.toBeNaN()
    expect(seen.all('rookery_sharegroup_members')).toEqual([0])
    expect(seen.all('kafka_consumergroup_members')).toEqual([])
  })

  test('is listed, described, reset and deleted by the commands and the console', async () => {
    const { broker, run, output } = await started({ topics: ['jobs'] })
    await broker.produce('jobs', jobs('a', 'b', 'c'))
    const worker = await startWorker(broker)
    onTestFinished(() => worker.stop())
    await broker.waitForQueue('workers', 'jobs', inTime)
    expect((await run('groups reset-offsets workers --to 1 --execute')).stderr).toContain('has active members')
    expect(await output('groups describe workers')).toMatch(/rookery-queue@\S+ +\d+ +jobs:0$/m)
    await worker.stop()
    await broker.produce('jobs', jobs('d'))
    expect(await output('groups list')).toMatch(/^workers +Empty +share +1 +share$/m)
    expect(await output('groups describe workers')).toMatch(
      /lag 1, .*type share.*\n.*START OFFSET.*\njobs +0 +3 +4 +1\n$/,
    )

    await output('groups reset-offsets workers --shift-by -2 --execute')
    expect((await broker.queue('workers', 'jobs')).partitions).toMatchObject([{ startOffset: 1, lag: 3 }])
    const url = await broker.console()
    expect((await callConsole(url, 'groups', { topic: 'jobs' })).rows).toMatchObject([{ type: 'share', lag: 3 }])
    for (const [to, refusal] of [
      ['1800000000', 'beyond the end'],
      ['5', 'beyond the end'],
      ['2999-01-01', 'lies in the future'],
    ])
      await expect(callConsole(url, 'previewReset', { group: 'workers', to })).rejects.toThrow(refusal)
    const { resets: offsets } = await callConsole(url, 'previewReset', { group: 'workers', to: 'beginning' })
    await callConsole(url, 'resetOffsets', { group: 'workers', offsets })
    expect(await callConsole(url, 'group', { group: 'workers' })).toMatchObject({ lag: 4 })
    await output('groups delete workers --yes')
    await broker.waitForGroup('workers', 'Dead', inTime)
  })

  test('delivers a job again when the manual clock ends its lock, and keeps its declared settings in reset()', async () => {
    const groups = { workers: { 'share.record.lock.duration.ms': 20_000 } }
    const broker = await startBroker({ topics: ['jobs'], groups, clock: 'manual' })
    onTestFinished(() => broker.stop())
    const gate = Promise.withResolvers<void>()
    const options = { bootstrapServers: broker.bootstrapServers, topic: 'jobs', group: 'workers', onError: () => {} }
    await broker.reset()
    await broker.produce('jobs', jobs('a'))
    const stuck = await work(options, () => gate.promise)
    onTestFinished(() => stuck.stop({ timeoutMs: 0 }))
    await expect.poll(() => broker.queue('workers', 'jobs'), longWait).toMatchObject({ acquired: 1 })
    const counts: number[] = []
    const fault = broker.faults.failNext({ api: 'ShareGroupHeartbeat', group: 'workers', error: 'NOT_COORDINATOR' })
    const other = await work(options, (job) => void counts.push(job.deliveryCount))
    onTestFinished(() => other.stop({ timeoutMs: 0 }))
    await broker.clock.advance(20_000, { waitForJobs: false })
    await broker.waitForQueue('workers', 'jobs', inTime)
    expect(counts).toEqual([2])
    expect(fault.hits).toBe(1)
    gate.resolve()
  })

  test('is waited for on a cluster, and keeps its lag when its leader dies', async () => {
    const cluster = await startCluster({ topics: ['jobs:3'], groups: { workers: { 'share.delivery.count.limit': 2 } } })
    onTestFinished(() => cluster.stop())
    await cluster.produce(
      'jobs',
      [0, 1, 2].map((partition) => ({ value: 'job', partition })),
      inTime,
    )
    const worker = await startWorker(cluster, ({ partition, deliveryCount }) => {
      if (partition === 0 && deliveryCount <= 2) throw new Error('bad job')
    })
    onTestFinished(() => worker.stop())
    expect(await cluster.waitForQueue('workers', 'jobs', inTime)).toMatchObject({ lag: 0, acquired: 0 })
    await worker.stop()
    await cluster.produce('jobs', jobs('late'), inTime)
    await cluster.waitForInSync(inTime)
    await (await cluster.waitForLeader('jobs', 0, inTime)).kill()
    await expect.poll(async () => (await cluster.queue('workers', 'jobs', inTime)).lag, longWait).toBe(1)
  })

  test('is waited for on the shared broker of rookery/vitest', async () => {
    let context!: RookeryContext
    const provide = (_key: string, value: RookeryContext) => {
      context = value
    }
    onTestFinished(await rookeryGlobalSetup({ topics: ['jobs'] })({ provide, onTestsRerun: () => {} }))
    const broker = sharedBroker(context)
    await broker.produce('jobs', jobs('a'))
    expect(await broker.queue('workers', 'jobs')).toMatchObject({ lag: 1 })
    await using _worker = await startWorker(broker)
    expect(await broker.waitForQueue('workers', 'jobs', inTime)).toMatchObject({ accepted: 1 })
  })
})

test.each([
  [['workers'], 'groups: expected settings by group id'],
  [{ workers: { 'share.delivery.count.limt': 2 } }, /groups: workers: .*did you mean share.delivery.count.limit/],
  [{ workers: { 'share.delivery.count.limit': 'many' } }, 'groups: workers: share.delivery.count.limit=many'],
])('startBroker and startCluster reject the groups %j', async (groups, message) => {
  await expect(startBroker({ groups: groups as never })).rejects.toThrow(message)
  await expect(startCluster({ groups: groups as never })).rejects.toThrow(message)
})

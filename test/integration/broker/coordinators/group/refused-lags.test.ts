// A coordinator refuses single groups inside a response. No listing may take that for a group without offsets.
import { expect, onTestFinished, test } from 'vitest'
import {
  Cluster,
  describeTopicSettings,
  listGroupLags,
  listGroups,
  readersOf,
  summarizeOpenTransactions,
} from '../../../../../src/client/engine/index.ts'
import { connect } from '../../../../../src/client.ts'
import { createClientPlatform } from '../../../../../src/foundation/platform/index.ts'
import { startBroker } from '../../../../../src/index.ts'
import { work } from '../../../../../src/queue.ts'
import { rookeryInProcess } from '../../../../support/in-process/rookery-in-process.ts'

async function startWithGroups() {
  const broker = await startBroker({ topics: ['orders'] })
  onTestFinished(() => broker.stop())
  const { bootstrapServers } = broker
  await broker.produce('orders', [{ value: 'a' }, { value: 'b' }])
  const run = (line: string) => rookeryInProcess(...line.split(' '), '-b', bootstrapServers)
  for (const group of ['audit', 'billing', 'stock'])
    expect((await run(`groups reset-offsets ${group} --topic orders --to beginning --execute`)).code).toBe(0)
  const lags = async () => {
    const { code, stdout, stderr } = await run('groups list --json')
    return { code, lags: JSON.parse(stdout).map(({ lag }: { lag: number | null }) => lag), stderr }
  }
  return { broker, lags }
}

test('groups list divides a request that is too large, repeats a passing refusal, and reports a lasting one', async () => {
  const { broker, lags } = await startWithGroups()
  for (const error of ['MESSAGE_TOO_LARGE', 'COORDINATOR_LOAD_IN_PROGRESS'] as const) {
    const fault = broker.faults.failNext({ api: 'OffsetFetch', error })
    expect([await lags(), fault.hits]).toEqual([{ code: 0, lags: [2, 2, 2], stderr: '' }, 1])
  }
  for (const error of ['MESSAGE_TOO_LARGE', 'NOT_COORDINATOR', 'GROUP_AUTHORIZATION_FAILED'] as const) {
    const fault = broker.faults.failNext({ api: 'OffsetFetch', group: 'billing', error, times: 100 })
    const stderr = expect.stringMatching(`The lag of 1 group is unknown \\(billing\\): .*${error}`)
    expect(await lags()).toEqual({ code: 0, lags: [2, null, 2], stderr })
    fault.remove()
  }
})

test('a share group and a reader without commits are reported too if they are refused', async () => {
  await using broker = await startBroker({ topics: ['orders'] })
  const { bootstrapServers } = broker
  await using _worker = await work({ bootstrapServers, topic: 'orders', group: 'workers' }, () => undefined)
  await using kafka = await connect({ bootstrapServers })
  await kafka.consume({ group: 'readers', topics: 'orders' }, () => undefined)
  const cluster = await Cluster.connect({ platform: createClientPlatform(), bootstrapServers, timeoutMs: 60_000 })
  onTestFinished(() => cluster.close())
  const error = 'UNKNOWN_SERVER_ERROR'
  broker.faults.failNext({ api: 'DescribeShareGroupOffsets', error })
  const problem = expect.stringContaining(error)
  expect(await listGroupLags(cluster)).toContainEqual(expect.objectContaining({ groupId: 'workers', problem }))
  for (const api of ['DescribeGroups', 'ConsumerGroupDescribe'] as const) broker.faults.failNext({ api, error })
  expect(await readersOf(cluster, 'other', await listGroups(cluster))).toMatchObject([{ groupId: 'readers', problem }])
})

test('a refusal of open transactions or of settings is not taken for their absence', async () => {
  await using broker = await startBroker({ topics: ['orders'] })
  const { bootstrapServers } = broker
  await using kafka = await connect({ bootstrapServers })
  const cluster = await Cluster.connect({ platform: createClientPlatform(), bootstrapServers, timeoutMs: 60_000 })
  onTestFinished(() => cluster.close())
  const error = 'UNKNOWN_SERVER_ERROR'
  broker.faults.failNext({ api: 'DescribeConfigs', error })
  await expect(describeTopicSettings(cluster, ['orders'], null)).rejects.toThrow(error)
  await kafka.transaction(async (transaction) => {
    await transaction.send('orders', { value: 1 })
    broker.faults.failNext({ api: 'DescribeTransactions', error })
    expect(await summarizeOpenTransactions(cluster)).toEqual({
      transactions: [],
      problems: [expect.stringContaining(error)],
    })
  })
})

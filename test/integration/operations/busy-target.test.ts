/** Applications use the target after a restore or a refill has looked at it. */
import { describe, expect, onTestFinished, test } from 'vitest'
import { type Cluster, commitOffsets, describeTopicSettings, fetchCommitted } from '../../../src/client/engine/index.ts'
import { createRealPlatform, openObjectStore } from '../../../src/foundation/platform/index.ts'
import { apis } from '../../../src/foundation/protocol/index.ts'
import { type Broker, startBroker } from '../../../src/index.ts'
import { restore } from '../../../src/operations/backup/index.ts'
import { logsInDirectories, planRefill, refill } from '../../../src/operations/refill/index.ts'
import { rookeryInProcess } from '../../support/in-process/rookery-in-process.ts'
import { clientOf } from '../../support/storage/mirrors.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

const inTime = { timeoutMs: 60_000 }

async function write(broker: Broker, values: string, partition = 0): Promise<void> {
  for (const value of values) await broker.produce('orders', { value, partition }, inTime)
}

async function contents(broker: Broker, partition = 0): Promise<string> {
  return (await broker.records('orders', { partition, ...inTime })).map(({ valueText }) => valueText).join('')
}

/** A directory with the `data` and a `backup` of a broker that had abc in partition 0, and nothing in partition 1. */
async function formerCluster(): Promise<string> {
  const folder = await temporaryFolder()
  onTestFinished(() => folder[Symbol.asyncDispose]())
  await using broker = await startBroker({ storage: `${folder.path}/data`, topics: ['orders:2'] })
  await write(broker, 'abc')
  const backup = await rookeryInProcess('backup', '--to', `${folder.path}/backup`, '-b', broker.bootstrapServers)
  expect(backup.code, backup.stderr).toBe(0)
  return folder.path
}

/** A client that runs `overtake` just before its first change of settings. */
async function overtakenClient(broker: Broker, overtake: () => Promise<void>): Promise<Cluster> {
  const client = await clientOf(broker)
  const connection = await client.any()
  const call = connection.call.bind(connection)
  connection.call = async (api, request, ...rest) => {
    if (api.key === apis.IncrementalAlterConfigs.key && !Reflect.get(request, 'validateOnly')) {
      connection.call = call
      await overtake()
    }
    return await call(api, request, ...rest)
  }
  client.any = async () => connection
  return client
}

const commands = {
  async restore(target: Cluster, path: string) {
    const store = await openObjectStore(createRealPlatform(), `${path}/backup`)
    onTestFinished(() => store.close())
    await restore({ target, store, topics: [], verifies: true, keepsRecords: true, onNotice: () => {} })
  },
  async refill(target: Cluster, path: string) {
    const logs = await logsInDirectories(createRealPlatform(), [`${path}/data`])
    await refill(await planRefill({ target, logs, topics: [] }), { target })
  },
}

describe.for(['restore', 'refill'] as const)('a %s into an empty topic', (name) => {
  test('fails and leaves the topic as it was, if a producer writes first', async () => {
    const path = await formerCluster()
    await using broker = await startBroker({ topics: ['orders:2'] })
    const target = await overtakenClient(broker, () => write(broker, 'X'))
    const settings = () => describeTopicSettings(target, ['orders'], null)
    const before = await settings()
    const outcome = await commands[name](target, path).then(() => 'complete', String)
    expect([outcome, await contents(broker)]).toEqual([expect.stringContaining('orders-0 was written'), 'X'])
    expect(await settings()).toEqual(before)
    await write(broker, 'Y')
  })

  test('fills it if nobody writes', async () => {
    await using broker = await startBroker({ topics: ['orders:2'] })
    await commands[name](await clientOf(broker), await formerCluster())
    expect(await contents(broker)).toBe('abc')
  })
})

test('a refill goes on beside a producer whose partition lacks nothing', async () => {
  await using broker = await startBroker({ topics: ['orders:2'] })
  await commands.refill(await overtakenClient(broker, () => write(broker, 'X', 1)), await formerCluster())
  expect([await contents(broker), await contents(broker, 1)]).toEqual(['abc', 'X'])
})

test('a refill keeps an offset that a group has committed since the plan', async () => {
  const commit = (client: Cluster, groupId: string, offset: number) =>
    commitOffsets(client, groupId, [{ topic: 'orders', partition: 0, offset, metadata: '' }])
  const path = await formerCluster()
  await using broker = await startBroker()
  const target = await clientOf(broker)
  await commands.refill(target, path)
  {
    await using former = await startBroker({ storage: `${path}/data` })
    for (const groupId of ['billing', 'shipping']) await commit(await clientOf(former), groupId, 1)
  }
  const logs = await logsInDirectories(createRealPlatform(), [`${path}/data`])
  const plan = await planRefill({ target, logs, topics: [] })
  await commit(target, 'billing', 3)
  await refill(plan, { target })
  expect(await fetchCommitted(target, 'billing')).toMatchObject([{ committedOffset: 3 }])
  expect(await fetchCommitted(target, 'shipping')).toMatchObject([{ committedOffset: 1 }])
})

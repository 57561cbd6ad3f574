/** Commands that read before they change something. Their bootstrap server is node 1. */
import { afterEach, expect, test, vi } from 'vitest'
import { remove as deleteQuotas } from '../../../src/cli/commands/quotas.ts'
import { abort } from '../../../src/cli/commands/transactions.ts'
import { add as addUser } from '../../../src/cli/commands/users.ts'
import { retentionWarnings } from '../../../src/client/engine/admin/retention-warnings.ts'
import { alterQuotas, Cluster, listQuotas, setPassword } from '../../../src/client/engine/index.ts'
import { replaceFile } from '../../../src/foundation/platform/index.ts'
import { logsAtBrokers, planDiscard } from '../../../src/operations/refill/index.ts'
import { onStage, type Stage, transactions } from '../cluster/stale/stage.ts'

const options = { timeout: 30, json: true, yes: true }

afterEach(() => void vi.restoreAllMocks())

function connect({ platform }: Stage, id: number): Promise<Cluster> {
  return Cluster.connect({ platform, bootstrapServers: `n${id}`, timeoutMs: 30_000 })
}

async function outputOf(s: Stage, command: () => Promise<void>): Promise<unknown> {
  const cluster = await connect(s, 1)
  vi.spyOn(Cluster, 'connect').mockResolvedValueOnce(cluster)
  const write = vi.spyOn(process.stdout, 'write').mockReturnValue(true)
  await command()
  return JSON.parse(String(write.mock.lastCall?.[0]))
}

const withLateNode = (script: (s: Stage, admin: Cluster) => Promise<void>) =>
  onStage({ voterIds: [4] }, async (s) => {
    const admin = await connect(s, 2)
    // Any other broker may be the late one.
    admin.controller = () => admin.any()
    s.network.delay('n4', 'n1', 500)
    await script(s, admin)
  })

test('transactions abort finds a transaction that a replaced coordinator lacks', () =>
  onStage({}, async (s) => {
    await s.create('t', [2, 3, 1])
    await s.placeCoordinator(transactions, 1)
    const producer = await s.newProducer('shop')
    s.cutOff(1)
    await s.wait(16_000)
    await s.write('t', 'a', { producer, version: 12 })
    expect(await outputOf(s, () => abort(['shop'], { ...options, idle: 0 }))).toMatchObject([{ aborted: true }])
  }))

test('quotas delete also deletes a quota that a late broker lacks', () =>
  withLateNode(async (s, admin) => {
    await alterQuotas(admin, { user: 'app' }, new Map([['producer_byte_rate', 1000]]))
    await s.wait(3000)
    await alterQuotas(admin, { user: 'app' }, new Map([['consumer_byte_rate', 1000]]))
    await outputOf(s, () => deleteQuotas({ ...options, user: 'app' }))
    await s.wait(3000)
    expect(await listQuotas(admin, { user: 'app' }, { strict: true })).toEqual([])
  }))

test('users add does not take a user that a late broker lacks for a new one', () =>
  withLateNode(async (s, admin) => {
    const credential = { mechanism: 'SCRAM-SHA-256', password: 'secret', iterations: 4096 } as const
    await setPassword(admin, { name: 'app', ...credential })
    expect(await outputOf(s, () => addUser('app', { ...options, ...credential }))).toMatchObject({ isNew: false })
  }))

test('the warning of a shorter retention counts the records that a replaced leader lacks', () =>
  onStage({}, async (s) => {
    await s.create('t', [1, 2, 3])
    s.cutOff(1)
    await s.wait(16_000)
    await s.write('t', 'a b')
    await s.wait(2000)
    const change = { operation: 'set', key: 'retention.ms', value: '1000' } as const
    expect(await retentionWarnings(await connect(s, 1), [{ kind: 'topic', name: 't' }], [change])).toEqual([
      'retention.ms=1000 would delete up to 2 records of t',
    ])
  }))

test('strays discard on the last node warns, and chooses only a log whose records that node serves', () =>
  onStage({}, async (s) => {
    const { files } = s.cluster.host(1).platform
    for (const topic of ['gone', 'live']) {
      await s.create(topic, [1, 2, 3])
      await s.write(topic, 'a b')
      const stray = `/data/${topic}-0.${'a'.repeat(32)}-stray`
      await files.makeDirectory(stray)
      for (const name of ['partition.metadata', `${'0'.repeat(20)}.log`])
        await replaceFile(files, stray, name, (await files.readFile(`/data/${topic}-0/${name}`, 2 ** 24))!)
    }
    await s.delete('gone')
    await s.wait(1000)
    s.cluster.kill([2, 3])
    await s.wait(20_000)
    const [target, onWarning] = [await connect(s, 1), vi.fn()]
    const plan = await planDiscard({
      ...(await logsAtBrokers(target, [1])),
      target,
      topics: [],
      acceptsLoss: false,
      onWarning,
    })
    expect(plan.map(({ log, isChosen }) => `${log.topic} ${isChosen}`)).toEqual(['gone false', 'live true'])
    expect(onWarning).toHaveBeenCalledWith(expect.stringContaining('may be cut off'))
  }))

/** Commands beside a node that is cut off, an election, or a mirror that returns late. */
import { describe, expect, test } from 'vitest'
import { createAcls, deleteAcls, listAcls } from '../../../../src/client/engine/admin/acls/index.ts'
import {
  alterTopicSettings,
  commitOffsets,
  deleteRecords,
  deleteTopics,
  describeQuorum,
  describeTopicSettings,
  fetchCommitted,
  listAllGroups,
  parseFroms,
  planReset,
  removeVoter,
} from '../../../../src/client/engine/index.ts'
import { apis, ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import { Backup, restore } from '../../../../src/operations/backup/index.ts'
import { describeTopics, ensureTopics, promotionFence } from '../../../../src/operations/copy/index.ts'
import { finishMove, forcePromotion, Mirror, mirrorStatus, promote } from '../../../../src/operations/mirror/index.ts'
import { confirmLayout, readLayout } from '../../../../src/operations/rebalance/index.ts'
import { type CutStage, onCutStage } from '../../client/api/cut-stage.ts'
import { faultyStore, type Objects } from '../../operations/copies/faulty-store.ts'

const ignore = () => undefined
const orders = { topic: 'orders', partition: 0 }
const at = (offset: number) => [{ ...orders, offset, metadata: '' }]

function backupsOf({ tool, platformOf, startSite }: CutStage) {
  const objects: Objects = new Map()
  const common = { store: faultyStore(objects, platformOf('operator'), () => false), topics: [], onNotice: ignore }
  return {
    objects,
    backUp: async (servers?: string) =>
      (await Backup.open({ ...common, source: await tool(servers), keepMs: 5000 })).once(),
    restoreAll: async () => {
      await startSite('t', 1)
      await restore({ ...common, target: await tool('t1'), verifies: true, keepsRecords: true })
    },
  }
}

async function mirrorsOf({ tool, startSite, wait }: CutStage) {
  await startSite('t', 1)
  const clusters = async (host?: string) => ({ source: await tool(undefined, host), target: await tool('t1', host) })
  return {
    clusters,
    run: async (acls = false) => {
      const mirror = await Mirror.open({ ...(await clusters('mirror')), topics: [], acls, onNotice: ignore })
      void mirror.run()
      await wait(5000)
      return mirror
    },
    promoteAll: async () => {
      const both = await clusters()
      await promote(await Mirror.open({ ...both, topics: [], onNotice: ignore }), both, ignore)
    },
  }
}

describe('while the first bootstrap server is cut off from its cluster', () => {
  test.each(['s1,s2,s3', 's1'])('a backup of %s has the new records and topics', (servers) =>
    onCutStage(async (stage) => {
      const { backUp, restoreAll } = backupsOf(stage)
      await stage.write('a')
      await stage.cutOff()
      await stage.write('bc')
      await stage.create('news', [2, 3])
      await stage.write('d', 'news')
      await backUp(servers)
      await restoreAll()
      expect([await stage.read('orders', 't1'), await stage.read('news', 't1')]).toEqual(['abc', 'd'])
    }),
  )

  test.each(['has grown', 'was created again'])(
    'a backup that reaches only that node fails, and keeps a topic that %s',
    (change) =>
      onCutStage(async (stage) => {
        const { objects, backUp, restoreAll } = backupsOf(stage)
        await stage.write('a')
        await stage.cutOff()
        if (change !== 'has grown') {
          await deleteTopics(stage.admin, ['orders'])
          await stage.create('orders', [2, 3])
        }
        await stage.write('bc')
        await backUp('s2')
        const keys = [...objects.keys()]
        stage.network.partition(['operator'], ['s2', 's3'])
        for (let run = 0; run < 2; run++) await expect(backUp()).rejects.toThrow('brokers 2, 3 do not answer')
        expect([...objects.keys()]).toEqual(expect.arrayContaining(keys))
        await restoreAll()
        expect(await stage.read('orders', 't1')).toBe(await stage.read())
      }),
  )

  test('a first backup that reaches only that node fails, but can be restored', () =>
    onCutStage(async (stage) => {
      const { backUp, restoreAll } = backupsOf(stage)
      await stage.write('ab')
      await stage.cutOff()
      stage.network.partition(['operator'], ['s2', 's3'])
      await expect(backUp()).rejects.toThrow('Its records of 1 topic are saved')
      await restoreAll()
      expect(await stage.read('orders', 't1')).toBe('ab')
    }))

  test('promote copies all records, and finish finds a late one', () =>
    onCutStage(async (stage) => {
      const { clusters, promoteAll } = await mirrorsOf(stage)
      await stage.write('a')
      await stage.cutOff()
      await stage.write('bc')
      await promoteAll()
      expect(await stage.read('orders', 't1')).toBe('abc')
      await stage.write('d')
      await expect(finishMove(await clusters(), [], {})).rejects.toThrow('1 late record')
    }))

  test('promote refuses if it reaches only that node', () =>
    onCutStage(async (stage) => {
      const { promoteAll } = await mirrorsOf(stage)
      await stage.cutOff()
      stage.network.partition(['operator'], ['s2', 's3'])
      await expect(promoteAll()).rejects.toThrow('may be cut off')
    }))

  test('a running mirror goes on, and the status of a stopped one shows its lag', () =>
    onCutStage(async (stage) => {
      const { run, clusters } = await mirrorsOf(stage)
      const mirror = await run()
      await stage.cutOff()
      await stage.write('ab')
      await stage.until(async () => (await stage.read('orders', 't1')) === 'ab', 3000)
      mirror.stop()
      await stage.write('c')
      const { source, target } = await clusters()
      expect((await mirrorStatus(source, target, [])).topics).toMatchObject([{ lag: 1 }])
    }))

  test.each([true, false])(
    'a mirror does not restore a revoked ACL (it reaches the other nodes: %s)',
    (reachesOthers) =>
      onCutStage(
        async (stage) => {
          const { run } = await mirrorsOf(stage)
          const acl = {
            permission: 'allow',
            principal: 'User:eve',
            host: '*',
            operation: 'read',
            resourceType: 'topic',
            patternType: 'literal',
            resourceName: 'pay',
          } as const
          await createAcls(stage.admin, [acl])
          await stage.wait(500)
          await stage.cutOff()
          await deleteAcls(stage.admin, [acl])
          if (!reachesOthers) stage.network.partition(['mirror'], ['s2', 's3'])
          await run(true)
          expect(await listAcls(await stage.tool('t1'), [{}])).toEqual([])
        },
        ['authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer', 'super.users=User:ANONYMOUS'],
      ),
  )

  test('the plans of a drain and of a reset know the new topics and records', () =>
    onCutStage(async ({ cutOff, create, write, tool }) => {
      await cutOff()
      await create('news', [3])
      await write('ab')
      expect(await planReset(await tool(), 'billing', ['orders'], parseFroms('--to', 'end', 0))).toMatchObject([
        { newOffset: 2 },
      ])
      expect((await readLayout(await tool(), null)).partitions.map(({ topic }) => topic)).toContain('news')
    }))
})

test('a drain believes the only broker that it reaches, unless that broker is cut off', () =>
  onCutStage(async ({ network, tool, cutOff }) => {
    network.partition(['operator'], ['s2', 's3'])
    await confirmLayout(await tool('s1'))
    await cutOff()
    await expect(confirmLayout(await tool('s1'))).rejects.toThrow('may be cut off')
  }))

test('a mirror that reaches only one broker copies a new topic', () =>
  onCutStage(async (stage) => {
    stage.network.partition(['mirror'], ['s2', 's3'])
    await (await mirrorsOf(stage)).run()
    await stage.create('news', [1])
    await stage.write('a', 'news')
    await stage.wait(20_000)
    expect(await stage.read('news', 't1')).toBe('a')
  }))

test('a mirror that reaches only one broker copies settings, and reports records that it has missed', () =>
  onCutStage(async (stage) => {
    const { run } = await mirrorsOf(stage)
    await stage.write('a')
    const first = await run()
    first.stop()
    await stage.wait(5000)
    await stage.write('bcd')
    await deleteRecords(stage.admin, [{ ...orders, beforeOffset: 3 }])
    stage.network.partition(['mirror'], ['s2', 's3'])
    const mirror = await run()
    await alterTopicSettings(stage.admin, new Map([['orders', new Map([['retention.ms', '-1']])]]), ignore)
    const target = await stage.tool('t1')
    const retention = async () => (await describeTopicSettings(target, ['orders'], null))[0]!.own.get('retention.ms')
    await stage.until(async () => (await retention()) === '-1')
    expect(mirror.follower.partitions[0]!.stop).toBeDefined()
  }))

test('a mirror that reaches only a cut-off broker adds topics and partitions, also after a deletion, but no settings', () =>
  onCutStage(async (stage) => {
    await stage.create('gone', [1])
    await (await mirrorsOf(stage)).run()
    stage.network.partition(['mirror'], ['s1', 's2', 's3'])
    await deleteTopics(stage.admin, ['gone'])
    await alterTopicSettings(stage.admin, new Map([['orders', new Map([['retention.ms', '-1']])]]), ignore)
    const topics = [{ name: 'orders', count: 2, assignments: null }]
    await (await stage.admin.any()).call(apis.CreatePartitions, { topics, timeoutMs: 5000, validateOnly: false })
    await stage.create('news', [1])
    await stage.write('a', 'news')
    await stage.cutOff()
    stage.network.healAll()
    stage.network.partition(['mirror', 's1'], ['s2', 's3'])
    await stage.wait(90_000)
    const target = await stage.tool('t1')
    expect(await stage.read('news', 't1')).toBe('a')
    expect((await target.refresh(['orders'])).topics[0]!.partitions).toHaveLength(2)
    expect((await describeTopicSettings(target, ['orders'], null))[0]!.own.get('retention.ms')).toBe('604800000')
  }))

test('a mirror does not take a topic for deleted that a cut-off broker lacks', () =>
  onCutStage(async (stage) => {
    await stage.cutOff()
    await stage.create('news', [2, 3])
    const mirror = await (await mirrorsOf(stage)).run()
    stage.network.partition(['mirror'], ['s2', 's3'])
    await stage.wait(90_000)
    expect([mirror.pairs.length, mirror.orphans]).toEqual([2, []])
  }))

test('a mirror leaves a former leader that falls behind', () =>
  onCutStage(async (stage) => {
    const { leaderId } = (await describeQuorum(stage.admin))!
    const [former, next] = [1, 2, 3].filter((id) => id !== leaderId)
    await stage.elect('orders', former!)
    await (await mirrorsOf(stage)).run()
    await stage.elect('orders', next!)
    await stage.wait(2000)
    stage.network.partition([`s${former}`], [`s${next}`])
    await stage.write('ab')
    await stage.until(async () => (await stage.read('orders', 't1')) === 'ab', 3000)
  }))

describe('after a promotion', () => {
  test('a mirror that returns deletes no records', () =>
    onCutStage(async (stage) => {
      await stage.write('abc')
      await (await mirrorsOf(stage)).run()
      stage.network.partition(['mirror'], ['t1'])
      await forcePromotion(await stage.tool('t1'), [])
      await deleteRecords(stage.admin, [{ ...orders, beforeOffset: 3 }])
      await stage.wait(5000)
      stage.network.healAll()
      await stage.wait(20_000)
      expect(await stage.read('orders', 't1')).toBe('abc')
    }))

  test('a mirror sets no group back', () =>
    onCutStage(async (stage) => {
      const { run, promoteAll } = await mirrorsOf(stage)
      await stage.write('abc')
      const mirror = await run()
      mirror.stop()
      await commitOffsets(stage.admin, 'billing', at(1))
      const old = await mirror.readGroups()
      await commitOffsets(stage.admin, 'billing', at(3))
      await promoteAll()
      await expect(mirror.copyGroups(old, 'offsets')).rejects.toThrow('promotion')
      expect(await fetchCommitted(await stage.tool('t1'), 'billing')).toMatchObject([{ committedOffset: 3 }])
    }))

  test('a mirror adds no partition', () =>
    onCutStage(async (stage) => {
      const { run, promoteAll } = await mirrorsOf(stage)
      const mirror = await run()
      mirror.stop()
      const target = await stage.tool('t1')
      const [following] = (await describeTopics(target, (name) => name === 'orders')).topics
      await promoteAll()
      const wanted = [{ name: 'orders', partitionCount: 2, settings: new Map() }]
      const growing = ensureTopics(target, wanted, new Map([['orders', following!]]), promotionFence('promoting'))
      await expect(growing).rejects.toThrow('promotion')
      expect((await target.refresh(['orders'])).topics[0]!.partitions).toHaveLength(1)
    }))

  test("the broker refuses a mirror's requests that were already under way", () =>
    onCutStage(async (stage) => {
      await stage.write('abc')
      await (await mirrorsOf(stage)).promoteAll()
      const target = await stage.tool('t1')
      const fence = async () => [{ topic: 'orders', lastState: 'promoting' }]
      const fenced = { errorCode: ErrorCode.FENCED_STATE_EPOCH }
      await expect(deleteRecords(target, [{ ...orders, beforeOffset: 3 }], fence)).rejects.toMatchObject(fenced)
      await expect(commitOffsets(target, 'billing', at(1), fence)).rejects.toMatchObject(fenced)
      await alterTopicSettings(target, new Map([['orders', new Map([['retention.ms', '1']])]]), ignore, false, fence)
      expect((await describeTopicSettings(target, ['orders'], null))[0]!.own.get('retention.ms')).toBe('604800000')
    }))
})

test('a listing has a group whose coordinator moves at any moment of it', () =>
  onCutStage(async ({ admin, tool, network, elect, wait }) => {
    await commitOffsets(admin, 'billing', at(0))
    for (const node of ['s1', 's2', 's3']) network.delay('operator', node, 80)
    const cluster = await tool()
    for (let delayMs = 0; delayMs < 800; delayMs += 40) {
      await elect('__consumer_offsets', 3)
      await wait(500)
      const [groups] = await Promise.all([
        listAllGroups(cluster),
        wait(delayMs).then(() => elect('__consumer_offsets', 1)),
      ])
      expect(groups).toMatchObject([{ groupId: 'billing' }])
    }
  }))

test.each(['leader', 'follower'])("a healthy voter is not removed just after the death of the quorum's %s", (role) =>
  onCutStage(async ({ admin, tool, network, wait }) => {
    const { leaderId, voters } = (await describeQuorum(admin))!
    const dead = voters.find(({ id }) => (id === leaderId) === (role === 'leader'))!
    const [staying, leaving] = voters.filter((each) => each !== dead)
    const cluster = await tool(`s${staying!.id}`)
    network.partition([`s${dead.id}`], [`s${staying!.id}`, `s${leaving!.id}`])
    await wait(100)
    await describeQuorum(cluster)
    await expect(removeVoter(cluster, { id: leaving!.id, directoryId: leaving!.directoryId! })).rejects.toThrow(
      'majority',
    )
    await wait(5000)
    expect((await describeQuorum(cluster))?.voters).toHaveLength(3)
  }),
)

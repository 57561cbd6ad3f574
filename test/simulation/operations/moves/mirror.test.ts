import { describe, expect, test } from 'vitest'
import { alterQuotas, listQuotas } from '../../../../src/client/engine/index.ts'
import { apis, ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import { mirrorSettingsOf } from '../../../../src/operations/copy/index.ts'
import { conflictOf } from '../../../../src/operations/mirror/conflicts.ts'
import { promote } from '../../../../src/operations/mirror/index.ts'
import { bug, ignore, type Move, onMove } from './move.ts'
import { mentions } from './wire.ts'

const timedOut = ErrorCode.REQUEST_TIMED_OUT
const otherSource = `other/${'A'.repeat(21)}Q`

describe('a mirror', () => {
  test('blocks only the new topic that the target refuses, and that stops a promotion', () =>
    onMove(async ({ from, to, open, clusters }) => {
      const mirror = await open()
      for (const name of ['bad', 'news']) await from.create(name)
      to.wire.fail(apis.CreateTopics, timedOut, mentions('bad'))
      await expect(mirror.sync()).rejects.toMatchObject({ errorCode: timedOut })
      to.wire.fail(apis.CreateTopics, ErrorCode.POLICY_VIOLATION, mentions('bad'))
      await mirror.sync()
      expect([...mirror.blocked.keys()]).toEqual(['bad'])
      expect(mirror.pairs.map(({ relation }) => relation)).toEqual(['missing', 'following', 'following'])
      await expect(promote(mirror, clusters, ignore)).rejects.toThrow('POLICY_VIOLATION')
    }))

  test('waits until the broker that it asks knows a new copy', () =>
    onMove(async ({ to, open, pass }) => {
      const heal = to.wire.edit(apis.Metadata, (response) => Object.assign(response, { topics: [] }))
      const [mirror] = await Promise.all([open(), pass(500).then(heal)])
      expect(mirror.pairs).toMatchObject([{ relation: 'following' }])
    }))

  test('clears the offsets of an earlier move from a topic that it takes over', () =>
    onMove(async ({ to, open }) => {
      await to.create('orders', { 'mirror.source': otherSource, 'mirror.state': 'promoted' })
      await to.set('orders', { 'mirror.promoted.offsets': '0', 'mirror.finished.offsets': '0' })
      await open()
      expect(mirrorSettingsOf(await to.describe())).toMatchObject({
        state: 'following',
        promotedOffsets: [],
        finishedOffsets: [],
      })
    }))

  test("refuses another cluster's copy and a topic with more partitions, and adopts nothing unchecked", () =>
    onMove(async ({ from, to, clusters, pairs }) => {
      for (const name of ['copied', 'wide']) await from.create(name)
      await to.create('copied', { 'mirror.source': otherSource, 'mirror.state': 'following' })
      await to.create('wide', {}, 2)
      await to.create('orders')
      await to.write('x')
      const [copied, own, wide] = await pairs()
      expect((await conflictOf(clusters, copied!))?.effect).toContain('is a copy from another cluster')
      expect((await conflictOf(clusters, wide!))?.effect).toContain('has 2 partitions in the target and 1')
      from.wire.fail(apis.Fetch, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
      await expect(conflictOf({ ...clusters, adopts: true }, own!)).rejects.toThrow('TOPIC_AUTHORIZATION_FAILED')
    }))

  test('reports groups without a coordinator and goes on, but ends at a bug', () =>
    onMove(async ({ from, open, pass, notices }) => {
      await from.commit('billing', 1)
      const mirror = await open()
      from.wire.edit(apis.Metadata, ({ topics }) => {
        for (const { name, partitions } of topics) if (name === '__consumer_offsets') partitions[0]!.leaderId = -1
      })
      const ended = mirror.run().catch((error: unknown) => error)
      await pass(3000)
      expect(notices).toEqual([expect.stringContaining('The groups in __consumer_offsets-0')])
      from.wire.fail(apis.ListGroups, bug)
      expect(await ended).toBe(bug)
    }))

  test('appends batches with a hole only after the note, unless the target refuses that note', () =>
    onMove(async ({ from, to, open, notices }) => {
      await from.set('orders', { 'cleanup.policy': 'compact' })
      from.wire.compactAway(0)
      const copy = async (error: number | Error) => {
        const { follower } = await open()
        const heal = to.wire.fail(apis.IncrementalAlterConfigs, error)
        await follower.whileRunning(() => follower.catchUp(new Map([['orders-0', 3]]))).finally(heal)
      }
      await expect(copy(bug)).rejects.toBe(bug)
      await expect(copy(timedOut)).rejects.toThrow('has stalled')
      expect(await to.endOf()).toBe(0)
      await copy(ErrorCode.POLICY_VIOLATION)
      expect(notices).toEqual([expect.stringContaining('A forced promotion will not know')])
      expect(await to.endOf()).toBe(3)
    }))
})

describe('copied quotas', () => {
  const setQuota = ({ source }: Move, value: number | null) =>
    alterQuotas(source, { user: 'ann' }, new Map([['producer_byte_rate', value]]))

  test('stay if the source has lost them with all of its topics', () =>
    onMove(async (move) => {
      await setQuota(move, 1000)
      const mirror = await move.open({ quotas: true })
      await setQuota(move, null)
      await move.from.delete('orders')
      await mirror.sync()
      expect(await listQuotas(move.target, {}, { strict: false })).toHaveLength(1)
    }))

  test('do not stop a later mirror that may not read them', () =>
    onMove(async (move) => {
      await setQuota(move, 1000)
      await move.open({ quotas: true })
      move.from.wire.fail(apis.DescribeClientQuotas, ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
      await move.open()
      expect(move.notices).toEqual([expect.stringContaining('with --quotas is not kept in step')])
      move.from.wire.fail(apis.DescribeClientQuotas, bug)
      await expect(move.open()).rejects.toBe(bug)
    }))
})

describe('a promotion', () => {
  test('does not go on while the target shows a copy as following', () =>
    onMove(async ({ to, promoteAll }) => {
      to.wire.edit(apis.DescribeConfigs, ({ results }) => {
        for (const each of results.flatMap(({ configs }) => configs))
          if (each.value === 'promoting') each.value = 'following'
      })
      await expect(promoteAll()).rejects.toMatchObject({ errorCode: ErrorCode.LEADER_NOT_AVAILABLE })
    }))

  test('includes the topics that are created while it waits, and while it copies the groups', () =>
    onMove(async ({ from, to, promoteAll }) => {
      await from.commit('billing', 1)
      const add = (name: string) => () => from.create(name).then(() => from.write('a', name))
      to.wire.before(apis.IncrementalAlterConfigs, add('early'), mentions('"value":"promoting"'))
      from.wire.before(apis.OffsetFetch, add('late'), ({ requireStable }) => requireStable === true)
      expect((await promoteAll()).topics).toEqual([
        { name: 'early', endOffsets: [1] },
        { name: 'late', endOffsets: [1] },
        { name: 'orders', endOffsets: [3] },
      ])
    }))

  test('waits for workers that came to the target too early', () =>
    onMove(async ({ from, to, promoteAll }) => {
      await from.startShareGroup('workers')
      const leave = to.wire.listGroup('workers', 'share')
      const reasons: string[] = []
      const { groups } = await promoteAll((reason) => {
        reasons.push(reason)
        leave()
      })
      expect(reasons).toEqual([expect.stringContaining('Share group workers has members in the target')])
      expect(groups).toEqual({ copied: ['workers'], leftAlone: [] })
    }))

  test('fails if a copy is deleted just before it would be opened', () =>
    onMove(async ({ from, to, promoteAll }) => {
      from.wire.before(apis.DescribeClientQuotas, () => to.delete('orders'))
      await expect(promoteAll()).rejects.toThrow('The copy of orders was deleted meanwhile')
    }))
})

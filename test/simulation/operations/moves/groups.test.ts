import { describe, expect, test } from 'vitest'
import { CoordinatorRuntime } from '../../../../src/broker/coordinators/runtime/runtime.ts'
import {
  deadLetterTopicKey,
  deleteGroup,
  fetchCommitted,
  fetchShareOffsets,
  listAllGroups,
} from '../../../../src/client/engine/index.ts'
import { apis, ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import { readClusterParts } from '../../../../src/operations/backup/cluster-parts.ts'
import { forEachGroup } from '../../../../src/operations/copy/group-offsets.ts'
import {
  GroupCopier,
  Notices,
  ownSettingsOf,
  readGroupSettings,
  readShareGroups,
  readUnselectedQueueParts,
  ShareGroupCopier,
  sameOffsets,
  setGroupSettings,
} from '../../../../src/operations/copy/index.ts'
import { renewOutdatedOffsets } from '../../../../src/operations/copy/outdated-offsets.ts'
import { Ledger } from '../../../../src/operations/mirror/ledger.ts'
import { LiveGroups } from '../../../../src/operations/mirror/live-groups.ts'
import { MirroredGroups } from '../../../../src/operations/mirror/mirrored-groups.ts'
import { replacing } from '../../simulator/cluster/replacing.ts'
import { bug, ignore, type Move, onMove, onSource, orders, type Side } from './move.ts'
import { refusal, type Wire } from './wire.ts'

const denied = ErrorCode.GROUP_AUTHORIZATION_FAILED
const topics = new Set(['orders'])
const map = sameOffsets(() => 3)
const resetKey = 'share.auto.offset.reset'
const setReset = ({ cluster }: Side, groupId: string, value: string) =>
  setGroupSettings(cluster, groupId, new Map([[resetKey, value]]))
const joinMember = (wire: Wire) =>
  wire.edit(apis.OffsetCommit, (response) =>
    Object.assign(response.topics[0]!.partitions[0]!, { errorCode: ErrorCode.UNKNOWN_MEMBER_ID }),
  )

describe('consumer groups', () => {
  test('a group that is deleted while it is read is skipped, and no other failure is', () =>
    onSource(async () => {
      const read = (error: Error, onDenied?: () => void) =>
        forEachGroup(
          { groups: [], isComplete: true },
          'consumer',
          { knownIds: ['billing'], ...(onDenied && { onDenied }) },
          () => Promise.reject(error),
        )
      await read(refusal(ErrorCode.GROUP_ID_NOT_FOUND))
      await expect(read(refusal(denied))).rejects.toMatchObject({ errorCode: denied })
      await expect(read(bug, ignore)).rejects.toBe(bug)
    }))

  test('a backup names the groups that no broker coordinates, and keeps their old offsets', () =>
    onSource(async (side) => {
      const reasons: string[] = []
      const described = [await side.describe()]
      const backUp = (base?: object) =>
        readClusterParts(side.cluster, described, base as never, 0, (reason) => void reasons.push(reason))
      await side.commit('billing', 1)
      const base = await backUp()
      expect(reasons).toEqual([])

      // So it is on a full disk, where the metadata still names a leader.
      using _ = replacing(CoordinatorRuntime, 'partitions', () => [])
      const reason = expect.stringContaining('no broker coordinates them: __consumer_offsets-0')
      expect(await backUp()).toMatchObject({ groups: [], leftOut: [reason] })
      await side.commit('billing', 2)
      expect(await backUp(base)).toMatchObject({ groups: [{ groupId: 'billing', commits: [{ offset: 1 }] }] })
      expect(reasons).toEqual([reason, reason])
    }))

  test('a listing is complete if a coordinator is elected while it runs', () =>
    onSource(async (side) => {
      const { cluster, wire } = side
      await side.commit('billing', 1)
      const elect = wire.edit(apis.Metadata, ({ topics }) => {
        for (const { partitions } of topics) for (const partition of partitions) partition.leaderId = -1
      })
      wire.before(apis.ListGroups, async () => elect())
      const leaderless: string[] = []
      expect(await listAllGroups(cluster, (name) => void leaderless.push(name))).toMatchObject([{ groupId: 'billing' }])
      expect(leaderless).toEqual([])
    }))

  test('a group that comes back is committed again, and one that a member has just joined is left alone', () =>
    onSource(async ({ cluster, wire }) => {
      const copier = new GroupCopier(cluster, false)
      const copy = (groupId: string) =>
        copier.copy([{ groupId, commits: [{ ...orders, offset: 1, metadata: '' }] }], map)
      await copy('billing')
      await deleteGroup(cluster, 'billing')
      await copy('audit')
      await copy('billing')
      expect(await fetchCommitted(cluster, 'billing')).toMatchObject([{ committedOffset: 1 }])
      joinMember(wire)
      expect(await copy('joined')).toEqual({ copied: [], leftAlone: ['joined'] })
    }))

  test('an offset at the start needs no renewal, and one beyond the end is not left to a running group', () =>
    onSource(async (side) => {
      const renew = () => renewOutdatedOffsets(side.cluster, topics, new Map([['orders-0', 3]]))
      await side.commit('billing', 0)
      side.wire.edit(apis.OffsetFetch, (response) => {
        for (const each of response.topics.flatMap(({ partitions }) => partitions)) each.committedLeaderEpoch = 0
      })
      await renew()
      await side.commit('billing', 9)
      joinMember(side.wire)
      await expect(renew()).rejects.toThrow('Group billing has members, and an offset from before')
    }))
})

describe('share groups', () => {
  const states = [{ firstOffset: 1, lastOffset: 1, deliveryState: 2, deliveryCount: 1 }]
  const groupOf = (groupId: string) => ({ groupId, positions: [{ ...orders, startOffset: 0, states }] })

  test('state in a partition that the topic no longer has is left out', () =>
    onSource(async (side) => {
      await side.startShareGroup('workers')
      side.wire.edit(apis.DescribeShareGroupOffsets, ({ groups }) => {
        const { partitions } = groups[0]!.topics[0]!
        partitions.push({ ...partitions[0]!, partitionIndex: 1, errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION })
      })
      expect(await readShareGroups(side.cluster, topics)).toMatchObject([{ positions: [orders] }])
    }))

  test("a group with members or with a consumer group's id is left alone, and denied states are named", () =>
    onSource(async (side) => {
      const leftOut: string[] = []
      const copier = new ShareGroupCopier(side.cluster, (text) => leftOut.push(text))
      await side.commit('billing', 1)
      side.wire.listGroup('busy', 'share')
      side.wire.fail(apis.ReadShareGroupState, ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
      expect(await copier.copy(['billing', 'busy', 'workers'].map(groupOf), map)).toEqual({
        copied: ['workers'],
        leftAlone: ['billing', 'busy'],
      })
      expect(leftOut).toEqual([expect.stringMatching(/workers.*lacks ClusterAction in the target/)])
      side.wire.fail(apis.AlterShareGroupOffsets, denied)
      await expect(copier.copy([groupOf('others')], map)).rejects.toMatchObject({ errorCode: denied })
    }))

  test('a selection that misses the dead-letter topic of a queue is told so', () =>
    onSource(async (side) => {
      await side.create('dlq.orders', { 'errors.deadletterqueue.group.enable': 'true' })
      await side.startShareGroup('workers')
      expect(await setGroupSettings(side.cluster, 'workers', new Map([[deadLetterTopicKey, 'dlq.orders']]))).toEqual(
        new Map(),
      )
      const texts = await readUnselectedQueueParts(side.cluster, (name) => name === 'orders')
      expect([...texts.values()]).toEqual(['Topic dlq.orders is not selected, and has the failed jobs of orders'])
    }))
})

describe('the settings of groups', () => {
  test('that may not be read are named, and another failure is thrown', () =>
    onSource(async (side) => {
      await setReset(side, 'workers', 'earliest')
      const leftOut: string[] = []
      side.wire.fail(apis.DescribeConfigs, denied)
      const found = await readGroupSettings(side.cluster, { onLeftOut: (text) => leftOut.push(text) })
      expect([found, leftOut]).toEqual([
        { groups: [], denied: new Set(['workers']) },
        [expect.stringContaining('DescribeConfigs on them: workers')],
      ])
      side.wire.fail(apis.DescribeConfigs, bug)
      await expect(ownSettingsOf(side.cluster, 'workers')).rejects.toBe(bug)
    }))

  test('are set although another key is refused, and a timeout is no refusal', () =>
    onSource(async (side) => {
      const changes = new Map([
        ['no.such.key', '1'],
        [resetKey, 'earliest'],
      ])
      expect([...(await setGroupSettings(side.cluster, 'workers', changes)).keys()]).toEqual(['no.such.key'])
      expect(await ownSettingsOf(side.cluster, 'workers')).toEqual({ [resetKey]: 'earliest' })
      side.wire.refuseSettings(ErrorCode.REQUEST_TIMED_OUT)
      await expect(setReset(side, 'workers', 'latest')).rejects.toMatchObject({
        errorCode: ErrorCode.REQUEST_TIMED_OUT,
      })
    }))
})

describe("a mirror's groups", () => {
  async function mirroredOf({ clusters, from, open, onNotice, target }: Move) {
    await from.create('news')
    await open()
    const groups = new MirroredGroups({
      ...clusters,
      adopts: false,
      ledger: new Ledger(target),
      notices: new Notices(onNotice),
    })
    const read = () => groups.read(new Set(['orders', 'news']), false)
    return { groups, read, copy: async () => groups.copy(await read(), () => 0, false) }
  }
  const offsetsIn = (topic: string) => ({
    groupId: 'billing',
    topics: [{ name: topic, partitions: [{ partitionIndex: 0 }] }],
  })

  test('lose only the offsets that the source has deleted, also if the ACLs cannot be read', () =>
    onMove(async (move) => {
      const { from, to, source, target } = move
      const { copy } = await mirroredOf(move)
      for (const topic of ['orders', 'news']) {
        await from.commit('billing', 0, topic)
        await from.startShareGroup('workers', topic)
      }
      await from.commit('audit', 0, 'news')
      await copy()
      const broker = await source.any()
      await broker.call(apis.OffsetDelete, offsetsIn('news'))
      await broker.call(apis.DeleteShareGroupOffsets, { groupId: 'workers', topics: [{ topicName: 'news' }] })
      to.wire.fail(apis.DescribeAcls, ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
      await copy()
      expect(await fetchCommitted(target, 'billing')).toMatchObject([orders])
      expect(await fetchShareOffsets(target, 'workers')).toMatchObject([orders])
      expect(await fetchCommitted(target, 'audit')).toHaveLength(1)
    }))

  test('stay if they may not be deleted, or have none of the copied offsets any more', () =>
    onMove(async (move) => {
      const { from, to, source, target, notices } = move
      const { copy } = await mirroredOf(move)
      for (const groupId of ['audit', 'billing']) await from.commit(groupId, 0)
      await copy()
      for (const groupId of ['audit', 'billing']) await deleteGroup(source, groupId)
      to.wire.edit(apis.OffsetFetch, (response, { groupId }) => {
        if (groupId === 'billing') response.topics = []
      })
      to.wire.fail(apis.DeleteGroups, bug)
      await expect(copy()).rejects.toBe(bug)
      to.wire.fail(apis.DeleteGroups, denied)
      await copy()
      expect(notices).toEqual([expect.stringContaining('group audit. They stay here, since this user lacks Delete')])
      expect(await listAllGroups(target)).toHaveLength(2)
    }))

  test('keep the offsets and settings that the target has by itself, and the output says so', () =>
    onMove(async (move) => {
      const { from, to, target, notices } = move
      const { groups, copy } = await mirroredOf(move)
      await from.commit('billing', 0)
      to.wire.listGroup('billing', 'consumer')
      await copy()
      for (const groupId of ['differing', 'refused', 'unselected']) await setReset(from, groupId, 'earliest')
      for (const groupId of ['differing', 'own']) await setReset(to, groupId, 'latest')
      to.wire.refuseSettings(denied)
      await groups.copySettings(new Set(['differing', 'refused', 'own']))
      expect(notices).toEqual([
        'Group billing has had members in the target, so its offsets stay',
        `Group differing keeps ${resetKey}=latest. The source has earliest`,
        expect.stringContaining('Group refused: not copied'),
      ])
      expect(await ownSettingsOf(target, 'own')).toEqual({ [resetKey]: 'latest' })
    }))
})

test('a running group without offsets counts, unless something shows that it uses only other topics', () =>
  onSource(async ({ cluster, wire }) => {
    const counts = async (type: string, protocolType: string) => {
      wire.listGroup('running', type, protocolType)
      return (await new LiveGroups(cluster, topics).find()).length === 1
    }
    expect(await counts('streams', 'streams')).toBe(true)
    // Its last member has left since the listing.
    expect(await counts('classic', 'custom')).toBe(false)

    const describeAs = (groupState: string, errorCode = 0) =>
      wire.edit(apis.ConsumerGroupDescribe, ({ groups }) => Object.assign(groups[0]!, { errorCode, groupState }))
    describeAs('Stable')
    expect(await counts('consumer', 'consumer')).toBe(false)
    describeAs('Assigning')
    expect(await counts('consumer', 'consumer')).toBe(true)
    describeAs('Stable', ErrorCode.TOPIC_AUTHORIZATION_FAILED)
    expect(await counts('consumer', 'consumer')).toBe(true)
    wire.fail(apis.ConsumerGroupDescribe, bug)
    await expect(counts('consumer', 'consumer')).rejects.toBe(bug)

    // During a rebalance, a member has no metadata.
    wire.edit(apis.DescribeGroups, ({ groups }) =>
      Object.assign(groups[0]!, { members: [{ memberMetadata: Buffer.alloc(0) }] }),
    )
    expect([await counts('classic', 'consumer'), await counts('classic', 'custom')]).toEqual([true, true])
  }))

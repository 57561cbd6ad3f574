/** A backup or a restore goes on after a failure that it can name, and stops at any other. */
import { expect, test } from 'vitest'
import { alterQuotas } from '../../../../src/client/engine/index.ts'
import { zeroUuid } from '../../../../src/foundation/base/index.ts'
import { type ObjectStore, ObjectStoreError } from '../../../../src/foundation/platform/index.ts'
import { apis, ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import { readClusterParts } from '../../../../src/operations/backup/cluster-parts.ts'
import { ArchiveError } from '../../../../src/operations/backup/format/index.ts'
import { Backup, restore } from '../../../../src/operations/backup/index.ts'
import { withLosses } from '../../../../src/operations/backup/lost-records.ts'
import { restoreAccess, restoreGroupSettings } from '../../../../src/operations/backup/restore-parts.ts'
import { SliceSink } from '../../../../src/operations/backup/slice-sink.ts'
import {
  describeTopics,
  MirrorError,
  ownSettingsOf,
  setGroupSettings,
  TargetLog,
} from '../../../../src/operations/copy/index.ts'
import {
  bug,
  memoryArchive,
  outage,
  refusal,
  snapshotAt,
  topicAt,
} from '../../../unit/operations/backup/memory-archive.ts'
import { intercept } from '../../client/api/producer-scene.ts'
import { replacing } from '../../simulator/cluster/replacing.ts'
import { faultyStore } from '../copies/faulty-store.ts'
import { onStage, type Stage } from './stage.ts'
import { Writer } from './writer.ts'

/** `change` replaces methods of the stage's store. */
async function openBackup(
  stage: Stage,
  change: (sound: ObjectStore) => Partial<ObjectStore> = () => ({}),
  keepMs?: number,
) {
  const sound = faultyStore(stage.objects, stage.observer, () => false)
  const lines: string[] = []
  const options = {
    store: { ...sound, ...change(sound) },
    topics: [],
    keepMs,
    onNotice: (text: string) => lines.push(text),
  }
  return { backup: await Backup.open({ ...options, source: await stage.connect(stage.observer) }), lines }
}

const idOf = ({ source }: Stage, topic: string) => source.servers[0]!.image!.topics.byName(topic)!.topicId

test('a backup refuses a cluster id that is no plain name, topics without ids, and a source that changes its id', () =>
  onStage(async (stage) => {
    await Writer.open(stage, ['plain'])
    const { backup } = await openBackup(stage)
    let [cluster, topic] = [{}, {}]
    intercept(apis.Metadata, async (_, pass) => {
      const response = await pass()
      return { ...response, ...cluster, topics: response.topics.map((each) => ({ ...each, ...topic })) }
    })
    topic = { topicId: zeroUuid }
    await expect(openBackup(stage)).rejects.toThrow('A backup needs a plain cluster id, and topic ids')
    ;[cluster, topic] = [{ clusterId: 'two/parts' }, {}]
    await expect(openBackup(stage)).rejects.toThrow('A backup needs a plain cluster id, and topic ids')
    await expect(backup.once()).rejects.toThrow('The source is cluster two/parts now')
    expect(stage.objects.size).toBe(0)
  }))

test('backup --follow stores its records after a failed snapshot, and tries again before the next interval', () =>
  onStage(async (stage) => {
    const writer = await Writer.open(stage, ['plain'])
    const { backup, lines } = await openBackup(stage, ({ put }) => ({
      async put(key, chunks) {
        if (!key.endsWith('.json') || lines.length > 0) return await put(key, chunks)
        await writer.write('plain')
        await stage.pass(1000)
        throw refusal
      },
    }))
    const following = backup.follow(3_600_000, () => backup.follower.stop())
    await stage.until(() => lines.length > 0)
    await stage.pass(1000)
    expect([lines, [...stage.objects.keys()]]).toEqual([
      ['The backup is unfinished, and is tried again: Access denied'],
      [expect.stringMatching(/\.slice$/)],
    ])
    await stage.until(() => backup.follower.isStopped)
    await following
  }))

test('backup --follow outlasts a store that takes no writes for several snapshots', () =>
  onStage(async (stage) => {
    await (await Writer.open(stage, ['plain'])).write('plain')
    const { backup, lines } = await openBackup(stage, ({ put }) => ({
      put: (key, chunks) => (lines.length < 2 ? Promise.reject(outage) : put(key, chunks)),
    }))
    await backup.follow(1000, () => backup.follower.stop())
    expect(lines.slice(0, 2)).toEqual(Array(2).fill('The backup is unfinished, and is tried again: No response'))
    expect(stage.objects.size).toBe(2)
  }))

test('a bug in the expiry is thrown, and not reported as a refusal of the store', () =>
  onStage(async (stage) => {
    await Writer.open(stage, ['plain'])
    for (let count = 0; count < 2; count++) await stage.backUp({}, { keepMs: 1000 })
    await stage.pass(2000)
    const { backup } = await openBackup(stage, () => ({ delete: () => Promise.reject(bug) }), 1000)
    await expect(backup.once()).rejects.toBe(bug)
  }))

test('a topic whose slices the store keeps losing is not reported as saved', () =>
  onStage(async (stage) => {
    await (await Writer.open(stage, ['plain', 'table'])).write('plain', { key: 0 })
    const { backup } = await openBackup(stage, ({ put }) => ({
      put: async (key, chunks) => (key.endsWith('.slice') ? undefined : put(key, chunks)),
    }))
    expect(await backup.once()).toMatchObject({
      topics: ['table'],
      failedTopics: [{ name: 'plain', reason: 'The store keeps losing slices of plain-0' }],
    })
  }))

test('a partition whose records are refused fails its topic, and is not copied anew', () =>
  onStage(async (stage) => {
    await (await Writer.open(stage, ['plain', 'table'])).write('plain', { key: 0 })
    using _ = replacing(SliceSink, 'append', async (_append, [chunks]) =>
      chunks.map(() => ({ ok: false, isRetriable: false, reason: 'Corrupt' })),
    )
    const { result, lines } = await stage.backUp({ killMs: 10_000 })
    expect(result!.failedTopics).toEqual([{ name: 'plain', reason: expect.stringContaining('Corrupt') }])
    expect(lines.join()).not.toContain('copied anew')
  }))

test('a topic that cannot be compared with its lost records is not saved, and a bug in that is thrown', () =>
  onStage(async (stage) => {
    const writer = await Writer.open(stage, ['plain', 'table'])
    await writer.fill('plain', {}, 6)
    await stage.backUp()
    await stage.losePartition('plain-0')
    await writer.write('plain', { key: 0 })
    await stage.backUp()
    const backUp = async (error: Error) => {
      const { backup } = await openBackup(stage, ({ get }) => ({
        get: (key, range) => (range !== undefined && key.includes('/0/0/') ? Promise.reject(error) : get(key, range)),
      }))
      return await backup.once()
    }
    expect((await backUp(new ArchiveError('Unreadable'))).failedTopics).toEqual([
      { name: 'plain', reason: 'Unreadable' },
    ])
    await expect(backUp(bug)).rejects.toBe(bug)
  }))

test('a replaced generation without slices counts as lost if the partition is shorter than it was', () =>
  onStage(async (stage) => {
    await Writer.open(stage, ['plain'])
    const { archive } = memoryArchive()
    const named = { name: 'plain', topicId: idOf(stage, 'plain') }
    const times = { tombstoneLifeMs: 0, caughtUpMs: 0 }
    const followed = { ...named, ...times, partitionCount: 2, identity: '', isCompacted: false, skipsDeleted: false }
    const partitions = [{ generation: 1, startOffset: 0, endOffset: 0 }]
    const { losses } = await withLosses(topicAt(2, [], { ...named, partitions }), topicAt(1, [20], named), {
      source: await stage.connect(stage.observer),
      archive,
      inventory: await archive.readInventory(),
      followed,
      hasDiverged: () => false,
    })
    expect(losses).toMatchObject([{ partition: 0, generation: 0, endOffset: 20 }])
  }))

test('a backup does without the sizes of compacted topics if they are denied or unavailable', () =>
  onStage(async (stage) => {
    await (await Writer.open(stage, ['table'])).write('table', { key: 0 })
    using _ = replacing(SliceSink, 'open', (open, args, sink) => {
      open(...args)
      sink.streamOf(args[0])!.storedBytes = 2 ** 21
    })
    let answer: () => Promise<unknown> = async () => ({ errorCode: ErrorCode.CLUSTER_AUTHORIZATION_FAILED })
    intercept(apis.DescribeLogDirs, () => answer())
    expect((await stage.backUp()).lines.join()).toContain('Sizes of compacted topics cannot be read')
    answer = () => Promise.reject(new ObjectStoreError('Later', { retriable: true }))
    expect((await stage.backUp()).result!.topics).toEqual(['table'])
    answer = () => Promise.reject(bug)
    await expect((await openBackup(stage)).backup.once()).rejects.toBe(bug)
  }))

test('a group that may no longer be described keeps its saved offsets, and is named', () =>
  onStage(async (stage) => {
    await Writer.open(stage, ['plain'])
    const groups = [{ groupId: 'billing', commits: [{ topic: 'plain', partition: 0, offset: 3, metadata: null }] }]
    const errorCode = ErrorCode.GROUP_AUTHORIZATION_FAILED
    intercept(apis.OffsetFetch, async () => ({
      errorCode,
      topics: [],
      groups: [{ groupId: 'billing', errorCode, topics: [] }],
    }))
    const source = await stage.connect(stage.observer)
    const parts = await readClusterParts(
      source,
      (await describeTopics(source, () => true)).topics,
      snapshotAt(1, { groups }),
      2,
      () => undefined,
    )
    expect(parts).toMatchObject({ groups, leftOut: [expect.stringContaining('their offsets are old: billing')] })
  }))

test('a restore to an earlier time refuses a topic that an interrupted restore has filled further', () =>
  onStage(async (stage) => {
    const writer = await Writer.open(stage, ['plain'])
    await writer.write('plain', { key: 0 })
    const untilMs = (await stage.backUp()).result!.timeMs
    await writer.write('plain', { key: 0 })
    await stage.backUp()
    const target = await stage.startTarget()
    const undo = replacing(TargetLog, 'deleteBefore', () => Promise.reject(new MirrorError('Interrupted')))
    await stage.restore(target).finally(undo)
    const { exitCode, lines } = await stage.restore(target, {}, { untilMs })
    expect([exitCode, lines.at(-1)]).toEqual([1, expect.stringContaining('took plain-0 beyond offset 1')])
  }))

test('a restore of named topics says that it leaves out quotas, and that a misdated backup may expire at once', () =>
  onStage(async (stage) => {
    await Writer.open(stage, ['expiring'])
    await alterQuotas(await stage.connect(stage.observer), { user: 'ann' }, new Map([['producer_byte_rate', 1e6]]))
    await stage.backUp({ shiftMs: 7_200_000 })
    await stage.pass(5000)
    const site = await stage.startTarget()
    const { result, lines } = await stage.command('restore', {}, async ({ platform, store, say }) => {
      const options = { store, topics: ['expiring'], verifies: true, keepsRecords: false, onNotice: say }
      return await restore({ ...options, target: await stage.connect(platform, site) })
    })
    expect(lines).toEqual([expect.stringContaining('Its records may expire at once')])
    expect(result!.leftOut).toContain('ACLs and quotas are restored only if no topics are named')
  }))

test("a restore sets only the missing settings of the chosen groups, and names those that it doesn't", () =>
  onStage(async (stage) => {
    const target = await stage.connect(stage.observer)
    const key = 'share.auto.offset.reset'
    await setGroupSettings(target, 'mailers', new Map([[key, 'latest']]))
    await stage.pass(500)
    const settings = { [key]: 'earliest', 'no.such.key': '1' }
    const groupSettings = ['mailers', 'others'].map((groupId) => ({ groupId, settings }))
    const lines: string[] = []
    await restoreGroupSettings(target, snapshotAt(1, { groupSettings }), ['mailers'], (text) => lines.push(text))
    expect(lines).toEqual([
      `Group mailers keeps ${key}=latest. The backup has earliest`,
      expect.stringContaining('Group mailers: not copied: no.such.key=1'),
    ])
    expect([await ownSettingsOf(target, 'mailers'), await ownSettingsOf(target, 'others')]).toEqual([
      { [key]: 'latest' },
      {},
    ])
  }))

test('a restore names the ACLs and quotas that the target cannot have, and fails if it may not set them', () =>
  onStage(async (stage) => {
    const target = await stage.connect(stage.observer)
    const acls = [
      {
        resourceType: 'topic',
        resourceName: 'plain',
        patternType: 'literal',
        principal: 'User:ann',
        host: '*',
        operation: 'read',
        permission: 'allow',
      },
    ]
    const quotas = [{ entity: { user: 'ann' }, quotas: { no_such_rate: 1 } }]
    const lines: string[] = []
    const restoreOf = (parts: object) => restoreAccess(target, snapshotAt(1, parts), (text) => lines.push(text))
    await restoreOf({ acls, quotas })
    expect(lines).toEqual([
      expect.stringContaining('no authorizer'),
      expect.stringContaining('quotas of {"user":"ann"}'),
    ])
    const denied = [{ errorCode: ErrorCode.CLUSTER_AUTHORIZATION_FAILED }]
    intercept(apis.CreateAcls, async () => ({ results: denied }))
    intercept(apis.AlterClientQuotas, async () => ({ entries: denied }))
    for (const parts of [{ acls }, { quotas }])
      await expect(restoreOf(parts)).rejects.toThrow('CLUSTER_AUTHORIZATION_FAILED')
  }))

/** The commands refuse what would lose or mix up records. No seed draws these mistakes of an operator. */
import { describe, expect, test, vi } from 'vitest'
import { connectOn } from '../../../../src/client/api/client.ts'
import { createPartitions, createTopics, deleteTopics } from '../../../../src/client/engine/index.ts'
import { metadataLogDirectory } from '../../../../src/foundation/config/index.ts'
import { restore, verifyBackup } from '../../../../src/operations/backup/index.ts'
import { setTopicSettings } from '../../../../src/operations/copy/index.ts'
import { copyBack, copyOnce, forceFinish, forcePromotion, promote } from '../../../../src/operations/mirror/index.ts'
import { PartitionReturn } from '../../../../src/operations/mirror/partition-return.ts'
import { logsAtBrokers, logsInDirectories, planDiscard, planRefill } from '../../../../src/operations/refill/index.ts'
import type { Site } from '../../simulator/cluster/site.ts'
import { logDirectory } from '../../simulator/node/directory-watch.ts'
import { formAnewAt } from '../../simulator/swarm/slips/way-back.ts'
import { faultyStore } from '../copies/faulty-store.ts'
import { withMirror } from './mirrors.ts'
import { onStage, type Stage } from './stage.ts'
import { Writer } from './writer.ts'

const ignore = () => undefined
const storeOf = ({ objects, observer }: Stage) => faultyStore(objects, observer, () => false)
const isSnapshot = (key: string) => key.endsWith('.json')
const snapshotKeys = ({ objects }: Stage) => [...objects.keys()].filter(isSnapshot).sort()

async function withRecords(stage: Stage, settings: Record<string, string> = {}): Promise<void> {
  await (await Writer.open(stage, ['plain'], settings)).fill('plain', {}, 4)
}

async function createPlain(stage: Stage, site: Site, partitions: number): Promise<void> {
  const topic = { name: 'plain', partitions, replicationFactor: 1, configs: {} }
  const [created] = await createTopics(await stage.connect(stage.observer, site), [topic])
  expect(created!.error).toBeUndefined()
}

function flipBit({ objects }: Stage, key: string, position: number): void {
  const { content } = objects.get(key)!
  content[position]! ^= 1
}

describe('a backup', () => {
  test('refuses an internal topic', () =>
    onStage(async (stage) => {
      await withRecords(stage)
      const { lines } = await stage.backUp({}, { topics: ['__transaction_state'] })
      expect(lines).toEqual([expect.stringContaining('is internal')])
    }))

  test('has no topic to verify that it has not saved', () =>
    onStage(async (stage) => {
      await withRecords(stage)
      await stage.backUp()
      const verifying = verifyBackup({ store: storeOf(stage), topics: ['typo'] }, stage.observer.timers)
      await expect(verifying).rejects.toThrow('has no topic typo')
    }))

  test('copies a partition anew whose last stored batch is damaged', () =>
    onStage(async (stage) => {
      await withRecords(stage)
      await stage.backUp()
      const [key, { content }] = [...stage.objects].find(([, each]) => each.content.includes('....'))!
      flipBit(stage, key, content.lastIndexOf('....'))
      expect((await stage.backUp()).lines).toContainEqual(expect.stringContaining('its last batch is corrupt'))
      const target = await stage.startTarget()
      await stage.restore(target)
      expect(await stage.read(target, ['plain'])).toHaveLength(4)
    }))
})

describe('a restore refuses', () => {
  const refusalOf = async (stage: Stage, target?: Site) => {
    const { exitCode, lines } = await stage.restore(target ?? (await stage.startTarget()))
    expect(exitCode).toBe(1)
    return lines.join('\n')
  }

  test('a backup whose only snapshot is damaged', () =>
    onStage(async (stage) => {
      await withRecords(stage)
      await stage.backUp()
      flipBit(stage, snapshotKeys(stage)[0]!, 0)
      expect(await refusalOf(stage)).toContain('The backup has no other snapshot that can be read')
    }))

  test("to choose between two clusters, and to take one cluster's snapshot for another's", () =>
    onStage(async (stage) => {
      await withRecords(stage)
      const { clusterId } = (await stage.backUp()).result!
      for (const [key, object] of [...stage.objects]) stage.objects.set(key.replace(clusterId, 'renamed'), object)
      expect(await refusalOf(stage)).toContain('Choose one with --cluster-id')
      const verifying = verifyBackup({ store: storeOf(stage), topics: [], clusterId: 'renamed' }, stage.observer.timers)
      await expect(verifying).rejects.toThrow(`belongs to cluster ${clusterId}`)
    }))

  test('an empty topic with more partitions, in which keys would have other places', () =>
    onStage(async (stage) => {
      await withRecords(stage)
      await stage.backUp()
      const target = await stage.startTarget()
      await createPlain(stage, target, 3)
      expect(await refusalOf(stage, target)).toContain('has 3 partitions here and 2 in the backup')
    }))

  test('records that would expire at once', () =>
    onStage(async (stage) => {
      await withRecords(stage, { 'retention.ms': '5000' })
      await stage.backUp()
      await stage.pass(6000)
      const target = await stage.connect(stage.observer, await stage.startTarget())
      const options = { target, store: storeOf(stage), topics: [], verifies: true, onNotice: ignore }
      await expect(restore({ ...options, keepsRecords: false })).rejects.toThrow('Use --keep-records')
    }))
})

describe('a restore to a time', () => {
  /** Two snapshots of a compacted topic and of a schedule topic. Returns a time between them, and the second run's objects. */
  async function betweenSnapshots(stage: Stage) {
    const writer = await Writer.open(stage, ['table', 'reminders'], { 'min.compaction.lag.ms': '600000' })
    const write = async () => {
      for (const topic of writer.topics) await writer.fill(topic, { delayMs: 3_600_000 }, 2)
    }
    await stage.backUp()
    const before = new Set(stage.objects.keys())
    await write()
    const untilMs = stage.nowMs
    await stage.pass(1000)
    await write()
    await stage.backUp()
    return { untilMs, added: [...stage.objects.keys()].filter((key) => !before.has(key)) }
  }

  test('names a damaged slice that it needs, and changes nothing', () =>
    onStage(async (stage) => {
      const { untilMs, added } = await betweenSnapshots(stage)
      for (const key of added.filter((each) => !isSnapshot(each))) flipBit(stage, key, 100)
      const target = await stage.startTarget()
      const { exitCode, lines } = await stage.restore(target, {}, { untilMs })
      expect([exitCode, lines]).toEqual([1, [expect.stringMatching(/is damaged.*Nothing was changed/)]])
    }))

  test('has the records up to that time although the next snapshot is damaged', () =>
    onStage(async (stage) => {
      const { untilMs, added } = await betweenSnapshots(stage)
      flipBit(stage, added.find(isSnapshot)!, 0)
      const target = await stage.startTarget()
      await stage.restore(target, {}, { untilMs })
      expect(await stage.read(target, ['table'])).toHaveLength(2)
    }))
})

describe('mirror back refuses', () => {
  /** Moves the topic to a new cluster. */
  async function moved(stage: Stage) {
    await withRecords(stage)
    const site = await stage.startTarget()
    await withMirror(stage, site, {}, (mirror, clusters) => promote(mirror, clusters, ignore))
    const [source, target] = [await stage.connect(stage.observer), await stage.connect(stage.observer, site)]
    const options = { source, target, topics: [], onBusy: ignore, onNotice: ignore, onProgress: ignore }
    const back = (more: Partial<Parameters<typeof copyBack>[0]> = {}) => copyBack({ ...options, ...more })
    return { site, source, target, back }
  }

  const consumeIn = async (stage: Stage, site: Site) => {
    const client = await connectOn(stage.observer, { bootstrapServers: site.address })
    let count = 0
    const consumer = await client.consume({ group: 'billing', topics: 'plain', from: 'earliest' }, () => void count++)
    await stage.until(() => count === 4)
    return consumer
  }

  test('topics that were not promoted', () =>
    onStage(async (stage) => {
      const { back } = await moved(stage)
      await expect(back({ topics: ['other*'] })).rejects.toThrow('None of these topics was promoted')
    }))

  test('a former topic that was created again', () =>
    onStage(async (stage) => {
      const { source, back } = await moved(stage)
      await deleteTopics(source, ['plain'])
      await stage.pass(500)
      await createPlain(stage, stage.source, 2)
      await expect(back()).rejects.toThrow('has deleted and recreated topic plain')
    }))

  test('a former topic with fewer partitions', () =>
    onStage(async (stage) => {
      const { target, back } = await moved(stage)
      await createPartitions(target, ['plain'], 3)
      await stage.pass(500)
      await expect(back()).rejects.toThrow('has 3 partitions here and 2 in the cluster of --to')
    }))

  test('a group that reads in the former cluster, and cannot set its offsets even if it is ignored', () =>
    onStage(async (stage) => {
      const { site, back } = await moved(stage)
      await (await consumeIn(stage, site)).stop()
      await consumeIn(stage, stage.source)
      await expect(back()).rejects.toThrow('stop them, or use --ignore-group')
      await expect(back({ ignoredGroups: ['billing'] })).rejects.toThrow('Group billing has members')
    }))

  test('to succeed if a record was written while it ran', () =>
    onStage(async (stage) => {
      const { site, back } = await moved(stage)
      await using client = await connectOn(stage.observer, { bootstrapServers: site.address })
      const { compare } = PartitionReturn.prototype
      vi.spyOn(PartitionReturn.prototype, 'compare').mockImplementationOnce(async function (
        this: PartitionReturn,
        keepsLate,
      ) {
        await client.send('plain', { value: 'meanwhile' })
        return await compare.call(this, keepsLate)
      })
      await expect(back()).rejects.toThrow('was written meanwhile')
    }))

  test('with advice if the former topic rejects old timestamps', () =>
    onStage(async (stage) => {
      const { site, source, back } = await moved(stage)
      await using client = await connectOn(stage.observer, { bootstrapServers: site.address })
      await client.send('plain', { value: 'old', timestamp: stage.nowMs - 60_000 })
      await setTopicSettings(source, new Map([['plain', new Map([['message.timestamp.before.max.ms', '1000']])]]))
      await expect(back()).rejects.toThrow("Raise the receiving topic's message.timestamp.before.max.ms")
    }))
})

test('a forced promotion or finish refuses a name that is no mirrored topic', () =>
  onStage(async (stage) => {
    await withRecords(stage)
    const site = await stage.startTarget()
    await withMirror(stage, site, {}, copyOnce)
    const target = await stage.connect(stage.observer, site)
    await expect(forcePromotion(target, ['plain', 'typo'])).rejects.toThrow('has no mirrored topic typo')
    await expect(forceFinish(target, ['plain', 'typo'])).rejects.toThrow('has no mirrored topic typo')
  }))

describe('a refill or a discard', () => {
  async function setAside(stage: Stage) {
    await withRecords(stage)
    await stage.restartSource(async (disk) => {
      disk.loseFile(`${logDirectory}/${metadataLogDirectory}`)
      await formAnewAt(stage.source.servers[0]!)
    })
    const target = await stage.connect(stage.observer)
    return { target, logs: (await logsAtBrokers(target)).logs, topics: [] }
  }

  test('refuses a topic, a topic id, a broker and a directory that do not exist', () =>
    onStage(async (stage) => {
      const found = await setAside(stage)
      const discard = { ...found, seesAll: true, acceptsLoss: true }
      const topicId = `${'A'.repeat(21)}Q`
      await expect(planDiscard({ ...discard, topics: ['typo'] })).rejects.toThrow('no set-aside log of a topic typo')
      await expect(planDiscard({ ...discard, topicId })).rejects.toThrow('no log has this id')
      await expect(planRefill({ ...found, topicId })).rejects.toThrow('no such log has this id')
      await expect(logsAtBrokers(found.target, [7])).rejects.toThrow('--broker 7: expected one of 1')
      await expect(logsInDirectories(stage.observer, ['/typo'])).rejects.toThrow('There is no directory /typo')
    }))

  test('leaves a topic alone that another command is filling', () =>
    onStage(async (stage) => {
      const found = await setAside(stage)
      const configs = { 'mirror.source': `other/${'A'.repeat(21)}Q` }
      await createTopics(found.target, [{ name: 'plain', partitions: 2, replicationFactor: 1, configs }])
      await stage.pass(500)
      expect((await planRefill(found)).topics).toMatchObject([
        { state: 'refused', reason: expect.stringContaining('is being filled by a mirror') },
      ])
    }))
})

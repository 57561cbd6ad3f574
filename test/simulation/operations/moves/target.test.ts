import { describe, expect, test } from 'vitest'
import { latest, UnknownTopicError } from '../../../../src/client/engine/index.ts'
import { apis, buildBatch, ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import {
  checkTarget,
  ensureTopics,
  isInStepWithQuorum,
  MirrorError,
  PartitionWriter,
  pauseSchedules,
  reachableEndOffsets,
  setMirrorState,
  TargetLog,
  waitUntilQuiet,
} from '../../../../src/operations/copy/index.ts'
import { checkMove } from '../../../../src/operations/mirror/index.ts'
import { bug, ignore, onMove, onSource, orders, type Side } from './move.ts'
import { mentions, refusal } from './wire.ts'

const denied = ErrorCode.TOPIC_AUTHORIZATION_FAILED
const copy = { topic: 'copy', partition: 0 }
const writer = `other/${'A'.repeat(21)}Q`
const batchOf = (baseOffset: number) => buildBatch({ baseOffset, records: [{ timestamp: 1 }] })
const chunk = { ...copy, fromOffset: 0, endOffset: 1, batches: batchOf(0), followsDeletion: false }
const logOf = ({ cluster }: Side) => new TargetLog(cluster, () => ({ writer }))

describe('the log of a target', () => {
  test('gives an error for each partition that it cannot locate', () =>
    onSource(async (side) => {
      side.wire.edit(apis.ListOffsets, ({ topics }, request) => {
        if (mentions(`"timestamp":"${latest}"`)(request)) topics[0]!.partitions[0]!.errorCode = denied
      })
      const positions = await logOf(side).locate([copy, orders])
      expect(positions.get('copy-0')).toBeInstanceOf(UnknownTopicError)
      expect(positions.get('orders-0')).toMatchObject({ errorCode: denied })
    }))

  test('tells a failed append that is worth a retry from a refused one', () =>
    onSource(async (side) => {
      expect(await logOf(side).append([chunk])).toMatchObject([{ ok: false, isRetriable: true }])
      side.wire.fail(apis.Produce, denied)
      await expect(logOf(side).appendOrThrow([{ ...chunk, ...orders }])).rejects.toBeInstanceOf(MirrorError)
    }))
})

describe('the writer of a partition', () => {
  async function writerAt(side: Side, endOffset: number) {
    await side.create('copy', { 'mirror.source': writer, 'mirror.state': 'following' })
    const partition = { ...copy, startOffset: 0, gaps: [], onOpenTransaction: ignore }
    return new PartitionWriter(side.cluster, logOf(side), partition, endOffset)
  }

  test('does not repeat an append whose response was lost', () =>
    onSource(async (side) => {
      const partition = await writerAt(side, 0)
      side.wire.on(apis.Produce, (_, send) => send().then(() => Promise.reject(refusal(ErrorCode.REQUEST_TIMED_OUT))))
      expect([await partition.append(batchOf(0), 1), await side.endOf('copy')]).toEqual(['retried', 1])
    }))

  test('leaves no gap where the target has lost acknowledged records', () =>
    onSource(async (side) => {
      await expect((await writerAt(side, 2)).append(batchOf(2), 3)).rejects.toThrow('has lost restored records')
      expect(await side.endOf('copy')).toBe(0)
    }))
})

test('the check of a move names each target that a mirror refuses', () =>
  onMove(async ({ clusters, source, target, to }) => {
    const targets = [
      { level: undefined, isOld: true, text: 'must be a Rookery cluster' },
      { level: 25, isOld: true, text: 'must be a Rookery cluster' },
      { level: 3, isOld: false, text: 'has metadata.version 3, and a copy needs' },
      { level: 4, isOld: false, text: 'has metadata.version 4, and a copy needs' },
      { level: 5, isOld: true, text: 'runs Rookery 0.13 or older' },
    ]
    for (const { level, isOld, text } of targets) {
      const heal = to.wire.edit(apis.ApiVersions, (response) => {
        const isLevel = ({ name }: { name: string }) => name === 'metadata.version'
        response.finalizedFeatures.find(isLevel)!.maxVersionLevel = level ?? 0
        if (isOld) response.supportedFeatures = level === undefined ? [] : response.supportedFeatures.filter(isLevel)
      })
      await expect(checkTarget(target)).rejects.toThrow(text)
      const { findings } = await checkMove(clusters, [])
      expect(findings).toMatchObject([{ severity: 'problem', effect: expect.stringContaining(text) }])
      heal()
    }
    const { findings } = await checkMove({ source, target: source }, [])
    expect(findings).toMatchObject([{ effect: 'Source and target are the same cluster' }])
  }))

test('a cluster that does not know the settings of a copy is called no Rookery cluster', () =>
  onSource(async ({ cluster, wire }) => {
    wire.refuseSettings(ErrorCode.INVALID_CONFIG, 'Unknown topic config name: mirror.state')
    await expect(setMirrorState(cluster, ['orders'], 'promoted', true)).rejects.toThrow('must be a Rookery cluster')
  }))

test('partitions that another mirror has added are no failure, and refused ones are', () =>
  onSource(async (side) => {
    const existing = new Map([['orders', await side.describe()]])
    const grow = () =>
      ensureTopics(side.cluster, [{ name: 'orders', partitionCount: 2, settings: new Map() }], existing)
    await grow()
    await grow()
    side.wire.edit(apis.CreatePartitions, ({ results }) => Object.assign(results[0]!, { errorCode: denied }))
    await expect(grow()).rejects.toMatchObject({ errorCode: denied })
  }))

test('a refused pause of a schedule topic names the way out, and a timeout stays one', () =>
  onSource(async (side) => {
    const topic = { ...(await side.describe()), own: new Map([['schedule.target', 'jobs']]) }
    const pause = () => pauseSchedules(side.cluster, [topic], 'the source')
    side.wire.refuseSettings(denied)
    await expect(pause()).rejects.toThrow('Set schedule.paused=true on orders there')
    side.wire.refuseSettings(ErrorCode.REQUEST_TIMED_OUT)
    await expect(pause()).rejects.toMatchObject({ errorCode: ErrorCode.REQUEST_TIMED_OUT })
  }))

test('a broker that does not tell its metadata offset is not in step with the quorum', () =>
  onSource(async ({ cluster, wire }) => {
    expect(await isInStepWithQuorum(cluster)).toBe(true)
    wire.fail(apis.ApiVersions, ErrorCode.REQUEST_TIMED_OUT)
    expect(await isInStepWithQuorum(cluster)).toBe(false)
    wire.fail(apis.ApiVersions, bug)
    await expect(isInStepWithQuorum(cluster)).rejects.toBe(bug)
  }))

test('a partition with an open transaction is not quiet', () =>
  onSource(async ({ cluster, wire }) => {
    const heal = wire.openTransaction()
    const reasons: string[] = []
    const onBusy = (reason: string) => {
      reasons.push(reason)
      heal()
    }
    await waitUntilQuiet(cluster, [orders], async () => undefined, onBusy)
    expect(reasons).toEqual(['orders-0 has an open transaction'])
  }))

test('a failure to ask for any end offset is not taken for unreachable partitions', () =>
  onSource(async ({ cluster, wire }) => {
    cluster.forgetTopics()
    wire.fail(apis.Metadata, bug)
    await expect(reachableEndOffsets(cluster, [orders])).rejects.toBe(bug)
  }))

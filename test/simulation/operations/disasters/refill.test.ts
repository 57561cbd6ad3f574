import { describe, expect, test, vi } from 'vitest'
import { type Cluster, commitOffsets, RequestRefusedError } from '../../../../src/client/engine/index.ts'
import type { Uuid } from '../../../../src/foundation/base/index.ts'
import { metadataLogDirectory, offsetsTopic } from '../../../../src/foundation/config/index.ts'
import { ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import { TargetLog } from '../../../../src/operations/copy/index.ts'
import { logsAtBrokers, planDiscard, planRefill, refill } from '../../../../src/operations/refill/index.ts'
import { commitOf, flip, logOf, logWith } from '../../../unit/operations/refill/support.ts'
import { logDirectory } from '../../simulator/node/directory-watch.ts'
import { formAnewAt } from '../../simulator/swarm/slips/way-back.ts'
import { onStage } from './stage.ts'
import { Writer } from './writer.ts'

test('a refill names the damaged offsets that an interrupted run has passed over', () =>
  onStage(async (stage) => {
    const writer = await Writer.open(stage, ['plain'], { 'segment.ms': '3600000' })
    for (let count = 0; count < 5; count++) await writer.write('plain', { key: 0 })
    await stage.restartSource(async (disk) => {
      disk.loseFile(`${logDirectory}/${metadataLogDirectory}`)
      const segment = `${logDirectory}/plain-0/${'0'.repeat(20)}.log`
      disk.flipBit(segment, Math.floor(disk.file('measure', segment, false).sizeBytes / 2))
      await formAnewAt(stage.source.servers[0]!)
    })
    const target = await stage.connect(stage.observer)
    const plan = async () => planRefill({ target, logs: (await logsAtBrokers(target)).logs, topics: [] })
    let appends = 0
    const onProgress = () => {
      if (++appends === 2) throw new Error('interrupted')
    }
    await expect(refill(await plan(), { target, skipsDamaged: true, onProgress })).rejects.toThrow('interrupted')
    expect(await refill(await plan(), { target })).toMatchObject({
      topics: [{ name: 'plain' }],
      leftOut: ['plain-0 lacks records, the first at offset 2. An earlier run has passed over them'],
    })
  }))

test('a refill names the transactions whose marker may be among the damaged offsets', () =>
  onStage(async (stage) => {
    const writer = await Writer.open(stage, ['payments'], { 'segment.ms': '3600000' })
    await writer.write('payments', { key: 0 })
    const end = await writer.begin('payments', 'first', [0])
    await writer.begin('payments', 'second', [0])
    await end(true)
    await stage.restartSource(async (disk) => {
      disk.loseFile(`${logDirectory}/${metadataLogDirectory}`)
      const segment = `${logDirectory}/payments-0/${'0'.repeat(20)}.log`
      disk.flipBit(segment, disk.file('measure', segment, false).sizeBytes - 1)
      await formAnewAt(stage.source.servers[0]!)
    })
    const target = await stage.connect(stage.observer)
    const plan = await planRefill({ target, logs: (await logsAtBrokers(target)).logs, topics: [] })
    const lost = 'payments-0 may have lost the marker of a transaction with records from offset'
    expect((await refill(plan, { target, skipsDamaged: true })).leftOut).toEqual([
      'No copy of payments-0 has the offsets 3 to 3 undamaged',
      `${lost} 1 to 2. It is aborted, although it may have been committed`,
      `${lost} 2 to 2. Its producer's next marker ends it, although it may have had another outcome`,
    ])
  }))

describe('with a topic that was refilled from the first two records of a log', () => {
  const found = { topicId: `${'A'.repeat(21)}Q` as Uuid, discard: async () => {} }
  const logs = [logOf(['0:0 1:0'], found)]

  const afterRefill = (script: (target: Cluster) => Promise<void>) =>
    onStage(async (stage) => {
      const target = await stage.connect(stage.observer)
      await refill(await planRefill({ target, logs, topics: [] }), { target })
      await script(target)
    })

  test('a plan goes on with a longer copy in which the second one is damaged', () =>
    afterRefill(async (target) => {
      const longer = logOf(['0:0 1:0 2:0'], found, ([file]) => flip(file!, 1))
      expect((await planRefill({ target, logs: [longer], topics: [] })).topics).toMatchObject([{ state: 'missing' }])
    }))

  test('a plan fails without the offsets of a partition', () =>
    afterRefill(async (target) => {
      using _ = vi
        .spyOn(TargetLog.prototype, 'locate')
        .mockResolvedValue(new Map([['orders-0', new Error('no offsets')]]))
      await expect(planRefill({ target, logs, topics: [] })).rejects.toThrow('no offsets')
    }))

  test('a plan does not guess which of two refills gets the groups', () =>
    afterRefill(async (target) => {
      await refill(await planRefill({ target, logs, topics: [], into: 'other' }), { target })
      expect((await planRefill({ target, logs: [], topics: [] })).leftOut).toEqual([
        expect.stringContaining('are refills of one topic'),
      ])
    }))

  test("a plan says so if it may not read the cluster's offsets, and fails at any other refusal", () =>
    afterRefill(async (target) => {
      const refresh = target.refresh.bind(target)
      const planRefused = (errorCode: number) => {
        let isFirst = true
        vi.spyOn(target, 'refresh').mockImplementation(async (topics, ...rest) => {
          if (topics?.[0] !== offsetsTopic || !isFirst) return await refresh(topics, ...rest)
          isFirst = false
          throw new RequestRefusedError('Topic', errorCode)
        })
        return planRefill({ target, logs, topics: [] })
      }
      expect((await planRefused(ErrorCode.TOPIC_AUTHORIZATION_FAILED)).leftOut).toEqual([
        expect.stringContaining(`lacks Read on ${offsetsTopic}`),
      ])
      await expect(planRefused(ErrorCode.INVALID_REQUEST)).rejects.toThrow('INVALID_REQUEST')
    }))

  test("a plan stops reading the cluster's offsets at a fetch without batches", () =>
    afterRefill(async (target) => {
      await commitOffsets(target, 'billing', [{ topic: 'orders', partition: 0, offset: 1, metadata: '' }])
      const retrying = target.retrying.bind(target)
      let fetches = 0
      vi.spyOn(target, 'retrying').mockImplementation(async (...args) => {
        const result = await retrying(...args)
        return Buffer.isBuffer(result) && ++fetches === 1 ? Buffer.alloc(0) : result
      })
      await planRefill({ target, logs, topics: [] })
      expect(fetches).toBe(1)
    }))

  test('a discard keeps the log of the offsets until the cluster has its groups', () =>
    afterRefill(async (target) => {
      const all = [
        ...logs,
        logWith([commitOf(1)], { ...found, topic: offsetsTopic, topicId: `${'B'.repeat(21)}Q` as Uuid }),
      ]
      const states = async () =>
        (await planDiscard({ target, logs: all, seesAll: true, topics: [], acceptsLoss: false })).map(
          ({ state }) => state,
        )
      expect(await states()).toEqual(['present', 'missing'])
      await refill(await planRefill({ target, logs: all, topics: [] }), { target })
      expect(await states()).toEqual(['present', 'present'])
    }))

  test('a discard warns of a broker that may be cut off, and compares the records all the same', () =>
    afterRefill(async (target) => {
      vi.spyOn(target, 'tryConfirmView').mockResolvedValueOnce(new Error('The broker may be cut off') as never)
      const onWarning = vi.fn()
      const options = { target, logs, seesAll: true, topics: [], acceptsLoss: false, onWarning }
      expect(await planDiscard(options)).toMatchObject([{ state: 'present' }])
      expect(onWarning).toHaveBeenCalledWith(expect.stringContaining('may be cut off'))
    }))
})

import { describe, expect, test } from 'vitest'
import type { PartitionLog } from '../../../../src/storage/log/index.ts'
import { appended, batchOf, directory, openLog, openLogs, topicConfig } from '../../../unit/storage/log/support.ts'
import { createSimulation } from '../../simulator/platform/index.ts'

const mebibyte = 1 << 20
const value = 'x'.repeat(mebibyte / 2)

async function start(capacityBytes: number) {
  const simulation = createSimulation({ seed: 5 })
  const host = simulation.host('a')
  const { disk, platform } = host
  disk.capacityBytes = capacityBytes
  const logs = await simulation.run(openLogs(platform))
  await simulation.runFor(6000)
  const write = async (log: PartitionLog, mebibytes: number) => {
    for (let i = 0; i < 2 * mebibytes; i++) appended(log, batchOf(1, value, { timestamp: platform.clock.now() }))
    await simulation.run(log.flush())
    log.setHighWatermark(log.logEndOffset)
  }
  return {
    ...{ simulation, host, logs, write },
    hasReserve: () => disk.find(`${directory}/.rookery-reserve`) !== undefined,
    isOnline: () => logs.directories()[0]!.error === undefined,
    /** Another program takes the free space. The node notices that at its next look. */
    fillUp: async () => {
      disk.capacityBytes = disk.usedBytes
      await simulation.runFor(6000)
    },
  }
}

test.each([
  ['a 16 MiB disk has no', 16 * mebibyte, false],
  ['a 100 MiB disk has a', 100 * mebibyte, true],
  ['a disk with a terabyte free has no', 2 ** 40, false],
])('%s file that reserves emergency space', async (_name, capacityBytes, isKept) => {
  expect((await start(capacityBytes)).hasReserve()).toBe(isKept)
})

describe('a full disk', () => {
  test('gets space from a deleted partition at once, and the partition name can be used again', async () => {
    const { simulation, host, logs, write, fillUp, isOnline, hasReserve } = await start(100 * mebibyte)
    await write(await simulation.run(openLog(logs)), 12)
    await simulation.runFor(60_000)
    await fillUp()
    expect([isOnline(), hasReserve()]).toEqual([false, false])
    await simulation.run(logs.delete('orders', 0))
    await simulation.runFor(6000)
    expect([isOnline(), hasReserve()]).toEqual([true, true])
    await write(await simulation.run(openLog(logs)), 1)
    host.crash()
    host.restart()
    const restarted = await simulation.run(openLogs(host.platform))
    expect((await simulation.run(openLog(restarted))).logEndOffset).toBe(2)
  })

  test('gets space from deleting a partition, even if that deletion is the first write to fail', async () => {
    const { simulation, host, logs, write, isOnline } = await start(100 * mebibyte)
    await write(await simulation.run(openLog(logs)), 12)
    host.disk.capacityBytes = host.disk.usedBytes
    await simulation.run(logs.delete('orders', 0))
    await simulation.runFor(6000)
    expect(isOnline()).toBe(true)
  })

  test('gets space from a just-deleted partition without waiting for file.delete.delay.ms', async () => {
    const { simulation, host, logs, write, fillUp, isOnline } = await start(100 * mebibyte)
    await write(await simulation.run(openLog(logs)), 12)
    await simulation.run(logs.delete('orders', 0))
    await fillUp()
    await simulation.runFor(12_000)
    expect(isOnline()).toBe(true)
    expect(host.disk.list(directory)?.filter(({ kind }) => kind === 'directory')).toEqual([])
  })

  test.each([
    ['closed segments', { 'internal.segment.bytes': 2 * mebibyte }],
    ['the active segment', {}],
  ])('gets space from retention of %s', async (_name, keys) => {
    const { simulation, logs, write, fillUp, isOnline } = await start(100 * mebibyte)
    await write(await simulation.run(openLog(logs, keys)), 12)
    await fillUp()
    await simulation.runFor(6000)
    expect(isOnline()).toBe(false)
    logs.updateTopicConfigs(new Map([['orders', topicConfig({ ...keys, 'retention.ms': 1000 })]]), logs.partitions())
    await simulation.runFor(18_000)
    expect(isOnline()).toBe(true)
    const { logStartOffset, logEndOffset } = logs.get('orders', 0)!
    expect(logStartOffset).toBeGreaterThan(20)
    expect(logEndOffset).toBe(24)
  })

  test('still lets a node start, by freeing the file that reserves emergency space', async () => {
    const { simulation, host, logs, write } = await start(100 * mebibyte)
    await write(await simulation.run(openLog(logs)), 1)
    await simulation.run(logs.close())
    host.disk.capacityBytes = host.disk.usedBytes
    const restarted = await simulation.run(openLogs(host.platform))
    expect((await simulation.run(openLog(restarted))).logEndOffset).toBe(2)
  })
})

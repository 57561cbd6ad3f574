import { describe, expect, test } from 'vitest'
import { parseConfig } from '../../../../src/foundation/config/index.ts'
import { HeapBudget, type HeapClient } from '../../../../src/foundation/platform/index.ts'
import { Metrics, silentLogger } from '../../../../src/foundation/telemetry/index.ts'
import { openLogManager, type PartitionLog } from '../../../../src/storage/log/index.ts'
import { decodeProducerSnapshot } from '../../../../src/storage/log/producers/producer-snapshot.ts'
import { truncateTo } from '../../../support/storage/removals.ts'
import {
  append,
  appended,
  batchOf,
  directory,
  idempotent,
  type Keys,
  openLog,
  readAll,
} from '../../../unit/storage/log/support.ts'
import { createSimulation } from '../../simulator/platform/index.ts'

const flooder: HeapClient = { principal: 'User:a', address: '10.0.0.1', clientId: 'producer-1' }
const service: HeapClient = { ...flooder, clientId: 'billing' }
const minuteMs = 60_000
const dayMs = 86_400_000
/** A heap in which about 2,400 producers may stay idle, and 9,700 fit. */
const smallHeapBytes = 1_000_000

/** A node's logs with a budget of their own. */
async function started(heapBytes: number, keys: Keys = {}, isClockTrusted = true) {
  const simulation = createSimulation({ seed: 1 })
  const host = simulation.host('a')
  const open = async () => {
    const { clock } = host.platform
    const untrusted = { now: () => clock.now(), monotonic: () => clock.monotonic(), trusted: () => 0 }
    const platform = { ...host.platform, clock: isClockTrusted ? clock : untrusted }
    const heap = new HeapBudget({
      clock,
      memory: { threadBytes: heapBytes, processBytes: heapBytes, totalBytes: 2 * heapBytes },
    })
    const peak = { bytes: 0 }
    const openAccount = heap.open.bind(heap)
    heap.open = (kind) => {
      const account = openAccount(kind)
      const add = account.add.bind(account)
      account.add = (bytes) => {
        add(bytes)
        peak.bytes = Math.max(peak.bytes, heap.bytesOf('producers'))
      }
      return account
    }
    const config = parseConfig({ overrides: { 'log.dirs': directory, ...keys } })
    const metrics = new Metrics()
    const logs = await simulation.run(openLogManager({ platform, logger: silentLogger, metrics, config, heap }))
    const log = await simulation.run(openLog(logs))
    const other = await simulation.run(openLog(logs, {}, 1))
    return { heap, peak, metrics, logs, log, other }
  }
  const node = {
    simulation,
    host,
    ...(await open()),
    batch: (id: number, sequence = 0, ageMs = 0) =>
      batchOf(1, 'v', { ...idempotent(id, 0, sequence), timestamp: host.platform.clock.now() - ageMs }),
    /** Appends a batch of each of `count` new producers. */
    visit(log: PartitionLog, firstId: number, count: number, ageOf = (_index: number) => 0) {
      for (let i = 0; i < count; i++) appended(log, node.batch(firstId + i, 0, ageOf(i)))
    },
    /** Returns the id of the first new producer of `flooder` that is refused. */
    async flood(firstId: number) {
      let id = firstId
      while ((await append(node.log, node.batch(id), { client: flooder })).ok) expect(++id).toBeLessThan(20_000)
      return id
    },
    async crash() {
      await simulation.run(Promise.all([node.log.flush(), node.other.flush()]))
      host.crash()
      host.restart()
      Object.assign(node, await open())
    },
  }
  return node
}

const idsOf = (log: PartitionLog) => Array.from(log.activeProducers(), ({ producerId }): number => producerId)

describe('when memory is short', () => {
  test('the longest idle producers of any log go first, by arrival and not by timestamp', async () => {
    const node = await started(smallHeapBytes)
    node.visit(node.other, 0, 100)
    await node.simulation.runFor(minuteMs)
    node.visit(node.log, 100, 2000, () => dayMs / 2)
    await node.simulation.runFor(minuteMs)
    appended(node.other, node.batch(0, 1, dayMs / 2))
    await node.simulation.runFor(10 * minuteMs)
    expect(node.metrics.gauge('ProducerIdCount').value).toBe(2100)
    node.visit(node.log, 5000, 1000)
    expect(idsOf(node.other)).toEqual([0])
    expect(idsOf(node.log)[0]).toBeGreaterThan(100)
    expect(idsOf(node.log).slice(-1001, -999)).toEqual([2099, 5000])
    expect(node.heap.bytesOf('producers')).toBeLessThanOrEqual(node.heap.limitBytes / 4)
    expect(node.metrics.counter('LogForgottenProducers').value).toBe(3100 - 1 - idsOf(node.log).length)
    expect(await append(node.other, node.batch(1, 1), { client: service })).toMatchObject({ ok: true })
  })

  test('a producer stays within the retry window, and while its transaction is open', async () => {
    const node = await started(smallHeapBytes)
    const transactional = { ...idempotent(1, 0, 0), transactional: true, timestamp: node.host.platform.clock.now() }
    appended(node.log, batchOf(1, 'v', transactional), { confirmation: { isCurrent: () => true, firstSequence: 0 } })
    node.visit(node.log, 2, 5000)
    await node.simulation.runFor(5 * minuteMs - 1)
    node.visit(node.log, 10_000, 10)
    expect(await append(node.log, node.batch(2))).toMatchObject({ duplicate: true })
    await node.simulation.runFor(minuteMs)
    expect(idsOf(node.log)).not.toContain(2)
    expect(idsOf(node.log)).toContain(1)
  })

  test('a producer that keeps appending alone stays, however old its first batch is', async () => {
    const node = await started(smallHeapBytes)
    appended(node.other, node.batch(1))
    await node.simulation.runFor(10 * minuteMs)
    appended(node.other, node.batch(1, 1))
    node.visit(node.log, 2, 5000)
    await node.simulation.runFor(4 * minuteMs)
    expect(idsOf(node.other)).toEqual([1])
    await node.simulation.runFor(2 * minuteMs)
    node.visit(node.log, 10_000, 5000)
    expect(idsOf(node.other)).toEqual([])
  })

  test('idle producers make room for other state', async () => {
    const node = await started(smallHeapBytes)
    node.visit(node.log, 0, 2000)
    node.heap.open('groups').set(0.7 * node.heap.limitBytes)
    await node.simulation.runFor(6 * minuteMs)
    expect(node.heap.freeBytes / node.heap.limitBytes).toBeCloseTo(0.2, 2)
  })

  test('a follower forgets too', async () => {
    const leader = await started(2 ** 32)
    const follower = await started(smallHeapBytes)
    leader.visit(leader.log, 0, 5000)
    follower.log.appendAsFollower(Buffer.concat(await leader.simulation.run(readAll(leader.log))))
    expect(idsOf(follower.log)).toHaveLength(5000)
    await follower.simulation.runFor(6 * minuteMs)
    expect(idsOf(follower.log).length).toBeLessThan(2500)
  })

  test('only new producers of the flooding client are refused, until older ones are idle', async () => {
    const node = await started(smallHeapBytes)
    const refused = await node.flood(0)
    expect(await append(node.log, node.batch(refused), { client: flooder })).toMatchObject({
      reason: 'too-many-producers',
      message: expect.stringContaining('User:a at 10.0.0.1 with client id producer-*'),
    })
    expect(await append(node.log, node.batch(0, 1), { client: flooder })).toMatchObject({ ok: true })
    expect(await append(node.log, node.batch(1e6), { client: service })).toMatchObject({ ok: true })
    await node.simulation.runFor(6 * minuteMs)
    expect(await append(node.log, node.batch(refused), { client: flooder })).toMatchObject({ ok: true })
  })

  test.each([0, 5000])('a batch does not overtake a refused one, after %i other refusals', async (count) => {
    const node = await started(smallHeapBytes)
    const groups = node.heap.open('groups')
    groups.set(node.heap.limitBytes)
    const id = await node.flood(0)
    const send = (producerId: number, sequence: number, client = flooder) =>
      append(node.log, node.batch(producerId, sequence), { client })
    for (let i = 1; i <= count; i++) await send(id + i, 0)
    groups.close()
    expect(await send(id, 1)).toMatchObject({ reason: 'too-many-producers' })
    expect(await send(id, 2)).toMatchObject({ reason: 'too-many-producers' })
    for (const sequence of [0, 1, 2]) expect(await send(id, sequence)).toMatchObject({ ok: true, duplicate: false })
    expect(await send(1e6, 77, service)).toMatchObject({ ok: true })
  })
})

describe('a replay needs no more memory than the running log', () => {
  const keys = { 'producer.id.expiration.check.interval.ms': 100 }

  test.each([true, false])('with a week of producers, when it is %s that the clock is trusted', async (isTrusted) => {
    const node = await started(2 ** 32, keys, isTrusted)
    node.visit(node.log, 0, 14_000, (i) => Math.floor(7 * dayMs * (1 - i / 14_000)))
    await node.crash()
    expect(node.peak.bytes).toBeLessThan(1.25 * 72 * 2000)
    expect(idsOf(node.log)).toEqual(expect.arrayContaining([12_010, 13_999]))
  })

  test('with producers that were forgotten early, and a small log keeps all of its own', async () => {
    const node = await started(smallHeapBytes)
    for (let round = 0; round < 10; round++) {
      node.visit(node.log, 1000 * round, 1000)
      await node.simulation.runFor(6 * minuteMs)
    }
    node.visit(node.other, 0, 100)
    const [runningBytes, known] = [node.heap.bytesOf('producers'), idsOf(node.log)]
    await node.crash()
    expect(node.peak.bytes).toBeLessThan(1.25 * runningBytes)
    expect(idsOf(node.log).slice(-known.length)).toEqual(known)
    expect(idsOf(node.other)).toHaveLength(100)
  })

  test('in a flood, whose producers may all still retry', async () => {
    const node = await started(smallHeapBytes)
    node.visit(node.log, 0, 9000)
    await node.crash()
    expect(idsOf(node.log)).toHaveLength(9000)
  })

  test('after a truncation', async () => {
    const node = await started(smallHeapBytes)
    node.visit(node.log, 0, 6000, () => dayMs / 2)
    const runningBytes = node.heap.bytesOf('producers')
    await node.simulation.run(truncateTo(node.log, 5990))
    expect(node.peak.bytes).toBe(runningBytes)
    expect(idsOf(node.log)).toHaveLength(5990)
  })
})

describe('a replay keeps a producer with old timestamps that may still retry', () => {
  const backfill = (node: Awaited<ReturnType<typeof started>>) => append(node.log, node.batch(1e6, 0, 30 * dayMs))

  test.each([true, false])('among other producers, when it is %s that the clock is trusted', async (isTrusted) => {
    const node = await started(2 ** 32, {}, isTrusted)
    node.visit(node.log, 0, 20, () => 60 * minuteMs)
    await backfill(node)
    node.visit(node.log, 100, 20, () => 30 * dayMs)
    node.visit(node.log, 200, 20)
    await node.crash()
    expect(await backfill(node)).toMatchObject({ duplicate: true })
  })

  test('as the only one, until the log has been idle for the retry window', async () => {
    const node = await started(2 ** 32)
    await backfill(node)
    await node.crash()
    expect(await backfill(node)).toMatchObject({ duplicate: true })
    await node.simulation.runFor(6 * minuteMs)
    await node.crash()
    expect(idsOf(node.log)).toEqual([])
  })

  test('as the first of a snapshot', async () => {
    const node = await started(2 ** 32, {}, false)
    await backfill(node)
    node.visit(node.log, 0, 100)
    await node.simulation.run(openLog(node.logs, { 'internal.segment.bytes': 5000 }))
    node.visit(node.log, 100, 30)
    await node.crash()
    expect(await backfill(node)).toMatchObject({ duplicate: true })
  })

  test('in a flood, behind a producer that has written again since', async () => {
    const node = await started(smallHeapBytes)
    appended(node.log, node.batch(1e6))
    node.visit(node.log, 0, 100, () => dayMs / 2)
    appended(node.log, node.batch(1e6, 1))
    node.visit(node.log, 100, 5000)
    await node.crash()
    expect(idsOf(node.log)).toHaveLength(5101)
  })
})

describe('a snapshot of several chunks', () => {
  const path = `${directory}/orders-0/00000000000000012000.snapshot`

  async function rolled() {
    const node = await started(2 ** 32)
    node.visit(node.log, 0, 12_000)
    await node.simulation.run(openLog(node.logs, { 'internal.segment.bytes': 100_000 }))
    for (let id = 0; id < 300; id++) appended(node.log, node.batch(40 * id, 1))
    await node.simulation.run(node.log.flush())
    return node
  }

  test('has the producers of its offset, although they changed before it was written', async () => {
    const node = await rolled()
    const entries = decodeProducerSnapshot((await node.simulation.run(node.host.platform.files.readFile(path, 1e6)))!)
    expect(entries!.map((entry) => entry.producerId + entry.lastOffset)).toEqual(
      Array.from({ length: 12_000 }, (_, i) => 2 * i),
    )
  })

  test.each([false, true])(
    'gives the same producers after a crash, when it is %s that it is damaged',
    async (isDamaged) => {
      const node = await rolled()
      const before = [[...node.log.activeProducers()], node.heap.bytesOf('producers')]
      if (isDamaged) {
        const file = node.host.platform.files.openSync(path, 'write')
        file.writeSync([Buffer.of(1)], 14)
        await node.simulation.run(file.sync())
      }
      await node.crash()
      expect([[...node.log.activeProducers()], node.heap.bytesOf('producers')]).toEqual(before)
    },
  )
})

test('a closed log gives the memory of its producers back', async () => {
  const node = await started(smallHeapBytes)
  node.visit(node.log, 0, 100)
  await node.simulation.run(node.logs.close())
  expect([node.heap.bytesOf('producers'), node.metrics.gauge('ProducerIdCount').value]).toEqual([0, 0])
})

import { describe, expect, test, vi } from 'vitest'
import type { LeaderEpoch } from '../../../../../../src/foundation/base/index.ts'
import { silentLogger } from '../../../../../../src/foundation/telemetry/index.ts'
import { LogMoves } from '../../../../../../src/storage/log/directory/moving/log-moves.ts'
import { DamagedSegmentError } from '../../../../../../src/storage/log/index.ts'
import type { LocalLog } from '../../../../../../src/storage/log/local-log.ts'
import { filledStage } from '../../integrity/repair-stage.ts'
import { appended, batchOf } from '../../support.ts'
import { DiskStage, oldId } from '../stage.ts'

const [a, b, c] = ['/data/a', '/data/b', '/data/c']
const twoDirectories = { keys: { 'log.dirs': `${a},${b}` } }
const namesIn = ({ directories }: DiskStage) => directories.map(({ replicas }) => replicas.names())

describe('in the switch of a move', () => {
  /** The copy has its final name, and the log is still in the source. */
  async function switching(): Promise<[DiskStage, LocalLog]> {
    const [stage, log] = await filledStage({}, twoDirectories)
    await stage.run(stage.logs.move('orders', 0, b))
    await stage.simulation.runUntil(() => stage.disk.find(`${b}/orders-0`) !== undefined)
    return [stage, log as LocalLog]
  }

  test('a target that goes offline does not get the log', async () => {
    const [stage, log] = await switching()
    stage.failDirectory(b, 'EIO')
    await stage.simulation.runFor(100)
    expect([namesIn(stage), await stage.countRecords(log)]).toEqual([[['orders-0'], []], 18])
  })

  test('the copy in a target that was full never stands in for the log while that directory opens again', async () => {
    const [stage, log] = await filledStage({}, twoDirectories)
    await stage.run(stage.logs.move('orders', 0, b))
    await stage.simulation.runFor(1000)
    // The way back leads to the first of the directories.
    await stage.run(stage.logs.move('orders', 0, a))
    await stage.simulation.runUntil(() => stage.disk.find(`${a}/orders-0`) !== undefined)
    stage.failDirectory(a, 'ENOSPC')
    await stage.write(log, 1)
    const found = new Set<unknown>()
    stage.simulation.checkAfterEachEvent(() => void found.add(stage.logs.get('orders', 0)))
    await stage.untilOnline()
    await stage.simulation.runFor(1000)
    expect([...found].map((each) => each === log)).toEqual([true])
    expect([namesIn(stage), await stage.countRecords(log)]).toEqual([[[], ['orders-0']], 19])
  })

  test('a short read of the last batch fails the source, and leaves no log in the target', async () => {
    const [stage, log] = await switching()
    appended(log, batchOf(1, 'v'))
    vi.spyOn(log.segments.at(-1)!.log, 'readSync').mockReturnValueOnce(0)
    await stage.simulation.runFor(100)
    expect(stage.directories.map(({ isOnline }) => isOnline)).toEqual([false, true])
    expect([namesIn(stage), stage.disk.find(`${b}/orders-0`)]).toEqual([[['orders-0'], []], undefined])
  })

  test('a report of damage fails neither directory', async () => {
    const [stage, log] = await switching()
    stage.logs.setListener({ onDirectoryOffline() {}, onDirectoryOnline() {}, onPlaced() {}, canSpare: () => true })
    stage.directories[0]!.onDamage(log, new DamagedSegmentError(log.segments[0]!.log.path, 0, 'crc'))
    await stage.simulation.runFor(100)
    expect(stage.directories.map(({ isOnline }) => isOnline)).toEqual([true, true])
    expect(namesIn(stage)).toEqual([[], ['orders-0']])
  })
})

test('an interrupted move waits while its target is offline', async () => {
  const [stage] = await filledStage({}, twoDirectories)
  await stage.run(stage.logs.move('orders', 0, b))
  await stage.simulation.runUntil(() => stage.filesWith(/-future/, b).length > 0)
  await stage.killAndStart()
  stage.failDirectory(b, 'EIO')
  await stage.open(oldId)
  await stage.simulation.runFor(100)
  expect(stage.logs.directories()[1]!.copies).toHaveLength(1)
})

test('a thread drops only the copies of its own partitions', async () => {
  const stage = new DiskStage()
  const copies = [0, 1].map((partition) => `${b}/orders-${partition}.${'a'.repeat(32)}-future/partition.metadata`)
  for (const path of copies) stage.put(path, '')
  const share = { index: 0, threadOf: (_topic: string, partition: number) => partition }
  const moves = new LogMoves({ environment: { platform: stage.host.platform, logger: silentLogger, share } } as never)
  await stage.run(moves.dropCopies({ path: b } as never))
  expect(stage.disk.filesUnder(b)).toEqual([copies[1]])
})

describe('a start', () => {
  test('refuses a line of log-move-checkpoint that it cannot parse', async () => {
    const stage = await DiskStage.start({ keys: { 'log.dirs': a } })
    await stage.run(stage.logs.close())
    stage.put(`${a}/log-move-checkpoint`, '0\n1\norders zero -\n')
    await expect(stage.start()).rejects.toThrow("damaged at line 'orders zero -'")
  })

  test('serves a log whose move names only open directories, although a third one is missing', async () => {
    const [stage] = await filledStage({}, { keys: { 'log.dirs': `${a},${b},${c}` } })
    const [idOfA, idOfB] = stage.logs.directoryIds
    await stage.run(stage.logs.close())
    stage.put(`${a}/log-move-checkpoint`, `0\n1\norders 0 - to ${idOfB}\n`)
    stage.put(`${b}/log-move-checkpoint`, `0\n1\norders 0 - to ${idOfA}\n`)
    stage.disk.failNext({ operation: 'read', code: 'EIO', path: `${c}/meta.properties` })
    await stage.start()
    expect(await stage.countRecords(await stage.open(oldId))).toBe(18)
  })

  test('does not set aside a second copy whose records all lie below the log start', async () => {
    const stage = await DiskStage.start(twoDirectories)
    await stage.write(await stage.open(oldId), 3, 'old')
    await stage.run(stage.logs.close())
    await stage.start({ keys: { 'log.dirs': b } })
    const log = await stage.open(oldId)
    appended(log, batchOf(5, 'new'), { leaderEpoch: 2 as LeaderEpoch })
    await stage.write(log, 0)
    await stage.run(log.remove({ cause: 'delete-records', offset: 4 }))
    await stage.run(stage.logs.close())
    await stage.start(twoDirectories)
    expect([namesIn(stage), stage.filesWith(/-stray/)]).toEqual([[[], ['orders-0']], []])
  })
})

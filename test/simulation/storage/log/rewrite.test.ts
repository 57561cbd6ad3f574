import { describe, expect, test } from 'vitest'
import { silentLogger } from '../../../../src/foundation/telemetry/index.ts'
import { contentOf, rewrite } from '../../../../src/storage/log/integrity/rewrite.ts'
import {
  appended,
  batchOf,
  directory,
  openLog,
  openLogs,
  readAll,
  recordsOf,
} from '../../../unit/storage/log/support.ts'
import { createSimulation } from '../../simulator/platform/index.ts'

const segment = `${directory}/orders-0/00000000000000000000.log`

function machine(seed: number, hasDirectReads: boolean) {
  const simulation = createSimulation({ seed })
  const host = simulation.host('a')
  host.disk.hasDirectReads = hasDirectReads
  const start = async () => {
    const logs = await openLogs(host.platform)
    return { logs, log: await openLog(logs) }
  }
  return { simulation, host, start }
}

describe.each([
  { hasDirectReads: true, name: 'with O_DIRECT' },
  { hasDirectReads: false, name: 'without O_DIRECT' },
])('after a failed sync on a file system $name', ({ hasDirectReads }) => {
  test.each([
    { path: segment, before: 1, what: 'a segment' },
    { path: `${directory}/orders-0/partition.metadata`, before: 0, what: 'partition.metadata' },
  ])('of $what, later records survive a power loss', async ({ path, before }) => {
    const { simulation, host, start } = machine(1, hasDirectReads)
    let { log } = await simulation.run(start())
    const write = (text: string) => {
      appended(log, batchOf(1, text.padEnd(10_000, '.')))
      return simulation.run(log.flush())
    }
    if (before > 0) await write('before')
    host.disk.failNext({ operation: 'sync', path, code: 'EIO' })
    await expect(write('doomed')).rejects.toThrow()
    host.kill()
    host.restart()
    log = (await simulation.run(start())).log
    await write('after')
    host.crash()
    host.restart()
    log = (await simulation.run(start())).log
    expect(recordsOf(await simulation.run(readAll(log))).at(-1)?.value).toMatch(/^after/)
  })

  test('the records of the journal survive a power loss at any moment of the next start', async () => {
    for (let seed = 0; seed < 30; seed++) {
      const { simulation, host, start } = machine(seed, hasDirectReads)
      const { logs, log } = await simulation.run(start())
      const all = [log, await simulation.run(openLog(logs, {}, 1)), await simulation.run(openLog(logs, {}, 2))]
      let acknowledged = 0
      let isArmed = false
      const load = async () => {
        for (; acknowledged < 1000; acknowledged++) {
          // The failed sync must cover the start of a block.
          if (log.sizeBytes > 4096 && !isArmed) host.disk.failNext({ operation: 'sync', path: segment, code: 'EIO' })
          isArmed = log.sizeBytes > 4096
          for (const each of all) appended(each, batchOf(1, 'small'))
          await Promise.all(all.map((each) => each.whenStored()))
        }
      }
      await expect(simulation.run(load())).rejects.toThrow()
      host.kill()
      host.restart()
      start().catch(() => {})
      await simulation.runFor(seed)
      host.crash()
      host.restart()
      const recovered = (await simulation.run(start())).log
      expect(recordsOf(await simulation.run(readAll(recovered))).length).toBeGreaterThanOrEqual(acknowledged)
    }
  })
})

describe('rewrite', () => {
  async function afterFailedSync(content: Buffer, hasDirectReads = true) {
    const { simulation, host } = machine(1, hasDirectReads)
    const { platform, disk } = host
    const path = '/data/00000000000000000000.log'
    const append = async (bytes: Buffer) => {
      const file = await platform.files.open(path, 'create')
      await file.write([bytes], file.sizeSync())
      await file.sync()
    }
    disk.failNext({ operation: 'sync', code: 'EIO' })
    await expect(simulation.run(append(content))).rejects.toThrow()
    const run = () => simulation.run(rewrite({ platform, logger: silentLogger }, path, contentOf))
    return { simulation, platform, disk, path, append, run }
  }

  test('does not take a last block of zeros for a written one', async () => {
    const { simulation, platform, path, append, run } = await afterFailedSync(Buffer.alloc(1))
    await run()
    await simulation.run(append(Buffer.from('x')))
    const stored = Buffer.alloc(2)
    await simulation.run(platform.files.readFromDisk(path, stored, 0))
    expect(stored.toString()).toBe('\0x')
  })

  test.each([true, false])('fails on a full disk only if the bytes are known to be missing: %s', async (isKnown) => {
    const { disk, path, run } = await afterFailedSync(Buffer.from('records'), isKnown)
    disk.capacityBytes = disk.usedBytes
    if (isKnown) await expect(run()).rejects.toMatchObject({ systemCode: 'ENOSPC' })
    else await run()
    expect(disk.filesUnder('/data')).toEqual([path])
  })
})

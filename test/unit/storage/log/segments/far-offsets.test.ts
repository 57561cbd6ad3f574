import { expect, test } from 'vitest'
import { BatchView } from '../../../../../src/foundation/protocol/index.ts'
import { createSimulation } from '../../../../simulation/simulator/platform/index.ts'
import { truncateTo } from '../../../../support/storage/removals.ts'
import { batchOf, directory, offsetsOf, openLog, openLogs, read } from '../support.ts'

const far = 5_000_000_000

function batchAt(baseOffset: number): Buffer {
  const batch = batchOf(2, 'x'.repeat(100))
  batch.writeBigInt64BE(BigInt(baseOffset), 0)
  batch.writeInt32BE(1, 12)
  return batch
}

test.each([
  ['no files', [], false],
  ['an empty segment', [], true],
  ['records', [0], false],
  ['records of the same response', undefined, false],
])(
  'a follower with %s rolls a segment for a batch at offset 5,000,000,000, and keeps the batch over a crash',
  async (_name, before, isEmptied) => {
    const simulation = createSimulation({ seed: 9 })
    const host = simulation.host('a')
    const open = async () => {
      const logs = await simulation.run(openLogs(host.platform, { settings: { tailCacheBytes: 0 } }))
      return await simulation.run(openLog(logs, { 'index.interval.bytes': 1 }))
    }
    let log = await open()
    if (isEmptied) {
      log.appendAsFollower(batchAt(0))
      await simulation.run(truncateTo(log, 0))
    }
    for (const offset of before ?? []) log.appendAsFollower(batchAt(offset))
    const bases = [...(before === undefined ? [0] : []), far, far + 2, far + 4]
    log.appendAsFollower(Buffer.concat(bases.map(batchAt)))
    await simulation.run(log.whenStored())
    for (let run = 0; run < 2; run++) {
      const segments = host.disk.list(`${directory}/orders-0`)!.filter(({ name }) => name.endsWith('.log'))
      expect(segments.map(({ name }) => Number.parseInt(name, 10))).toEqual([0, far])
      expect([log.logStartOffset, log.logEndOffset]).toEqual([0, far + 6])
      expect(offsetsOf([await simulation.run(read(log, far + 2, { maxBytes: 1 }))])).toEqual([[far + 2, far + 3]])
      expect(new BatchView(await simulation.run(read(log, 2))).baseOffset).toBe(far)
      host.crash()
      host.restart()
      log = await open()
    }
  },
)

import { expect, test } from 'vitest'
import { LocalLog } from '../../../../../src/storage/log/local-log.ts'
import { filledStage } from '../integrity/repair-stage.ts'
import { readAll, recordsOf } from '../support.ts'

test('a read of a compacted segment during its swap leaves no handle of the old file', async () => {
  const [stage, log] = await filledStage({ 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': 0 })
  if (!(log instanceof LocalLog)) throw new Error('The test needs the segments')
  const [old] = log.segments
  const cleaning = stage.logs.clean()
  await stage.simulation.runUntil(() => log.segments[0] !== old)
  await expect(stage.run(log.segments[0]!.log.read(Buffer.alloc(8), 0))).rejects.toThrow('ENOENT')
  await stage.run(cleaning)
  expect(recordsOf(await stage.run(readAll(log))).map(({ offset }) => offset)).toEqual([14, 15, 16, 17])
})

import { expect, test } from 'vitest'
import { buildBatch } from '../../../../../src/foundation/protocol/index.ts'
import { DiskStage, oldId } from '../directory/stage.ts'
import { appended, inCluster } from '../support.ts'
import { kill, lose } from './repair-stage.ts'

const batch = (key: number) =>
  buildBatch({ records: [{ timestamp: -1, key: Buffer.from([key]), value: Buffer.from('v') }] })
const compacted = { 'internal.segment.bytes': 5 * batch(0).length, 'cleanup.policy': 'compact' }

test.each([
  ['notices a removed middle segment', /0{19}5\./, 0, true],
  ['notices it also if it has got new segments since its checkpoint', /0{19}5\./, 10, true],
  ['finds nothing missing otherwise', /^$/, 0, false],
  ['finds nothing missing beside new segments', /^$/, 10, false],
])('after a crash, a compacted log %s', async (_, removed, laterCount, isNoticed) => {
  const stage = await DiskStage.start({ keys: inCluster })
  const log = await stage.open(oldId, compacted)
  for (let key = 0; key < 18; key++) appended(log, batch(key))
  await stage.run(log.flush())
  log.setHighWatermark(log.logEndOffset)
  await stage.simulation.runFor(130_000)
  for (let key = 18; key < 18 + laterCount; key++) appended(log, batch(key))
  await stage.run(log.flush())
  kill(stage)
  lose(stage, removed)
  await stage.start()
  expect(stage.logs.faultOf('orders', 0) !== undefined).toBe(isNoticed)
})

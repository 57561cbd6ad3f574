/** A leader that has lost its log, and takes its records back from tiered storage. */
import { expect, test } from 'vitest'
import { LocalLog } from '../../../../src/storage/log/local-log.ts'
import { replacing } from '../../simulator/cluster/replacing.ts'
import { sliceOf } from '../../storage/tiered/bucket.ts'
import { onStage, type Stage } from './stage.ts'
import { Writer } from './writer.ts'

const uploadedEnd = ({ uploads }: Stage) =>
  Math.max(0, ...[...uploads.keys()].flatMap((key) => (sliceOf(key)?.partition === 0 ? sliceOf(key)!.endOffset : [])))

test('a leader without its log does not give up its uploads after one empty listing', () =>
  onStage(async (stage) => {
    const writer = await Writer.open(stage, ['tiered'])
    for (let count = 0; count < 5; count++) await writer.write('tiered', { key: 0 })
    await stage.until(() => uploadedEnd(stage) === 5)
    await stage.restartSource((disk) => {
      disk.loseFile('/data/kafka/tiered-0')
      stage.emptyUploadListings = 1
    })
    await stage.pass(2000)
    await writer.write('tiered', { key: 0 })
    expect([stage.emptyUploadListings < 1, writer.writes.at(-1)!.offset]).toEqual([true, 5])
  }))

test.for([true, false])(
  'a transaction ends although the node dies before it restores the marker (committed: %s)',
  (commits) =>
    onStage(async (stage) => {
      const writer = await Writer.open(stage, ['tiered'])
      const end = await writer.begin('tiered', 'first', [0])
      // The second transaction holds the last stable offset, and so the uploads, below the marker of the first.
      await writer.begin('tiered', 'second', [0])
      await end(commits)
      await stage.until(() => uploadedEnd(stage) === 1)
      let hasReachedMarker = false
      {
        using _ = replacing(LocalLog, 'appendAsLeader', (append, args, log) => {
          if (log.topic !== 'tiered') return append(...args)
          hasReachedMarker = true
          return new Promise(() => undefined)
        })
        await stage.losePartition('tiered-0')
        await stage.until(() => hasReachedMarker)
        stage.source.servers[0]!.end(false)
      }
      await stage.start(stage.source)
      await stage.pass(2000)
      await writer.write('tiered', { key: 0 })
      const [first, , later] = writer.writes.map(({ value }) => value)
      expect((await stage.read(stage.source, ['tiered'])).map(({ value }) => value)).toEqual(
        commits ? [first, later] : [later],
      )
    }),
)

import { expect, test } from 'vitest'
import {
  PartitionFiles,
  parseSegmentFileName,
  segmentFileName,
} from '../../../../../src/storage/log/segments/partition-files.ts'

test("a listing sorts a partition's files by kind and offset", () => {
  const of = (offset: number, ...extensions: string[]) => extensions.map((each) => segmentFileName(offset, each))
  const listed = new PartitionFiles([
    ...of(100, 'log', 'snapshot'),
    ...of(30, 'timeindex', 'log.deleted', 'snapshot'),
    ...of(20, 'index', 'txnindex'),
    ...of(9, 'log', 'index'),
    ...of(5, 'txnsum'),
    'partition.metadata',
    '12.log',
  ])
  expect([listed.segments, listed.snapshots, listed.orphans]).toEqual([
    [9, 100],
    [30, 100],
    [20, 30],
  ])
  expect(listed.indexesOf(20)).toEqual(of(20, 'index', 'txnindex'))
  expect([listed.has(30, 'log.deleted'), listed.has(30, 'log')]).toEqual([true, false])
})

test('only a name that begins with 20 digits belongs to a segment', () => {
  expect(parseSegmentFileName(segmentFileName(2 ** 40, 'log.swap'))).toEqual({
    baseOffset: 2 ** 40,
    extension: 'log.swap',
  })
  expect(['0.log', `${'0'.repeat(21)}.log`, '0'.repeat(20)].map(parseSegmentFileName)).toEqual([
    undefined,
    undefined,
    undefined,
  ])
})

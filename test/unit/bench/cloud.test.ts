import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { parseCloudOptions } from '../../../bench/cloud/options.ts'
import { secondsToSettle } from '../../../bench/cloud/settling.ts'
import { cloudTables } from '../../../bench/cloud/tables.ts'
import { type Figures, type Row, readRows, storeRows } from '../../../bench/report/rows.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

function row(own: Partial<Row>, ...samples: Figures[]): Row {
  const origin = { commit: 'abc', machine: '2 cores', date: '2026-01-02T03:04:05Z' }
  return { case: 'rate-large on gp3', system: 'Rookery', ...origin, samples, ...own }
}

const rate = (megabytes: number) => ({ 'MB/s': megabytes, 'of the cap': megabytes / 125, errors: 0 })

describe('the cloud benchmark', () => {
  test('renders the medians of rows that were stored at different times, with Kafka beside them', async () => {
    await using folder = await temporaryFolder()
    const path = join(folder.path, 'cloud.jsonl')
    const starved = { 's to catch up': Infinity, 'MB/s produced': 30, 'MB/s produced alone': 40, 'ISR shrinks': 2 }
    for (const each of [
      row({ case: 'full-disks-returning-node on gp3' }, starved, starved, starved),
      row({ commit: 'replaced' }, rate(1)),
      row({}, rate(120), rate(50), rate(100)),
      row({ system: 'Kafka', version: '4.4.0' }, rate(110), rate(110), rate(110)),
      row({ case: 'rate-large on P10' }, rate(25), rate(25), rate(25)),
    ]) {
      storeRows(path, [each])
    }
    expect(cloudTables(readRows(path)).split('\n')).toEqual([
      '| Greatest rate | Runs | Rookery | Kafka 4.4.0 |',
      '| --- | --: | --: | --: |',
      '| rate-large on gp3: 128 KiB batches, 16 partitions | 3 | 100 MB/s (50.0 to 120), **0.80** of the cap | 110 MB/s (110 to 110), **0.88** of the cap |',
      '| rate-large on P10: 128 KiB batches, 16 partitions | 3 | 25.0 MB/s (25.0 to 25.0), **0.20** of the cap | not measured |',
      '',
      'Measured on 2026-01-02 at commit abc, with 2 cores.',
      '',
      '| While producers fill 3 disks | Runs | Rookery |',
      '| --- | --: | --: |',
      '| full-disks-returning-node on gp3: a node has missed 400 MB of 48 partitions | 3 | not caught up in time; producers at 30.0 MB/s (40.0 alone); 2 ISR shrinks |',
      '',
      'Measured on 2026-01-02 at commit abc, with 2 cores.',
    ])
  })

  test('counts a series as settled once it stays near its level', () => {
    const repeated = (value: number, count: number) => Array<number>(count).fill(value)
    expect(secondsToSettle([...repeated(0, 7), ...repeated(100, 10)], 100)).toBe(7)
    expect(secondsToSettle([...repeated(100, 5), ...repeated(50, 20)], 100)).toBe(Infinity)
    expect(secondsToSettle(repeated(50, 10), 100, 'lower')).toBe(0)
    expect(secondsToSettle([...repeated(0, 5), ...repeated(200, 10)], 100, 'higher')).toBe(3)
  })

  test.each([
    [['--disk', 'gp2'], '--disk gp2: expected gp3 or p10'],
    [['--systems', 'rookery,redpanda'], '--systems redpanda: expected rookery or kafka'],
    [['--set', 'data.threads'], '--set data.threads: expected KEY=VALUE'],
    [['--cluster-caps', '0'], '--cluster-caps 0: expected a number from 0.01 to 1'],
    [['--save', '--scale', '0.1'], "--save can't be used with --scale"],
  ])('refuses %j', (args, message) => {
    expect(() => parseCloudOptions(args)).toThrow(message)
  })
})

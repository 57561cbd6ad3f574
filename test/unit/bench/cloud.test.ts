import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { parseCloudOptions } from '../../../bench/cloud/options.ts'
import { type Figures, type Row, readRows, storeRow } from '../../../bench/cloud/rows.ts'
import { secondsToSettle } from '../../../bench/cloud/settling.ts'
import { cloudTables } from '../../../bench/cloud/tables.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

function row(own: Partial<Row>, ...runs: Figures[]): Row {
  const origin = { version: 'abc', machine: '2 cores', date: '2026-01-02T03:04:05Z' }
  const names = { name: 'rate', kind: 'rate', about: 'batches', system: 'rookery', disk: 'gp3' } as const
  return { ...names, ...origin, runs: runs.map((figures) => ({ figures })), ...own }
}

const rate = (megabytes: number) => ({ 'MB/s': megabytes, 'of the cap': megabytes / 125, errors: 0 })

describe('the cloud benchmark', () => {
  test('renders the medians of rows that were stored at different times, with Kafka beside them', async () => {
    await using folder = await temporaryFolder()
    const path = join(folder.path, 'cloud.json')
    const starved = { 's to catch up': Infinity, 'MB/s produced': 30, 'MB/s produced alone': 40, 'ISR shrinks': 2 }
    for (const each of [
      row({ name: 'full', kind: 'full-return', about: 'a return' }, starved),
      row({ version: 'replaced' }, rate(1)),
      row({}, rate(120), rate(50), rate(100)),
      row({ system: 'kafka', version: '4.4.0' }, rate(110), rate(110), rate(110)),
      row({ disk: 'P10' }, rate(25)),
    ]) {
      storeRow(path, each, ['rate', 'full'])
    }
    expect(cloudTables(readRows(path)).split('\n')).toEqual([
      '| Greatest rate | Disk | Runs | Rookery | Kafka 4.4.0 |',
      '| --- | --: | --: | --: | --: |',
      '| batches (`rate`) | gp3 | 3 | 100 MB/s, **0.80** of the cap | 110 MB/s, **0.88** of the cap |',
      '| batches (`rate`) | P10 | 1 | 25.0 MB/s, **0.20** of the cap | not measured |',
      '',
      '| While producers fill 3 disks | Disk | Runs | Rookery |',
      '| --- | --: | --: | --: |',
      '| a return (`full`) | gp3 | 1 | not caught up in time; producers at 30.0 MB/s (40.0 alone); 2 ISR shrinks |',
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

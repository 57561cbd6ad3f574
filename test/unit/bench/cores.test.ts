import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { sumOfTotals } from '../../../bench/cores/load-generators.ts'
import { type CoresRow, readCoresRows, storeCoresRow } from '../../../bench/cores/stored-rows.ts'
import { coresTables } from '../../../bench/cores/tables.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

/** The brokers are Rookery with 1 and 4 threads, and Kafka. */
function row(name: string, ...figures: Record<string, number[]>[]): CoresRow {
  const brokers = figures.map((each, i) => ({
    threads: [1, 4][i],
    idleMegabytes: [100, 220, 900][i]!,
    warmUpSeconds: 3,
    isWarm: true,
    figures: each,
  }))
  const origin = { command: 'npm run bench', commit: 'abc1234', date: '2026-01-02T03:04:05Z', machine: 'a box' }
  return { row: name, ...origin, runSeconds: 1, loadProcesses: 1, brokers }
}

const unpadded = (text: string) => text.replace(/ +/g, ' ').split('\n')

test('the tables of the cores benchmark compare the medians of each broker with one thread', () => {
  const rates = (rate: number[], cpu: number, busiest: number) => ({
    'records/s': rate,
    'CPU s/GB': [cpu],
    'busiest thread s/GB': [busiest],
  })
  const text = coresTables([
    row('keyed', rates([900, 200, 100], 2, 1.6), rates([500], 3, 0.4), rates([400], 4, 0.8)),
    row('single', { 'mean ms': [0.4] }, { 'mean ms': [0.5] }, { 'mean ms': [0.2] }),
  ])
  expect(unpadded(text)).toEqual(
    expect.arrayContaining([
      '| keyed | 1 thread | 200 | 2.00 | 1.60 |',
      '| | 4 threads | 500 (2.50) | 3.00 (1.50) | 0.40 (0.25) |',
      '| | Kafka | 400 (2.00) | 4.00 (2.00) | 0.80 (0.50) |',
      '| 4 threads | 220 (+40 a thread) | 0.50 (+0.10) |',
      '| Kafka | 900 | 0.20 (-0.20) |',
    ]),
  )
})

test('the tables of the cores benchmark show the rate where threads cannot be measured', () => {
  const text = coresTables([row('keyed', { 'records/s': [200] }, { 'records/s': [300] })])
  expect(unpadded(text)).toContain('| | 4 threads | 300 (1.50) | - | - |')
})

test('a stored row of the cores benchmark replaces only the same load, and no file of another benchmark', async () => {
  await using folder = await temporaryFolder()
  const path = join(folder.path, 'cores.json')
  expect(coresTables(readCoresRows(path))).toBe('No run is stored.')
  const [first, other, again] = [row('a', { n: [1] }), row('b', { n: [2] }), row('a', { n: [3] })]
  for (const each of [first, other, again]) storeCoresRow(path, each)
  expect(readCoresRows(path)).toEqual([again, other])
  await writeFile(path, '{"cells":[]}')
  expect(() => storeCoresRow(path, first)).toThrow('has results in another format')
})

test('the rates of several load processes add up, although their clocks ran for different times', () => {
  const totals = (seconds: number, records: number, acknowledged: number[]) => ({
    measured: {
      seconds,
      produced: { records, bytes: records * 10 },
      fetched: { records: 0, bytes: 0 },
      requests: records,
      latencyMs: { p50: seconds, p99: seconds, max: seconds },
    },
    acknowledged,
    fetchedRecords: 0,
  })
  expect(sumOfTotals([totals(1, 100, [70, 50]), totals(2, 600, [300, 400])])).toMatchObject({
    measured: { seconds: 1, produced: { records: 400, bytes: 4000 }, latencyMs: { p99: 2 } },
    acknowledged: [370, 450],
  })
})

import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import type { BenchOptions } from '../../../bench/benchmark.ts'
import { commitError, encodeBatch, produceError } from '../../../bench/load/frames.ts'
import { parseOptions } from '../../../bench/options.ts'
import { reportPage } from '../../../bench/report/print.ts'
import { type Row, readRows, storeRows } from '../../../bench/report/rows.ts'
import { publishedTable } from '../../../bench/report/table.ts'
import { foreignTicks } from '../../../bench/rig/company.ts'
import { isWarm } from '../../../bench/rig/warm-up.ts'
import { type ColumnName, systemsOf } from '../../../bench/throughput/columns.ts'
import { planComparison } from '../../../bench/throughput/compare.ts'
import { plan } from '../../../bench/throughput/index.ts'
import { brokerRows, diskRow, isHeadline, publishedRates, reportOf, view } from '../../../bench/throughput/tables.ts'
import { meterStolenTime } from '../../../src/foundation/platform/index.ts'
import { apis, encodeResponse } from '../../../src/foundation/protocol/index.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

const keyed = 'keyed, 100 partitions'

/** The two rows that a column compares. */
function cell(name: string, column: ColumnName, own: number[], peer: number[], isPeerWarm = true): Row[] {
  const common = { case: name, commit: 'abc1234', date: '2026-01-02T03:04:05Z', machine: 'a box', runSeconds: 20 }
  return systemsOf(column).map((system, i) => ({
    ...common,
    system,
    isSteady: i === 0 || isPeerWarm,
    samples: [own, peer][i]!.map((rate, run) => ({ 'records/s': rate, ...(run === 0 && { 'CPU µs/record': 7 }) })),
  }))
}

describe('the warm-up of the throughput benchmark', () => {
  test.each([
    ['continues after only two measuring intervals', [5, 5], 0, false],
    ['continues while the cost per interval falls', [9, 8, 7, 6], 0, false],
    ['continues after one slow interval while the cost is falling', [9, 8, 6, 8], 0, false],
    ['continues at a steady cost while the JVM is still compiling', [9, 9, 9, 9], 0.4, false],
    ['ends at a steady cost once the JIT compiler is idle', [9, 4, 4.1, 3.9], 0.01, true],
  ])('%s', (_, costs, compilerShare, expected) => {
    expect(isWarm(costs.map((cost) => ({ cost, compilerShare })))).toBe(expected)
  })
})

describe('the measurements that the throughput benchmark plans', () => {
  const cellsOf = (args: string[], done: Row[] = []) =>
    plan(parseOptions(['throughput', ...args]) as BenchOptions, done).flatMap(({ row, columns }) =>
      columns.map((column) => `${row.name}: ${column}`),
    )

  test('are four workloads in three fsync modes when compared with Kafka, and two beside the floor', () => {
    const cells = cellsOf(['--peer', 'kafka'])
    expect(cells).toHaveLength(14)
    expect(cells.slice(0, 3)).toEqual([`${keyed}: defaults`, `${keyed}: neither syncs`, `${keyed}: both sync`])
  })

  test('leave out the column in which both sync unless Rookery is compared with another broker', () => {
    expect(cellsOf(['--full']).join()).not.toMatch(/both sync/)
  })

  test.each([
    ['one 100 B record at a time, sync', 'one 100 B record at a time: defaults'],
    ['100 B, acks=-1, 1 partition, no sync', '100 B, acks=-1, 1 partition: neither syncs'],
    ['1.2 KB batches, no sync', '1.2 KB batches: neither syncs'],
  ])('use the fsync mode named in --rows %j', (rows, expected) => {
    expect(cellsOf(['--rows', rows])).toEqual([expected])
  })

  test('leave out measurements whose results are already stored', () => {
    const args = ['--peer', 'kafka', '--rows', keyed, '--columns', 'defaults|both']
    expect(cellsOf(args, cell(keyed, 'defaults', [], []))).toEqual([`${keyed}: both sync`])
  })

  test('include a stored measurement again if it lacks the result of the --peer broker', () => {
    const alone = cell(keyed, 'defaults', [], [])[0]!
    const args = ['--peer', 'kafka', '--rows', keyed, '--columns', 'defaults']
    expect(cellsOf(args, [alone])).toEqual([`${keyed}: defaults`])
  })

  test('are refused for an unknown --columns value, with a list of the valid values', () => {
    expect(() => cellsOf(['--columns', 'fast'])).toThrow(
      /--columns fast: .* defaults, neither syncs, both sync, floor$/,
    )
  })
})

describe('stored results of the throughput benchmark', () => {
  test('replace the earlier result of the same workload and fsync mode, and keep the others', async () => {
    await using folder = await temporaryFolder()
    const path = join(folder.path, 'results/throughput.jsonl')
    const [first, other] = [cell(keyed, 'defaults', [1], [2]), cell(keyed, 'both sync', [3], [4])]
    const again = cell(keyed, 'defaults', [5.5, 1e-7], [6])
    storeRows(path, [...first, ...other])
    storeRows(path, again)
    expect(readRows(path)).toEqual([...again, other[1]])
  })

  test("don't overwrite the results of another benchmark", async () => {
    await using folder = await temporaryFolder()
    const path = join(folder.path, 'start.jsonl')
    await writeFile(path, '{"figures":[]}\n')
    expect(() => storeRows(path, [])).toThrow('has results in another format')
  })

  test('are shown as ratios of medians with their duration, and only if both brokers were warm', () => {
    const rows = [
      ...cell('10 B in 128 KiB batches', 'defaults', [3000, 3000, 3000], [1000, 1000, 1000], false),
      ...cell(keyed, 'defaults', [90_000, 10_000, 30_000], [20_000, 20_000, 900_000]),
      ...cell('offset commits', 'neither syncs', [1], [1]),
    ]
    const table = publishedTable(brokerRows(rows, isHeadline), view)
    expect(table.split('\n').slice(0, 5)).toEqual([
      '| Load | Runs | Rookery | Kafka | Ratio, defaults |',
      '| --- | --: | --: | --: | --: |',
      '| keyed, 100 partitions | 3 × 20 s | 30.0 k records/s (10.0 k to 90.0 k), 7.00 CPU µs/record | 20.0 k records/s (20.0 k to 900 k), 7.00 CPU µs/record | **1.50** |',
      '| 10 B in 128 KiB batches | 3 × 20 s | 3,000 records/s (3,000 to 3,000), 7.00 CPU µs/record | not steady |  |',
      '',
    ])
    expect(table).toContain('at commit abc1234')
  })

  test('are published without a ratio if they have two commits, and not at all with two runs or two machines', () => {
    const [own, peer] = cell(keyed, 'defaults', [1, 1, 1], [2, 2, 2]) as [Row, Row]
    const published = (change: Partial<Row>) => publishedTable([own, { ...peer, ...change }], view)
    expect(published({})).toContain('**0.50**')
    expect(() => published({ samples: peer.samples.slice(1) })).toThrow(/needs 3 runs.* of Kafka has 2/)
    expect(published({ commit: 'def5678' })).not.toContain('0.50')
    expect(() => published({ machine: 'a rack' })).toThrow(/one machine.* on a box.* on a rack/)
  })

  test('are on a page with two charts, which has no figure of a cold broker', () => {
    const page = reportPage(reportOf(cell(keyed, 'defaults', [4321], [1234], false), ['a=<b>']))
    expect(page.match(/<svg/g)).toHaveLength(2)
    expect(page).toContain('4,321')
    expect(page).not.toContain('1,234')
    expect(page).toContain('a=&lt;b&gt;')
  })
})

test.each(['lz4', 'zstd'] as const)("the load generator's JSON shrinks by a realistic factor with %s", (codec) => {
  const { bytes, records } = encodeBatch({ recordBytes: 300, batchBytes: 65_536, isJson: true, codec })
  expect((records * 300) / bytes.length).toSatisfy((factor) => factor > 2 && factor < 10)
})

test('the CPU time counted for other programs excludes the benchmark, its descendants and kernel threads', () => {
  const line = (pid: number, name: string, parent: number, flags: number, times: string) =>
    `${pid} (${name}) S ${parent} 0 0 0 -1 ${flags} 0 0 0 0 ${times} 20 0 1`
  const lines = [
    line(1, 'init', 0, 256, '1 2 10 20'),
    line(7, 'kworker/0:1', 2, 0x20_8040, '0 9000 0 0'),
    line(50, 'node', 1, 0, '9000 0 9000 0'),
    line(51, 'node', 50, 0, '9000 0 0 0'),
    line(52, 'java', 51, 0, '9000 0 0 0'),
    line(60, 'a (b) c', 1, 0, '100 200 0 0'),
  ]
  expect(foreignTicks(lines, 50)).toBe(333)
})

test('the load generator sees an error in the last partition of a response', () => {
  const codes = [0, 0, 6]
  const produced = codes.map((errorCode, index) => ({ index, errorCode, baseOffset: 7 }))
  const committed = codes.map((errorCode, partitionIndex) => ({ partitionIndex, errorCode }))
  const responses = [
    encodeResponse(apis.Produce.response, 7, 0, { responses: [{ name: 'a', partitionResponses: produced }] }),
    encodeResponse(apis.OffsetCommit.response, 7, 0, { topics: [{ name: 'a', partitions: committed }] }),
  ].map((chunks) => Buffer.concat(chunks).subarray(4))
  expect([produceError(responses[0]!), commitError(responses[1]!)]).toEqual([6, 6])
})

describe('the comparison', () => {
  test('has one ratio for each level of durability, a tie where ranges overlap, and the figures of the disk', () => {
    const rows = [
      ...cell(keyed, 'both sync', [40, 50, 60], [4, 5, 6]),
      ...cell(keyed, 'neither syncs', [70, 80, 95], [90, 100, 110]),
    ]
    const disk = { ...rows[0]!, ...diskRow, samples: [{ 'syncs/s': 2000, 'MB/s': 300 }] }
    const text = publishedRates([disk, ...rows], isHeadline)
    expect(text).toContain(`| ${keyed} | 10.0 | tie (0.80) | 0.50 |`)
    expect(text).toContain(`| ${keyed} | records/s | 50.0 | 5.00 | 80.0 | 100 |`)
    expect(text).toMatch(/2,000 syncs a second.* 300 synced MB/)
  })

  test('needs Kafka on three nodes only if there are four cores', () => {
    const name = '3 replicas, large batches'
    const alone = [cell(name, 'both sync', [1], [])[0]!, cell(name, 'neither syncs', [1], [])[0]!]
    expect([2, 4].map((cores) => planComparison(name, alone, cores).length)).toEqual([0, 1])
    expect(reportPage(reportOf(alone, []))).toContain('Rookery ran alone')
  })

  test('marks a run during which the host took processor time', async () => {
    await using folder = await temporaryFolder()
    const path = join(folder.path, 'stat')
    await writeFile(path, 'cpu  100 0 100 100 0 0 0 10 0 0\ncpu0 1')
    const stolenShare = meterStolenTime(path)
    await writeFile(path, 'cpu  150 0 120 105 0 0 0 35 7 0\ncpu0 1')
    expect(stolenShare()).toBe(0.25)
    const row = { ...cell(keyed, 'defaults', [], [])[0]!, samples: [{ '% CPU of other programs': 25 }] }
    expect(reportPage(reportOf([row], []))).toContain(`repeat these loads: '${keyed}'`)
  })
})

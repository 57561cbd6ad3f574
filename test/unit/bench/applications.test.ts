import { join } from 'node:path'
import { expect, test } from 'vitest'
import { cases, inOrderOfRunning } from '../../../bench/applications/cases.ts'
import { type Row, readRows, storeRows } from '../../../bench/report/rows.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

const light = '3 nodes, 200 records/s'
const greatest = '1 node, greatest rate'

function cell(name: string, system: string, more: Partial<Row> = {}): Row {
  const samples = [
    { 'records/s': 9e4, 'ms p50': 2, 'ms p99': 12, cores: 0.5 },
    { 'records/s': 1e4 },
    { 'records/s': 3e4 },
  ]
  const origin = { commit: 'abc1234', date: '2026-01-02T03:04:05Z', machine: 'a box' }
  return {
    case: name,
    system,
    ...origin,
    ...(system !== 'Rookery' && { version: 'abc1234' }),
    runSeconds: 5,
    isSteady: true,
    samples,
    ...more,
  }
}

test("a stored result of an application's load replaces only that of the same load and broker", async () => {
  await using folder = await temporaryFolder()
  const path = join(folder.path, 'applications.jsonl')
  const kept = [cell(light, 'Kafka'), cell(greatest, 'Rookery'), cell(light, 'Rookery', { commit: 'def5678' })]
  for (const each of [cell(light, 'Rookery'), ...kept]) storeRows(path, [each])
  expect(readRows(path)).toEqual([kept[2], kept[0], kept[1]])
})

test('the load with idle partitions runs last, so that no other load meets them', () => {
  expect(inOrderOfRunning(cases).map(({ idlePartitions }) => idlePartitions)).toEqual([0, 0, 0, 0, 0, 10_000])
})

import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { Results } from '../../../bench/report/results.ts'
import { readRows } from '../../../bench/report/rows.ts'
import { spreadText } from '../../../bench/report/table.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

test('stored results name their origin, and hold only figures of five runs', async () => {
  await using folder = await temporaryFolder()
  const path = join(folder.path, 'results/start.jsonl')
  const results = new Results(path, ['start', '--rows', 'dist|load'])
  vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  for (const ms of [5, 1, 40, 2, 3]) results.add('start', 'Rookery', { ms })
  for (const ms of [1, 2, 3, 4, Number.NaN]) results.add('start', 'Kafka', { ms })
  expect(results.finish(5, 0.5)).toEqual([
    expect.stringContaining("Not stored: other programs or this machine's host used 50 %"),
  ])
  expect(readRows(path)).toEqual([])
  expect(results.finish(5, 0)).toEqual(['Left out, with too few runs: start: Kafka'])
  expect(readRows(path)).toMatchObject([
    {
      case: 'start',
      system: 'Rookery',
      command: "npm run bench -- start --rows 'dist|load'",
      commit: expect.stringMatching(/^([0-9a-f]{7}|unknown)/),
      date: expect.stringMatching(/^\d{4}-/),
      machine: expect.stringContaining(process.versions.node),
      samples: [5, 1, 40, 2, 3].map((ms) => ({ ms })),
    },
  ])
  expect(spreadText(readRows(path)[0]!, 'ms')).toBe('3.00 ms (1.00 to 40.0)')
})

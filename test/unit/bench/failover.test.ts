import { appendFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { phasesOf, summarize } from '../../../bench/failover/analysis.ts'
import { ApplicationTally } from '../../../bench/failover/applications.ts'
import {
  type Attempt,
  addAttempt,
  countedRuns,
  needsAttempt,
  type Observation,
  readAttempts,
} from '../../../bench/failover/attempts.ts'
import { audit } from '../../../bench/failover/audit.ts'
import { chartOf } from '../../../bench/failover/chart.ts'
import { GroupTally } from '../../../bench/failover/groups.ts'
import { marksIn } from '../../../bench/failover/log-marks.ts'
import { applicationIds, lanesOf, scenarios } from '../../../bench/failover/plan.ts'
import { Pulse } from '../../../bench/failover/pulse.ts'
import { reportOf, tablesOf } from '../../../bench/failover/report.ts'
import { markdownTable, reportText } from '../../../bench/report/print.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

const quiet = { elapsedMs: 1000, lagMs: 3, cpuMs: { brokers: 200, ensemble: 10, clients: 50, others: 0 } }
const busy = { ...quiet, lagMs: 400, cpuMs: { ...quiet.cpuMs, others: 900 } }
const head = {
  system: 'kafka-kraft',
  case: 'kill-leader',
  date: '2026-01-02T03:04:05Z',
  commit: 'abc',
  machine: 'a box',
}
const failed: Attempt = { ...head, run: 1, samples: [], failure: 'no controller' }
const scenario = (id: string) => scenarios.find((each) => each.id === id)!

function observed(waitMs: number, more: Partial<Observation> = {}): Observation {
  const counts = { failedRequests: 2, acknowledged: 100, lost: 0, doubled: 0 }
  const times = {
    gaps: [
      [5, 10],
      [0, waitMs],
    ],
    marks: [['fenced', 2, waitMs / 2]],
    announcedMs: [waitMs],
  } as const
  return { victim: 1, controller: 2, faultAtMs: 0, recovered: true, load: quiet, ...counts, ...times, ...more }
}

function attempt(run: number, waitMs: number, more: Partial<Observation> = {}): Attempt {
  return { ...head, run, samples: [observed(waitMs, more)] }
}

describe('observing', () => {
  test('a gap begins at the last success, ignores earlier stalls, and may still be open', () => {
    const pulse = new Pulse(2, 100)
    for (const atMs of [10, 990, 1300, 1350]) pulse.beat(0, atMs)
    pulse.beat(1, 1002)
    expect(pulse.gaps(1000, 1400)).toEqual([
      [-10, 300],
      [2, 400],
    ])
  })

  test('service is steady only without a stall in the whole period', () => {
    const pulse = new Pulse(1, 100)
    expect(pulse.isSteady(0, 50)).toBe(false)
    for (const atMs of [10, 500, 550, 600]) pulse.beat(0, atMs)
    expect([pulse.isSteady(400, 610), pulse.isSteady(500, 610), pulse.isSteady(500, 800)]).toEqual([false, true, false])
  })

  test('an unacknowledged record in the log does not hide a lost one', () => {
    expect(audit(4, [0, 1, 1, 3, 4])).toEqual({ lost: 1, doubled: 1 })
  })

  test('a record read twice is no progress, and the leaver does not count as stopped', () => {
    const tally = new GroupTally(10, 1)
    const reads = ['read 10 0 0 7 990', 'read 10 1 0 7 2000', 'read 100 1 0 9 2500', 'read 10 1 0 8 3000']
    for (const line of [...reads, 'revoked 10 0 ', 'revoked 10 1 ']) tally.take(line)
    expect(tally.observe(1000, 3100, true)).toEqual({ size: 10, gap: [-10, 2000], stopped: 1, readTwice: 1 })
  })

  test('marks come from lines after the fault that name the victim', () => {
    const log = [
      '{"time":900,"msg":"became the controller"}',
      '{"time":1200,"msg":"became the controller"}',
      '1970-01-01T00:00:02.000Z INFO Fencing broker 3 at epoch 5 because its session has timed out.',
      '1970-01-01T00:00:03.000Z INFO Fencing broker 1 at epoch 7 because its session has timed out.',
    ]
    expect(marksIn(log.join('\n'), 2, 1, 1000)).toEqual([
      ['loaded', 2, 200],
      ['fenced', 2, 2000],
    ])
  })
})

describe('resuming', () => {
  test('keeps stored runs and drops a torn last line', async () => {
    await using folder = await temporaryFolder()
    expect(readAttempts(folder.path)).toEqual([])
    addAttempt(folder.path, attempt(1, 100))
    appendFileSync(join(folder.path, 'kafka-kraft.jsonl'), '{"system":"kaf')
    expect(readAttempts(folder.path)).toHaveLength(1)
    addAttempt(folder.path, attempt(2, 200))
    expect(readAttempts(folder.path)).toEqual([attempt(1, 100), attempt(2, 200)])
  })

  const disturbed = attempt(1, 100, { load: busy })
  test.each([
    ['not begun', true, []],
    ['done', false, [attempt(1, 100)]],
    ['capped', false, [attempt(1, 60_000, { recovered: false })]],
    ['slowed by its own system', false, [attempt(1, 100, { load: { ...quiet, lagMs: 400 } })]],
    ['disturbed once', true, [disturbed]],
    ['disturbed twice', false, [disturbed, disturbed]],
    ['failed twice', true, [failed, failed]],
    ['failed three times', false, [failed, failed, failed]],
  ])('a run that is %s needs another attempt: %s', (_, expected, attempts) => {
    expect(needsAttempt(attempts)).toBe(expected)
  })

  test('the repetition counts, even if it is slower', () => {
    expect(countedRuns([disturbed, failed, attempt(1, 900)])).toEqual([observed(900)])
  })

  test('a record lost in a disturbed run counts all the same', () => {
    expect(summarize([attempt(1, 100, { load: busy, lost: 1 }), attempt(1, 100)]).cells[0]?.lost).toBe(1)
  })
})

test('lanes share the runs evenly, and each does its first runs first', () => {
  const lanes = lanesOf([scenario('app-kill'), scenario('app-gone')], 3, 2)
  expect(lanes.map((lane) => lane.map(({ scenario, run }) => `${scenario.id} ${run}`))).toEqual([
    ['app-kill 1', 'app-gone 2', 'app-kill 3'],
    ['app-gone 1', 'app-kill 2', 'app-gone 3'],
  ])
})

describe('phases', () => {
  test("of a controller's failover add up to the wait", () => {
    const marks = [
      ['suspected', 3, 2100],
      ['suspected', 2, 2000],
      ['elected', 2, 2050],
      ['loaded', 2, 2060],
      ['fenced', 2, 9000],
    ] as const
    const phases = phasesOf(observed(9100, { marks, announcedMs: [9070, 9030] }), scenario('kill-both'))
    expect(Object.values(phases)).toEqual([2000, 50, 10, 6940, 30, 40, 30])
  })

  test('are never negative when the announcement is seen late', () => {
    const phases = phasesOf(observed(100, { announcedMs: [80, 120] }), scenario('kill-leader'))
    expect(phases).toEqual({ detect: 50, 'elect leaders': 30, announce: 20, resume: 0 })
  })
})

describe('the report', () => {
  const runs = [attempt(1, 9000), attempt(2, 60_000, { recovered: false }), attempt(3, 800, { lost: 2 })]
  const summary = summarize([failed, ...runs, { ...attempt(1, 90), system: 'rookery-raft' }])

  test('gives median and worst, and marks capped and missing runs', () => {
    expect(markdownTable(tablesOf(summary).producers)).toContain(
      '| SIGKILL of a leader | 0.09 (0.09), n=1 | 9.0 (>60) |',
    )
  })

  test("gives each client's own wait, not the probe's", () => {
    const applications = applicationIds.map((id, i) => ({
      id,
      writeMs: [1500, 61_000, 900, null][i]!,
      readMs: 1,
      errors: 0,
    }))
    const tables = tablesOf(summarize([{ ...attempt(1, 9000, { applications }), case: 'app-gone' }]))
    expect(markdownTable(tables.applications)).toContain('| librdkafka writes | 61.0 (61.0) |')
    expect(markdownTable(tables.applications)).toContain('| @platformatic/kafka writes | >65 (>65) |')
  })

  test('names failed attempts and lost records', () => {
    expect(reportText(reportOf(summary), markdownTable)).toContain('- kafka-kraft kill-leader, run 1: no controller')
    expect(reportText(reportOf(summary), markdownTable)).toContain('| … lost | 0 | 2 |')
  })

  test('draws all bars on one scale', () => {
    const widths = [...chartOf(summary).matchAll(/width="([\d.]+)"[^>]*><title>detect: /g)].map(([, px]) => Number(px))
    expect(widths).toEqual([expect.closeTo(2.45, 0), 245])
  })

  test('names the session timeout of each bar', () => {
    const chart = chartOf(summarize([attempt(1, 9000), { ...attempt(1, 3000), case: 'equal-leader' }]))
    expect(chart.match(/Kafka 4\.4[^<]*/g)).toEqual([
      'Kafka 4.4, KRaft (session 9 s)',
      'Kafka 4.4, KRaft (session 3 s)',
    ])
  })
})

test("an application's wait is its longest gap, and null for a partition that has not resumed", () => {
  const tally = new ApplicationTally('java')
  for (const atMs of [900, 3900, 4000]) {
    for (const partition of [0, 1, 2]) {
      tally.take(`write ${partition}`, atMs)
      tally.take(`read ${partition} ${partition === 2 ? 7 : atMs}`, atMs) // partition 2 repeats one record
    }
    tally.take('error TimeoutException', atMs)
  }
  expect(tally.observe(1000, 4100)).toEqual({ id: 'java', writeMs: 3000, readMs: null, errors: 2 })
})

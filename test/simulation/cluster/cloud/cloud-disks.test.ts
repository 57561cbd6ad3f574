/**
 * Whole nodes on a cloud's capped disks and distances. `node test/simulation/cluster/cloud/main.ts SCENARIO --disk DISK` prints
 * the figures of a case.
 */
import { describe, expect, test } from 'vitest'
import { median } from '../../../../src/operations/bench/search.ts'
import { timeout } from '../../simulator/series.ts'
import type { disks } from './cloud.ts'
import { type Figures, scenarios } from './scenarios.ts'

type Name = keyof typeof scenarios
type Disk = keyof typeof disks

interface Limits {
  readonly least?: Figures
  readonly most?: Figures
  /** A figure that varies widely with the seed. Its limit is for the median of `seeds`, and all others are for each seed. */
  readonly byMedian?: string | undefined
  readonly settings?: readonly string[]
}

const seeds = [1, 2, 3, 4, 5]

/** Each figure of the scenario must be within its limits. No request may fail, no ISR shrink and no leader move. */
async function expectFigures(name: Name, disk: Disk, { byMedian, settings = [], ...limits }: Limits) {
  if (byMedian === undefined) return expectWithin(await scenarios[name]({ disk, settings }), limits)
  const runs: Figures[] = []
  for (const seed of seeds) runs.push(await scenarios[name]({ disk, settings, seed }))
  const middle = median(runs.map((figures) => figures[byMedian]!))
  for (const figures of runs) expectWithin({ ...figures, [byMedian]: middle }, limits)
}

function expectWithin(figures: Figures, { least = {}, most = {} }: Limits) {
  const within = { ...('errors' in figures && { errors: 0 }), ...('upsets' in figures && { upsets: 0 }), ...most }
  const missed = [
    ...Object.entries(least).flatMap(([key, limit]) => (figures[key]! >= limit ? [] : `${key} is below ${limit}`)),
    ...Object.entries(within).flatMap(([key, limit]) => (figures[key]! <= limit ? [] : `${key} is above ${limit}`)),
  ]
  expect(missed, JSON.stringify(figures)).toEqual([])
}

/** The cases of the gate. All others are long. */
const gate = ['beside-cleaner gp3-strict', 'stall slow', 'steady-regions gp3']

function check(title: string, name: Name, disk: Disk, limits: Limits) {
  const tags = gate.includes(`${name} ${disk}`) ? [] : ['long']
  test(`${title} (${name} on ${disk})`, { timeout, tags }, () => expectFigures(name, disk, limits))
}

describe('an application hardly notices', () => {
  // A record may wait behind a piece of 1 MiB, which takes gp3 8.4 ms. One in a hundred may meet two.
  const most = { addedP50: 4.2, addedP99: 17, coldReads: 1 }
  const cases = [
    ['the reader of a backlog of 100 partitions', 'beside-reader'],
    ['the reader of a backlog of one partition', 'beside-reader-single'],
    ['a reader on another data thread', 'beside-reader-threads'],
    ['readers on three nodes', 'beside-readers-cluster'],
    ['the cleaner', 'beside-cleaner'],
    ['a move between directories', 'beside-move'],
    ['a node that returns', 'beside-returning-node'],
  ] as const
  for (const [title, name] of cases) {
    check(title, name, 'gp3', { most, least: { done: 1, share: 0.7 } })
    // Time that a disk without a burst leaves free for commits is lost. In a cluster, a record waits for the slowest of three.
    // The target of the move is a second directory on the same disk, whose scheduler sees no commits.
    const addedP50 = /cluster|node|move/.test(name) ? 8.4 : most.addedP50
    // Beside a node that returns, the seed moves the added p99 between 10 and 22 ms.
    const byMedian = name === 'beside-returning-node' ? 'addedP99' : undefined
    check(title, name, 'gp3-strict', { most: { ...most, addedP50 }, least: { done: 1, share: 0.3 }, byMedian })
  }
  for (const disk of ['gp3', 'gp3-strict'] as const) {
    check('the scrubber', 'beside-scrubber', disk, { most, least: { done: 1, share: 0.15 } })
    check('a reader, with one record a second', 'beside-reader-sparse', disk, {
      most: { addedP50: 17, addedP99: 34, coldReads: 1 },
      // The mean delay that is allowed leaves a disk without a burst idle for most of the time.
      least: disk === 'gp3' ? { done: 1, share: 0.7 } : { share: 0.2 },
    })
    check('more readers than the pool has threads, nor does its consumer', 'beside-readers-small-pool', disk, {
      most: { ...most, consumerP99: 25 },
      least: { done: 1 },
    })
  }
  for (const name of ['beside-reader', 'beside-cleaner'] as const) {
    check('background work on a disk with few operations', name, 'p10', { most: { p99Ratio: 4 }, least: { done: 1 } })
  }
})

describe('without producers the whole disk goes to', () => {
  const cases = [
    ['the reader of 100 partitions', 'idle-reader'],
    ['the reader of one partition', 'idle-reader-single'],
    ['the cleaner', 'idle-cleaner'],
    ['a node that returns', 'idle-returning-node'],
  ] as const
  for (const [title, name] of cases) {
    check(title, name, 'gp3', { least: { done: 1, share: 0.9 }, most: { coldReads: 1 } })
    check(title, name, 'gp3-strict', { least: { done: 1, share: 0.75 }, most: { coldReads: 1 } })
  }
})

describe.each(['slow', 'slow-strict'] as const)('beside producers that alone fill the disk', (disk) => {
  const least = { done: 1, aloneShare: 0.85, producerShare: 0.5 }
  check('a backlog keeps a share', 'saturated-reader', disk, {
    least: { ...least, share: 0.15 },
    most: { coldReads: 1 },
  })
  check('a compaction ends', 'saturated-cleaner', disk, { least })
  check('a node catches up on 12 partitions', 'saturated-returning-node', disk, { least })
  check('a node catches up on one partition', 'saturated-returning-node-single', disk, { least })
  check('a follower with a slower disk does not hold them back', 'saturated-slow-follower', disk, {
    least: { share: 0.75 },
  })
  check('checkpoints end before the journal is full, and stop no producer for long', 'saturated-journal', disk, {
    least: { checkpoints: disk === 'slow' ? 2 : 1, producerShare: 0.35 },
    most: { journalMib: 128, longestGapMs: 500 },
    // By default a part of this load passes the journal by, once the disk is at its limit.
    settings: ['log.journal.mode=always'],
  })
  check('a compacted topic stays bounded', 'saturated-compacted', disk, {
    least: { writtenMib: 300 },
    most: { latePeakMib: 250 },
  })
})

describe('a disk that stalls beside background work', () => {
  const limits = { least: { smallestIsr: 2 }, most: { upsetsBefore: 0, noticedMs: 3500 } }
  check('is noticed as soon as on an idle node', 'stall', 'slow', limits)
  check('is noticed as soon as on an idle node', 'stall', 'slow-strict', limits)
})

describe('producers', () => {
  const cases = [
    ['rate-batches-few', 0.9, 0.52],
    ['rate-batches-many', 0.85, 0.5],
    ['rate-batches-narrow', 0.48, 0.22],
    ['rate-keyed', 0.45, 0.4],
    ['rate-medium', 0.9, 0.3],
    ['rate-large', 0.9, 0.52],
  ] as const
  // The journal writes each byte twice, so small appends reach half of the cap. P10 runs out of operations first.
  for (const [name, gp3, p10] of cases) {
    check(`get ${gp3} of the cap`, name, 'gp3', { least: { share: gp3 } })
    check(`get ${p10} of the cap on a disk with few operations`, name, 'p10', { least: { share: p10 } })
  }
  for (const name of ['rate-medium', 'rate-batches-random'] as const) {
    check('get half of the cap on a disk with few operations, with log.journal.mode=always', name, 'p10', {
      least: { share: 0.5 },
      settings: ['log.journal.mode=always'],
    })
  }
  check('stay off the journal although some syncs are small', 'rate-batches-random', 'gp3', { least: { share: 0.9 } })
  check('get the whole cap back after a minute with few operations', 'changing-caps', 'slow', {
    least: { first: 0.8, changed: 0.2, back: 0.8 },
  })
})

describe('with 40 ms between the nodes', () => {
  check('a record takes about one round trip', 'steady-regions', 'gp3', { most: { p50: 50 } })
  check('a record takes about one round trip a minute after they were near', 'changing-distance', 'gp3', {
    most: { p50: 50 },
  })
  check('producers get 0.8 of the cap', 'rate-regions', 'gp3', { least: { share: 0.8 } })
})

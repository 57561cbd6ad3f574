/** A few seeds of each simulation. `npm run test:long` runs fresh ones. The smoke tests have one seed of most long ones. */
import { describe, expect, test } from 'vitest'
import { scaled } from '../../support/scale.ts'
import { seriesLength } from '../../support/seeds.ts'
import { runSeedTwice } from '../simulator/presets.ts'
import { expectSeedsPass, timeout } from '../simulator/series.ts'
import { lateNames, staleNames } from '../simulator/swarm/draw.ts'

/** `npm run test:crashes` raises these. */
const nodeSeeds = scaled(seriesLength(4, 8), 'ROOKERY_NODE_SEEDS')
const powerLosses = scaled(20, 'ROOKERY_POWER_LOSSES')
const clusterSeeds = scaled(3, 'ROOKERY_CLUSTER_SEEDS')

describe('a simulated node', { timeout }, () => {
  test('keeps its promises under faults of every kind, and serves after them', { tags: 'long' }, async () => {
    const work = seriesLength({ acked: 400, resumes: 8 }, { acked: 800, resumes: 16 })
    const least = { ...work, refused: 1, commits: 1, topicsDeleted: 1, compactedAway: 1 }
    await expectSeedsPass(['node'], { seeds: nodeSeeds, least, threadsEvery: 2 })
  })

  test('keeps all that it acknowledged through power losses', { tags: 'long' }, async () => {
    await expectSeedsPass(['power-losses'], { seeds: powerLosses / 5, least: { powerLosses }, threadsEvery: 2 })
  })

  test('does the same again for the same seed, with one thread and with several', { tags: 'long' }, async () => {
    const { traceHash } = await runSeedTwice(['threads'], { seed: 2 })
    expect((await runSeedTwice(['node'], { seed: 4 })).traceHash).not.toBe(traceHash)
  })
})

describe('a simulated cluster', { timeout }, () => {
  test('keeps its promises under faults of every kind, and is whole after them', async () => {
    const least = { acked: 150, fetched: 60, resumes: 12, commits: 1 }
    await expectSeedsPass(['cluster'], { seeds: clusterSeeds, least, threadsEvery: 2 })
  })

  test('keeps them with brokers that are no controllers, too', { tags: 'long' }, async () => {
    await expectSeedsPass(['separate-roles'], { seeds: clusterSeeds / 2, least: { acked: 50 }, threadsEvery: 2 })
  })

  test('does the same again for the same seed, also with data threads', async () => {
    expect((await runSeedTwice(['cluster', 'threads'], { seed: 4 })).traceHash).toMatch(/^[\da-f]{16}$/)
  })

  test('keeps transactions atomic, and ends them', { tags: 'long' }, async () => {
    const least = { transactionsCommitted: 2, transactionsAborted: 2, zombies: 2 }
    await expectSeedsPass(['transactions'], { seeds: 2, least, threadsEvery: 2 })
  })

  test('shows the same records on all replicas of a compacted topic', { tags: 'long' }, async () => {
    await expectSeedsPass(['compaction'], { seeds: 1, least: { acked: 1 } })
  })

  test('never has two owners of a partition in a consumer group, and has all partitions owned in the end', {
    tags: 'long',
  }, async () => {
    const least = { handovers: 1, lostResponses: 1, coordinatorLoads: 1, offsetCompactions: 1 }
    await expectSeedsPass(['consumer-groups'], { seeds: 1, least })
  })

  test('loses nothing with ZooKeeper, and keeps transactions whole there', { tags: 'long' }, async () => {
    const least = { acked: 1, transactionsCommitted: 1 }
    await expectSeedsPass(['zookeeper', 'transactions'], { seeds: 1, least })
  })

  test("delivers every record of a share group within the group's rules", { tags: 'long' }, async () => {
    const least = { acceptances: 2, redeliveries: 2, deadLetters: 2, loads: 2 }
    await expectSeedsPass(['queues'], { seeds: 1, least })
  })

  test('delivers each due record of a schedule topic once, and no cancelled one', { tags: 'long' }, async () => {
    await expectSeedsPass(['schedules'], { seeds: 1, least: { deliveries: 1, replacements: 1, cancellations: 1 } })
  })
})

test('the swarm keeps records where tiering, a copy with gaps and a wrong clock meet', { timeout }, async () => {
  const only = ['tiering', 'mirror', 'wrong-clock', 'store-away', 'kill']
  await expectSeedsPass(['swarm'], { seeds: 3, only, least: { acked: 100, objects: 2, gaps: 1 } })
})

test.for([
  ['long-cut,roaming,newcomers', { transactionsCommitted: 5, commits: 5, newcomersInCuts: 1 }],
  ['long-pause,admins,hasty-producers,snapshots', { confirmedChanges: 20, snapshotsApplied: 1 }],
  ['late-metadata,recreated-topics,newcomers', { recreatedTopics: 2, newcomers: 2 }],
  ['stop,slow-calls,sparse-records', { slowCalls: 10, sparseRecords: 10 }],
  ['kill,old-records,latest-groups', { oldRecords: 4, latestGroups: 6 }],
] as const)('no node of the swarm acts on stale knowledge with %s', { timeout }, async ([names, least]) => {
  await expectSeedsPass(['swarm'], { seeds: 2, only: names.split(','), least })
})

test('the swarm does the same again for a seed with long faults and their clients', {
  tags: 'long',
  timeout,
}, async () => {
  expect((await runSeedTwice(['swarm'], { seed: 2, only: staleNames })).traceHash).toMatch(/^[\da-f]{16}$/)
})

test("the swarm keeps records through an operator's slips, and the runbook brings them back", { timeout }, async () => {
  const only = ['slip-one-node', 'slip-move', 'slip-all-nodes', 'slip-metadata']
  await expectSeedsPass(['swarm'], { seeds: 3, only, least: { slips: 2, refilled: 1 } })
})

test('the swarm keeps records through power losses on capped disks, while logs switch to and from the journal', {
  tags: 'long',
  timeout,
}, async () => {
  const only = ['capped-disks', 'switching-logs', 'power-loss', 'power-loss-of-all']
  const least = { acked: 40, queuedAtDisks: 100, coldBytes: 1, logSwitches: 20 }
  await expectSeedsPass(['swarm'], { seeds: 2, only, least })
})

test('the swarm serves or lists each surviving record after a rescue, whatever the order of the commands', {
  timeout,
}, async () => {
  await expectSeedsPass(['swarm'], { seeds: 2, only: ['rescue', 'kill'], least: { rescues: 1, recordsAfterSlips: 2 } })
})

test('memory and disk agree after a directory has failed among deletions, trims and moves', { timeout }, async () => {
  const only = ['tiny-limits', 'directory-full', 'directory-no-descriptors']
  const least = { reopens: 2, tenantTopics: 12, tenantTrims: 3, tenantMoves: 3 }
  await expectSeedsPass(['swarm'], { seeds: 3, only, least })
})

test('the swarm keeps records through removed files, and commits with slow voters', { timeout }, async () => {
  await expectSeedsPass(['swarm'], {
    seeds: 2,
    only: lateNames,
    least: { removedFolders: 1, removedCheckpoints: 1, lostPartitions: 1 },
  })
})

test('the swarm keeps records when the wrong voters are removed', { tags: 'long', timeout }, async () => {
  await expectSeedsPass(['swarm'], { seeds: 2, only: ['slip-voters'], least: { acked: 1 } })
})

test('three brokers with failing disks keep acknowledged records', { timeout }, async () => {
  // The seed also chooses the scenario, by its last digit.
  const seeds = seriesLength(10, 20)
  await expectSeedsPass(['bad-disks'], { seeds, least: { acked: 10 * seeds, repairs: 1 }, threadsEvery: 3 })
})

test('a healthy cluster takes every send of an application that blocks or is throttled', {
  tags: 'long',
  timeout,
}, async () => {
  await expectSeedsPass(['producers'], { seeds: 8, least: { recordsSent: 500, hardships: 8 } })
})

test('a tiered topic keeps its records under a store that fails', { tags: 'long', timeout }, async () => {
  const least = { remoteRecords: 1, transactions: 1, storeErrors: 1, deletedSlices: 1 }
  await expectSeedsPass(['tiered'], { seeds: seriesLength(2, 5), least, threadsEvery: 2 })
})

test('a mirror and every restore are a prefix of the source under random faults', {
  timeout,
  tags: 'long',
}, async () => {
  await expectSeedsPass(['copies'], { seeds: 1, least: { faults: 1, kills: 1, batches: 1, markers: 1, restores: 1 } })
})

test('after a backup, mirror, refill or repair that reports success, nothing is missing', { timeout }, async () => {
  await expectSeedsPass(['disasters'], { seeds: seriesLength(3, 100), least: { kept: 1, interruptions: 1 } })
})

test('a restore gives back whatever a job reported, or verify and the metrics say why not', {
  timeout,
  tags: 'long',
}, async () => {
  const least = { reports: 1, restoredTopics: 1, deletedTopics: 1, kills: 1 }
  await expectSeedsPass(['backups'], { seeds: 2, least })
})

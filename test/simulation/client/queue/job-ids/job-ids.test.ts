import { describe, test } from 'vitest'
import { scaled } from '../../../../support/scale.ts'
import { expectCaught, expectSeedsPass, timeout } from '../../../simulator/series.ts'
import { jobIdBugs } from './bugs.ts'
import { runJobIds } from './run.ts'

describe('jobs that are addressed by their id', { timeout }, () => {
  test('keep their guarantees while brokers and workers fail', async () => {
    const least = { dropped: 1, reads: 1, cancelled: 1, brokerFaults: 1, jobsAtLimit: 1, sharedCalls: 1 }
    await expectSeedsPass(['job-ids'], { seeds: 1, least })
  })

  test('keep them through lost locks, open transactions, pauses, expiries and full disks', {
    tags: 'long',
  }, async () => {
    const least = {
      lostLocks: 1,
      transactions: 1,
      pauses: 1,
      aborts: 1,
      cancelledWhileRunning: 1,
      retries: 1,
      clears: 1,
      deadCallers: 1,
      expiredHolds: 1,
      expiredStates: 1,
      markedBounds: 1,
      trims: 1,
      heldPasses: 1,
      heldOnFullDisk: 1,
      sweptJobs: 1,
      refusedClears: 1,
      deletedGroups: 1,
      keyedAborts: 1,
    }
    await expectSeedsPass(['job-ids'], { seeds: scaled(10), least })
  })

  test.each(Object.entries(jobIdBugs))('the simulation finds that %s', { tags: 'long' }, async (_, bug) => {
    await expectCaught(bug, 100, runJobIds)
  })
})

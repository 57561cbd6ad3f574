import { describe, test } from 'vitest'
import { FailedList } from '../../../../src/client/jobs/failed-list.ts'
import { DeadLetterWriter } from '../../../../src/client/queue/dead-letter-writer.ts'
import { GroupStart } from '../../../../src/client/queue/group-start.ts'
import { DeliveryState } from '../../../../src/client/queue/job-states.ts'
import { scaled } from '../../../support/scale.ts'
import { replacing } from '../../simulator/cluster/replacing.ts'
import { expectCaught, expectSeedsPass, type PlantedBug, timeout } from '../../simulator/series.ts'
import { runJobs } from './run.ts'

const bugs: Readonly<Record<string, PlantedBug>> = {
  'a job fails without its dead letter': {
    install: () => replacing(DeadLetterWriter, 'write', async () => undefined),
    property: 'every job ends',
  },
  'a new group begins at the end': {
    install: () => replacing(GroupStart, 'apply', async () => undefined),
    property: 'every job ends',
  },
  'a job that fails by crashes stores no end': {
    install: () => replacing(DeliveryState, 'hasStoredEnd', () => false),
    property: 'a wait tells the end',
  },
  'a retry takes every job for one that has left the list': {
    install: () => replacing(FailedList, 'has', () => false),
    property: 'every job ends',
  },
}

describe('a queue with default options', { timeout, tags: 'long' }, () => {
  test('ends every accepted job while workers and brokers are killed', async () => {
    const least = { failed: 1, brokerKills: 1, retries: 1, refusedRetries: 1, limits: 1, fullBudgets: 1, resets: 1 }
    await expectSeedsPass(['jobs'], { seeds: scaled(10), least })
  })

  test.each(Object.entries(bugs))('the simulation finds that %s', async (_, bug) => {
    await expectCaught(bug, 20, runJobs)
  })
})

import { describe, test } from 'vitest'
import { scaled } from '../../../../support/scale.ts'
import { expectCaught, expectSeedsPass, timeout } from '../../../simulator/series.ts'
import { failoverBugs } from './bugs.ts'
import { runFailovers } from './run.ts'

describe('running jobs', { timeout }, () => {
  test('stay with their workers while leaders stop, die and move', async () => {
    const least = { runningInFault: 1, stops: 1, kills: 1, moves: 1, leaderChanges: 1 }
    await expectSeedsPass(['failovers'], { seeds: 2, least, threadsEvery: 2 })
  })

  test('do so through cuts and outages, and the queue survives an unclean election', { tags: 'long' }, async () => {
    await expectSeedsPass(['failovers'], {
      seeds: scaled(10),
      least: { cuts: 1, outages: 1, unclean: 1 },
      threadsEvery: 2,
    })
  })

  test.each(Object.entries(failoverBugs))('the simulation finds that %s', { tags: 'long' }, async (_, bug) => {
    await expectCaught(bug, 300, runFailovers)
  })
})

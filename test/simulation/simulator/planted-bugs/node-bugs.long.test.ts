import * as fc from 'fast-check'
import { describe, test } from 'vitest'
import { groupBugs } from '../../broker/coordinators/group/bugs.ts'
import { actions, runModel } from '../../broker/coordinators/group/model.ts'
import { mutations } from '../../control-plane/raft/core/mutations.ts'
import { Simulator } from '../../control-plane/raft/core/simulator.ts'
import { journalBugs } from '../../storage/log/journal/bugs.ts'
import { crashPointOf, runJournal } from '../../storage/log/journal/run.ts'
import { bugs } from '../node/bugs.ts'
import { runNode } from '../node/run.ts'
import { threadBugs } from '../node/thread-bugs.ts'
import { expectCaught, timeout } from '../series.ts'

describe('the simulation of a node finds the bug when', { timeout }, () => {
  test.for(Object.entries(bugs))('%s', async ([, bug]) => {
    await expectCaught(bug, 60, (seed) => runNode({ seed, powerLossesOnly: true, ...bug }))
  })

  test.for(Object.entries(threadBugs))('%s', async ([, bug]) => {
    await expectCaught(bug, 60, (seed) => runNode({ seed, threads: true }))
  })
})

describe('the simulation of the write-ahead journal finds the bug when', { timeout }, () => {
  test.for(Object.entries(journalBugs))('%s', async ([, { wrapPlatform, ...bug }]) => {
    const optionsOf = (seed: number) => ({ seed, crashAfter: crashPointOf(seed), ...bug })
    const run = (seed: number) => runJournal({ ...optionsOf(seed), ...(wrapPlatform && { wrapPlatform }) })
    // The same run passes without the bug.
    await runJournal(optionsOf(await expectCaught(bug, 300, run)))
  })
})

describe('the simulation of Raft cores finds the bug when', { timeout }, () => {
  test.for(Object.entries(mutations))('%s', async ([, bug]) => {
    await expectCaught(bug, 2000, (seed) => new Simulator(seed, bug.make()).run(5000))
  })
})

describe('the model of a consumer group finds the bug when', { timeout }, () => {
  test.for(Object.entries(groupBugs))('%s', async ([, bug]) => {
    const samples = await fc.sample(actions, { numRuns: 400, seed: 1 })
    await expectCaught(bug, samples.length, (seed) => runModel(samples[seed - 1]!))
  })
})

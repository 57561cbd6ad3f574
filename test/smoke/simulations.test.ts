// One seed of each basic simulation. The simulation tier runs many, and checks that the checkers find planted bugs.
import { expect, test } from 'vitest'
import { Simulator } from '../simulation/control-plane/raft/core/simulator.ts'
import { runCluster } from '../simulation/simulator/cluster/run.ts'
import { runNode } from '../simulation/simulator/node/run.ts'
import { runJournal } from '../simulation/storage/log/journal/run.ts'

test('simulated Raft cores stay safe under faults', () => {
  expect(new Simulator(1).run(5000).committed).toBeGreaterThan(0)
})

test('a simulated node keeps acknowledged records under faults', async () => {
  expect((await runNode({ seed: 1 })).acked).toBeGreaterThan(0)
})

test('a simulated journal keeps acknowledged records through a crash', async () => {
  expect((await runJournal({ seed: 1, crashAfter: 300 })).journalBytes).toBeGreaterThan(0)
})

test('a simulated cluster keeps acknowledged records under faults', async () => {
  expect((await runCluster({ seed: 1 })).acked).toBeGreaterThan(0)
})

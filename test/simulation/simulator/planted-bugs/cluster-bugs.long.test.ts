import { describe, test } from 'vitest'
import { FencedWriter } from '../../../../src/control-plane/coordination/zookeeper/fenced-writer.ts'
import { ignoresHolders } from '../../broker/coordinators/group/bugs.ts'
import { shareBugs } from '../../broker/coordinators/share/bugs.ts'
import { runQueue } from '../../broker/coordinators/share/run.ts'
import { scheduleBugs } from '../../broker/schedule/bugs.ts'
import { runSchedules } from '../../broker/schedule/run.ts'
import { consumerBugs } from '../../client/api/consumer-bugs.ts'
import { producerBugs } from '../../client/api/producer-bugs.ts'
import { clusterBugs } from '../cluster/bugs.ts'
import { replacing } from '../cluster/replacing.ts'
import { runCluster } from '../cluster/run.ts'
import { expectCaught, timeout } from '../series.ts'
import { swarmBugs } from '../swarm/bugs.ts'
import { lateNames, type Name, seedsWith, staleNames } from '../swarm/draw.ts'
import { runSwarm } from '../swarm/run.ts'
import { slipBugs } from '../swarm/slips/bugs.ts'

describe('the simulation of a cluster finds the bug when', { timeout }, () => {
  // Most seeds show each bug. One that needs more gets an aimed fault.
  test.for(Object.entries(clusterBugs))('%s', async ([, bug]) => {
    await expectCaught(bug, 30, (seed) => runCluster({ ...bug.options, seed }))
  })

  test.for(Object.entries(shareBugs))('%s', async ([, bug]) => {
    await expectCaught(bug, 30, (seed) => runQueue({ seed, faults: ['kill', 'stop'] }))
  })

  test.for(Object.entries(scheduleBugs))('%s', async ([, bug]) => {
    await expectCaught(bug, 40, (seed) => runSchedules({ seed, faults: [] }))
  })

  test('a partition is assigned while another member holds it', async () => {
    await expectCaught(ignoresHolders, 10, (seed) => runCluster({ seed, consumerGroups: true }))
  })

  test('writes to ZooKeeper are not fenced', async () => {
    const install = () =>
      replacing(FencedWriter, 'fence', () => ({ type: 'check', path: '/controller_epoch', version: -1 }))
    const bug = { install, property: 'only the newest controller writes' }
    await expectCaught(bug, 120, (seed) => runCluster({ seed, zookeeper: true, faults: [] }))
  })
})

describe.each([
  ['the swarm', { ...swarmBugs, ...producerBugs }],
  ["the swarm's operator", slipBugs],
])('%s finds the bug when', { timeout }, (_finder, bugs) => {
  test.for(Object.entries(bugs))('%s', async ([, bug]) => {
    const seeds = seedsWith(bug.needs, bug.seed)
    // The seeds were found without these, unless the bug needs one.
    const without = ['capped-disks', 'switching-logs', ...staleNames, ...lateNames, 'default-minimum', 'rescue'].filter(
      (name) => !bug.needs.includes(name as Name),
    )
    await expectCaught(bug, 400, () => runSwarm({ seed: seeds.next().value, without }))
  })
})

describe("the swarm's service finds the bug when", { timeout }, () => {
  test.for(Object.entries(consumerBugs))('%s', async ([, bug]) => {
    const only = ['service', 'kill', 'cut-client']
    await expectCaught(bug, 150, (seed) => runSwarm({ seed, only, guarantee: bug.guarantee }))
  })
})

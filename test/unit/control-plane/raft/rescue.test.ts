import { expect, test } from 'vitest'
import { isAcrossRescue, replaceLog, rescuePosition } from '../../../../src/control-plane/raft/index.ts'
import { createSimulation } from '../../../simulation/simulator/platform/index.ts'
import { openSimulatedRaftStorage } from '../../../support/fakes/simulated-kv.ts'
import { entry, hardState, membership, ready } from './storage/store-fixture.ts'

const rescued = { term: 2 ** 24, lastIndex: 1_000_000_002, voterCount: 1 }

test('a power loss at any step of a rescue leaves the new log, or the old one for another try', async () => {
  const termsFound = new Set<number>()
  for (let steps = 0, isDone = false; !isDone; steps++) {
    const simulation = createSimulation({ seed: steps + 1 })
    const host = simulation.host('node')
    const open = () =>
      simulation.run(
        openSimulatedRaftStorage({
          platform: host.platform,
          directory: '/raft',
          bootstrap: membership,
          scheduleSync: (sync) => sync(),
        }),
      )
    let storage = await open()
    const state = () => ({
      term: storage.hardState.term,
      lastIndex: storage.log.lastIndex,
      voterCount: storage.membership.voters.length,
    })
    const rescue = () => {
      const position = rescuePosition(storage)
      return replaceLog(
        storage,
        { ...position, membership: { voters: membership.voters.slice(0, 1) }, data: Buffer.from('metadata') },
        position.term,
      )
    }
    await simulation.run(storage.persist(ready({ entries: [entry(1, 1), entry(2, 1)], hardState: hardState(1, 2, 1) })))
    const before = state()
    const lastEvent = simulation.eventCount + steps
    void rescue().then(() => {
      isDone = true
    })
    await simulation.runUntil(() => isDone || simulation.eventCount >= lastEvent)
    host.crash()
    host.restart()
    storage = await open()
    termsFound.add(state().term)
    if (state().term === before.term && !isDone) {
      expect(state()).toEqual(before)
      await simulation.run(rescue())
    }
    expect(state()).toEqual(rescued)
  }
  expect([...termsFound]).toEqual([1, rescued.term])
})

test.each([
  [1, 2, false],
  [1, rescued.term, true],
  [0, rescued.term, false],
])('a rescue lies between the terms %i and %i: %s', (a, b, expected) => {
  expect([isAcrossRescue(a, b), isAcrossRescue(b, a)]).toEqual([expected, expected])
})

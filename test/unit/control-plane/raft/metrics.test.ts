import { expect, test } from 'vitest'
import type { RaftCore, Ready } from '../../../../src/control-plane/raft/index.ts'
import { RaftMetrics } from '../../../../src/control-plane/raft/metrics.ts'
import { Metrics } from '../../../../src/foundation/telemetry/index.ts'
import { ManualTime } from '../../../support/fakes/manual-time.ts'
import { entry, membership, ready } from './storage/store-fixture.ts'

function probed(changes: object = {}) {
  const core = {
    role: 'follower',
    hasVote: true,
    leaderId: null,
    votedFor: null,
    commitIndex: 0,
    lastIndex: 3,
    term: 7,
    membership,
    ...changes,
  }
  const [metrics, time] = [new Metrics(), new ManualTime()]
  time.advance(100)
  return { core, metrics, time, probe: new RaftMetrics(metrics, core as RaftCore, time) }
}

test.each([
  ['unattached', {}],
  ['follower', { leaderId: 2 }],
  ['observer', { hasVote: false }],
  ['prospective', { role: 'preCandidate' }],
  ['leader', { role: 'leader' }],
])("a Raft member's metrics have the state %s for %j", (state, changes) => {
  const states = Object.entries(probed(changes).metrics.snapshot()).filter(
    ([name, value]) => name.includes('state') && value === 1,
  )
  expect(states).toEqual([[`current-state,current_state=${state}`, 1]])
})

test("a Raft member's metrics time each election and commit once", () => {
  const { core, metrics, time, probe } = probed()
  const timed: number[][] = [[], []]
  for (const [index, name] of ['election', 'commit'].entries()) {
    metrics.histogram(`${name}-latency-us`).record = (us) => void timed[index]!.push(us / 1000)
  }
  const step = (changes: object, ...indexes: number[]) => {
    Object.assign(core, changes)
    probe.onReady(ready({ entries: indexes.map((index) => entry(index, 1)) }) as unknown as Ready)
    time.advance(5)
    probe.onAdvance()
  }
  time.advance(2)
  step({}, 1)
  step({ role: 'leader', leaderId: 1 }, 2)
  step({}, 3)
  step({ commitIndex: 2 })
  step({ role: 'follower', leaderId: null })
  step({ role: 'leader', leaderId: 1, commitIndex: 3 })
  expect(timed).toEqual([[7, 5], [10]])
  expect(metrics.snapshot()).toMatchObject({
    'append-records-total': 2,
    'fetch-records-total': 1,
    'raft-busy-ms-total': 30,
    'current-leader': 1,
    'current-vote': -1,
    'current-epoch': 7,
    'number-of-voters': 3,
    'high-watermark': 4,
    'log-end-offset': 4,
  })
})

import { expect, test } from 'vitest'
import { config, Host, messageOf, receiversOf } from './host.ts'

/** Wins the next pre-vote with node 2, and stores the own vote. */
function stand(host: Host): void {
  if (host.core.role === 'follower') host.core.campaign()
  host.core.step(messageOf(2, 'preVoteResponse', { term: host.core.term + 1, granted: true }))
  host.settle()
}

function ticksUntilPreVote({ core }: Host): number {
  let ticks = 0
  for (; core.role !== 'preCandidate'; ticks++) core.tick()
  return ticks
}

test('a vote that comes after the timeout still elects its candidate', () => {
  const host = new Host()
  stand(host)
  ticksUntilPreVote(host)
  host.core.step(messageOf(2, 'voteResponse', { term: 1, granted: true }))
  expect([host.core.role, host.core.term]).toEqual(['leader', 1])
})

test('a late vote counts for nothing once its candidate has followed a leader of that term', () => {
  const host = new Host()
  stand(host)
  ticksUntilPreVote(host)
  host.core.step(messageOf(3, 'heartbeat', { term: 1 }))
  ticksUntilPreVote(host)
  host.core.step(messageOf(2, 'voteResponse', { term: 1, granted: true }))
  expect(host.core.role).toBe('preCandidate')
})

test.each([
  ['doubles twice while no voter answers', false, [10, 20, 40, 40]],
  ['stays the same after split votes', true, [10, 10, 10, 10]],
])("a candidate's timeout %s", (_, isSplit, timeouts) => {
  const host = new Host()
  const campaign = () => {
    stand(host)
    if (isSplit) host.core.step(messageOf(2, 'voteResponse', { term: host.core.term, granted: false }))
    return ticksUntilPreVote(host)
  }
  expect(timeouts.map(campaign)).toEqual(timeouts)
  host.core.step(messageOf(3, 'heartbeat', { term: host.core.term }))
  expect(campaign()).toBe(config.campaignTicks)
})

test('a voter whose vote was slow grants no pre-vote for as long again', () => {
  const host = new Host()
  host.core.step(messageOf(2, 'vote', { term: 1 }))
  host.settle()
  host.core.awaitSlowVotes(7)
  const answers = () => {
    host.core.step(messageOf(3, 'preVote', { term: 2 }))
    return receiversOf(host.settle(), 'preVoteResponse')
  }
  expect(answers()).toEqual([])
  for (let i = 0; i < 7; i++) host.core.tick()
  expect(answers()).toEqual([3])
})

test('a leader votes for its successor, although proposals came during its last write', () => {
  const host = new Host()
  stand(host)
  host.core.step(messageOf(2, 'voteResponse', { term: 1, granted: true }))
  host.settle()
  host.core.propose([{ type: 'data', data: Buffer.from('late') }])
  host.core.step(messageOf(2, 'vote', { term: 2, lastIndex: 1, lastTerm: 1, isTransfer: true }))
  expect(host.settle()).toContainEqual(expect.objectContaining({ type: 'voteResponse', granted: true }))
  expect(host.durable.lastIndex).toBe(1)
})

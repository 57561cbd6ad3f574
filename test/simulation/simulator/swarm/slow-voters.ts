/** Disks whose syncs take up to 1.5 s, on voters too, and then the quorum's leader dies. */
import { PropertyViolation } from '../checkers/checker.ts'
import type { OwnFault } from '../cluster/nemesis.ts'

const maxWaitMs = 60_000

/** The two voters that remain must elect a leader, and commit an entry, within a minute. */
export const slowVoters: OwnFault = async (nemesis) => {
  const { servers, quorumWatch, scenario, history } = nemesis.world
  const leaderOf = () => servers.find(({ host }) => quorumWatch.leads(host.name))
  const first = leaderOf()
  if (first === undefined || !(await nemesis.untilSpare(first))) return
  const slow = nemesis.shuffled(servers).slice(0, nemesis.pick([1, 2, 2, servers.length]))
  for (const { host } of slow) {
    const mostMs = nemesis.pick([300, 800, 1500, 1500])
    host.disk.syncUs = [1000 * nemesis.pick([1, mostMs / 2, mostMs]), 1000 * mostMs]
    nemesis.tell(`the syncs of ${host.name} take ${host.disk.syncUs.join(' to ')} µs`)
  }
  await nemesis.underLoad(0, 1500)
  const leader = leaderOf() ?? first
  const isSilent = nemesis.chance(0.5)
  nemesis.tell(`${leader.host.name} ${isSilent ? 'loses power' : 'is killed'}`)
  nemesis.setIsolated(leader, isSilent)
  leader.end(isSilent)
  const { committedIndex } = quorumWatch
  await nemesis.until(() => quorumWatch.committedIndex > committedIndex, maxWaitMs)
  if (quorumWatch.committedIndex > committedIndex) nemesis.tell('the quorum commits again')
  else
    history.fail(
      new PropertyViolation('a majority with slow disks commits', `No entry was committed in ${maxWaitMs} ms`),
    )
  await nemesis.pass(0, 3000)
  for (const { host } of slow) host.disk.syncUs = scenario.syncUs
  nemesis.setIsolated(leader, false)
  leader.start()
  await nemesis.untilWhole()
}

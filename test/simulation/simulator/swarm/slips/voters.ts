/** Removes the wrong voters: one voter has just died, and the operator takes the votes of those that live. */
import type { OwnFault } from '../../cluster/nemesis.ts'

export const slipWithVoters: OwnFault = async (nemesis) => {
  const { operator, world } = nemesis
  const [dead, ...alive] = nemesis.shuffled(world.servers.filter((server) => operator.looksAfter(server)))
  if (dead === undefined) return
  const removed = alive.slice(0, nemesis.pick([1, 2]))
  for (const server of removed) operator.takeVote(server)
  // A removal that is under way meets a leader that has not missed the dead voter yet.
  if (nemesis.chance(0.5)) await nemesis.pass(0, 800)
  nemesis.tell(`${dead.host.name} dies while the operator takes the votes of ${removed.map(({ host }) => host.name)}`)
  dead.end(nemesis.chance(0.5))
  await nemesis.underLoad(500, 3000)
  dead.start()
  // The operator keeps trying, so the voter that has missed the most may end as the only one.
  await nemesis.underLoad(0, 2500)
  for (const server of removed) operator.giveVote(server)
  await nemesis.untilWhole()
}

/** Faults that leave a node running on old knowledge, for longer than the timeouts. Clients still reach it. */
import type { Server } from '../node/server.ts'
import { sleep } from '../node/world.ts'
import type { ClusterNemesis, OwnFault } from './nemesis.ts'
import { controllerPort, nodeIdOf } from './world.ts'

/** A cut-off node serves again after 10 s, requests end after 30 s, and a group's session after 45 s. */
const cutsMs = [13_000, 13_000, 16_000, 16_000, 20_000, 35_000, 65_000]

export class LongFaults {
  /** Set during a long cut that is the only fault. The cut lasts until `awaited` has settled. */
  cut: { readonly nodeId: number; readonly awaited: Promise<unknown>[] } | undefined
  isActive = false

  readonly faults = {
    'long-cut': this.#fault((nemesis, server) => this.#cutOff(nemesis, oftenLeader(nemesis, server))),
    'long-pause': this.#fault((nemesis, server) => pause(nemesis, oftenController(nemesis, server))),
    'late-metadata': this.#fault((nemesis, server) =>
      delayMetadata(nemesis, oftenLeader(nemesis, server, server.controllerId)),
    ),
  }

  #fault(fault: OwnFault): OwnFault {
    return async (nemesis, server) => {
      await nemesis.untilWhole(4000)
      this.isActive = true
      await nemesis.underLoad(300, 700)
      await fault(nemesis, server)
      await nemesis.underLoad(300, 700)
      this.isActive = false
    }
  }

  async #cutOff(nemesis: ClusterNemesis, server: Server): Promise<void> {
    const { servers, watch, simulation } = nemesis.world
    const durationMs = nemesis.pick(cutsMs)
    const cut = { nodeId: nodeIdOf(server.host.name), awaited: [] }
    nemesis.tell(`${server.host.name} is cut off for ${durationMs} ms`)
    if (servers.every(({ isUp }) => isUp) && !watch.hasDamage) this.cut = cut
    nemesis.setIsolated(server, true)
    await whileClientsReconnect(nemesis, durationMs)
    this.cut = undefined
    await Promise.all(cut.awaited)
    nemesis.tell('the cut heals')
    simulation.network.maxBackoffMs = nemesis.pick([0, 300, 2000])
    nemesis.setIsolated(server, false)
    simulation.network.maxBackoffMs = 0
  }
}

/** After earlier faults some nodes lead nothing, and their knowledge matters to nobody. */
function oftenLeader(nemesis: ClusterNemesis, drawn: Server, sparedId?: number | null): Server {
  const partitions = [...(drawn.image?.topics.all() ?? [])].flatMap((topic) => topic.partitions)
  const leaders = partitions.flatMap(({ leader }) =>
    nemesis.world.servers.filter(({ host }) => leader !== sparedId && nodeIdOf(host.name) === leader),
  )
  return leaders.length > 0 && nemesis.chance(0.85) ? nemesis.pick(leaders) : drawn
}

function oftenController(nemesis: ClusterNemesis, drawn: Server): Server {
  const controller = nemesis.world.servers.find(({ host }) => nodeIdOf(host.name) === drawn.controllerId)
  return nemesis.chance(0.5) ? (controller ?? drawn) : drawn
}

async function whileClientsReconnect(nemesis: ClusterNemesis, durationMs: number): Promise<void> {
  const { simulation, timers, pace } = nemesis.world
  const stepCount = 4
  for (let step = 0; step < stepCount; step++) {
    await sleep(timers, durationMs / stepCount)
    for (const host of nemesis.clients.hosts) if (nemesis.chance(0.2)) simulation.network.resetConnections(host)
    if (nemesis.chance(0.5)) pace.wake()
  }
}

async function pause(nemesis: ClusterNemesis, server: Server): Promise<void> {
  const { host } = server
  const durationMs = nemesis.pick([4000, 4000, 4000, 7000, 7000, 12_000, 35_000])
  nemesis.tell(`${host.name} pauses for ${durationMs} ms`)
  // A frozen machine drops packets. Its peers have then backed off the longest, so it hears its clients first.
  nemesis.setIsolated(server, nemesis.chance(0.7))
  host.pause()
  await sleep(nemesis.world.timers, durationMs)
  host.resume()
  await nemesis.pass(1, 300)
  nemesis.setIsolated(server, false)
}

/** The quorum's messages reach a node late, or in bursts. After a long gap the node may need a snapshot. */
async function delayMetadata(nemesis: ClusterNemesis, { host }: Server): Promise<void> {
  const { simulation, timers } = nemesis.world
  const startMs = simulation.nowMs
  const isSteady = nemesis.chance(0.5)
  const lagMs = nemesis.pick(isSteady ? [150, 300, 500] : [400, 900, 2000, 6000])
  nemesis.tell(`metadata reaches ${host.name} ${isSteady ? `${lagMs} ms late` : `every ${lagMs} ms`}`)
  const end = simulation.network.delayPort(host.name, controllerPort, () =>
    isSteady ? lagMs : lagMs - ((simulation.nowMs - startMs) % lagMs),
  )
  await nemesis.underLoad(1000, 1000)
  await sleep(timers, 4999)
  end()
}

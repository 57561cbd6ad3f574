/** Faults of clocks, names, links and processes. Most leave a node running, and make it believe something false. */
import { lead } from '../cluster/mover.ts'
import type { ClusterNemesis, OwnFault } from '../cluster/nemesis.ts'
import { controllerPort, nodeNames } from '../cluster/world.ts'
import { type Server, serverPort } from '../node/server.ts'

const dayMs = 86_400_000

/** Begins a fault, and returns the function that ends it. */
export type Lasting = (nemesis: ClusterNemesis, server: Server) => () => void

export const wrongClock: Lasting = (nemesis, { host }) => {
  const offsetMs = nemesis.pick([8 * dayMs, 8 * dayMs, 400 * dayMs, 600_000, -7_200_000, -8 * dayMs])
  nemesis.tell(`the clock of ${host.name} is off by ${offsetMs} ms`)
  host.jumpClock(offsetMs)
  return () => host.jumpClock(-offsetMs)
}

/** For the other nodes, the name of this one leads to another, as after a stale DNS response. */
export const wrongName: Lasting = (nemesis, { host }) => {
  const { servers, simulation } = nemesis.world
  const others = servers.map((each) => each.host.name).filter((name) => name !== host.name)
  const caller = nemesis.pick(others)
  const target = nemesis.pick(others.filter((name) => name !== caller))
  nemesis.tell(`for ${caller}, the name ${host.name} leads to ${target}`)
  return simulation.network.misdirect(caller, host.name, target)
}

/** As when one of two name servers is dead, or both. */
const badLookUps: Lasting = (nemesis, { host }) => {
  const fault = { delayMs: nemesis.pick([0, 300, 1200, 5000]), fails: nemesis.chance(0.4) }
  nemesis.tell(`the look-ups of ${host.name} take ${fault.delayMs} ms${fault.fails ? ', and fail' : ''}`)
  return nemesis.world.simulation.network.breakLookUps(host.name, fault)
}

export const noDescriptors: Lasting = (_nemesis, server) => {
  server.isExcused = true
  const takeBack = server.host.disk.failNext({ operation: 'open', code: 'EMFILE', times: Number.POSITIVE_INFINITY })
  return () => {
    takeBack()
    // A failed start may still be on its way.
    if (!server.isUp) server.end(false)
    server.isExcused = false
  }
}

/** The fault lasts for up to 3 s under load. At times its node restarts meanwhile. */
export function passing(begin: Lasting): OwnFault {
  return async (nemesis, server) => {
    const end = begin(nemesis, server)
    await nemesis.underLoad(100, 1500)
    if (nemesis.chance(0.25)) await nemesis.restart(server)
    await nemesis.pass(0, 1500)
    end()
    await nemesis.pass(0, 200)
  }
}

/** Flips bits in the requests or in the responses that one node receives over connections to `port` of any node. */
function flippingBits(port: number): Lasting {
  return (nemesis, { host }) => {
    const { servers, simulation, random } = nemesis.world
    const share = nemesis.pick([0.05, 0.3, 0.6])
    const side = random.int(2)
    let left = nemesis.pick([1, 20, 200])
    simulation.network.tamper = (from, to, ports, data) => {
      const isChosen = to === host.name && ports[side] === port && servers.some((each) => each.host.name === from)
      if (!isChosen || left === 0 || !nemesis.chance(share)) return
      const [position, bit] = [random.int(data.length), random.int(8)]
      if (--left < 5) nemesis.tell(`bit ${bit} of byte ${position} of ${data.length} flips from ${from} to ${to}`)
      data[position]! ^= 1 << bit
    }
    return () => {
      simulation.network.tamper = undefined
    }
  }
}

export const nodeFaults: Readonly<Record<string, OwnFault>> = {
  // Until two heartbeats have passed, the wrong time would confirm that of the next node.
  'wrong-clock': (nemesis, server) => passing(wrongClock)(nemesis, server).then(() => nemesis.pass(1100, 1100)),
  'wrong-name': passing(wrongName),
  'bad-lookups': passing(badLookUps),
  'no-descriptors': passing(noDescriptors),
  'replication-bit': passing(flippingBits(serverPort)),
  'quorum-bit': async (nemesis, server) => {
    const flips = passing(flippingBits(controllerPort))(nemesis, server)
    // An idle quorum sends only heartbeats.
    await Promise.all([flips, lead(nemesis.world, nemesis.pick(nodeNames), 1)])
  },
  // Its peers are left with different parts of its last writes.
  'slow-death': async (nemesis, server) => {
    const { servers, simulation } = nemesis.world
    const peer = nemesis.pick(servers.filter((each) => each !== server))
    simulation.network.cut(server.host.name, peer.host.name)
    await nemesis.underLoad(20, 150)
    server.end(false)
    await nemesis.pass(200, 1500)
    simulation.network.healAll()
    server.start()
  },
  election: (nemesis) => lead(nemesis.world, nemesis.pick(nodeNames), 1),
}

import type { Server } from '../node/server.ts'
import type { SimulatedHost } from '../platform/index.ts'
import { type ClusterWorld, nodeIdOf } from './world.ts'

/** A node as a script handles it. A machine without power is silent: it refuses no connection. */
export class Machine {
  readonly id: number
  readonly host: SimulatedHost
  readonly server: Server
  /** Set when the node has refused its damaged disk. */
  failure: string | undefined
  readonly #world: ClusterWorld
  readonly #silent: Set<Server>

  /** `silent` has the nodes that are cut off. All machines share it. */
  constructor(world: ClusterWorld, server: Server, silent: Set<Server>) {
    this.id = nodeIdOf(server.host.name)
    this.host = server.host
    this.server = server
    this.#world = world
    this.#silent = silent
  }

  start(): void {
    this.setSilent(false)
    this.failure = undefined
    this.server.start()
  }

  losePower(): void {
    this.setSilent(true)
    this.server.end(true)
  }

  kill(): void {
    this.server.end(false)
  }

  stop(): Promise<void> {
    return this.#world.simulation.run(this.server.stop())
  }

  /** Cuts or heals its links to the other nodes. Clients still reach it. */
  setSilent(isSilent: boolean): void {
    const { simulation, servers } = this.#world
    this.#silent[isSilent ? 'add' : 'delete'](this.server)
    for (const other of servers.filter((each) => each !== this.server)) {
      const change = isSilent || this.#silent.has(other) ? 'cut' : 'heal'
      simulation.network[change](other.host.name, this.host.name)
      simulation.network[change](this.host.name, other.host.name)
    }
  }
}

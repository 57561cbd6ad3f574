import type { Entrance } from '../../../foundation/network/index.ts'
import type { GroupThread, Random, Socket } from '../../../foundation/platform/index.ts'
import type { SocketNote } from './thread-calls.ts'

/**
 * Gives each accepted socket to the thread with the fewest connections. Ties are broken at random: clients open an idle and a
 * busy connection in turn, and a fixed order would put all the busy ones on one thread.
 */
export class SocketDealer {
  /** The threads from 1 on. */
  readonly #threads: readonly GroupThread[]
  readonly #random: Random
  /** Open connections by thread. */
  readonly #counts: number[]
  readonly #given = new Map<number, { readonly thread: number; readonly onClosed: () => void }>()
  #lastId = 0

  constructor(threads: readonly GroupThread[], random: Random) {
    this.#threads = threads
    this.#random = random
    this.#counts = [0, ...threads.map(() => 0)]
  }

  /** See `ServerThreads.deal`. */
  deal(socket: Socket, entrance: Entrance, ownCount: number, onClosed: () => void): boolean {
    const counts = this.#counts
    counts[0] = ownCount
    const fewest = Math.min(...counts)
    const candidates = [...counts.keys()].filter((thread) => counts[thread] === fewest)
    const thread = candidates[this.#random.int(candidates.length)]!
    if (thread === 0) return false
    const socketId = ++this.#lastId
    try {
      this.#threads[thread - 1]!.giveSocket(socket, { socketId, entrance } satisfies SocketNote)
    } catch {
      // The socket has closed while it waited for the connection rate.
      return false
    }
    counts[thread]!++
    this.#given.set(socketId, { thread, onClosed })
    return true
  }

  onClosed(socketId: number): void {
    const { thread, onClosed } = this.#given.get(socketId)!
    this.#given.delete(socketId)
    this.#counts[thread]!--
    onClosed()
  }
}

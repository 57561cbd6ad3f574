/** Waits for a turn of the scheduler, and responds to a ClientHello. */
type Handshake = () => Promise<void>

/** One of this many handshakes is the oldest. */
const oldestEvery = 4

/**
 * The TLS handshakes of one listener. One at a time asks for the event loop.
 *
 * Clients give up after a timeout and come again. If a crowd were served in order of arrival, each client's turn would come
 * just as it leaves. So most turns go to the newest client. The others go to the oldest, so that a client with a long timeout gets in too.
 */
export class HandshakeQueue {
  /** Oldest first. */
  readonly #waiting: Handshake[] = []
  #isServing: boolean = false

  add(handshake: Handshake): void {
    this.#waiting.push(handshake)
    if (!this.#isServing) void this.#serve()
  }

  remove(handshake: Handshake): void {
    const index = this.#waiting.indexOf(handshake)
    if (index >= 0) this.#waiting.splice(index, 1)
  }

  async #serve(): Promise<void> {
    this.#isServing = true
    for (let count = 1; this.#waiting.length > 0; count++) {
      const handshake = count % oldestEvery === 0 ? this.#waiting.shift() : this.#waiting.pop()
      await handshake!()
    }
    this.#isServing = false
  }
}

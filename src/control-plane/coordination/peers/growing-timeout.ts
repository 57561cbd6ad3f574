const firstTimeoutMs = 1000
export const maxPeerTimeoutMs = 10_000

/**
 * Time limit for reaching a peer: name lookup, TLS handshake, login and first response. It starts short, because a
 * stopped process accepts connections and sends nothing. It grows with each timeout, because a starved machine may
 * need many seconds. The growth is slow, so that a short network cut does not delay the next attempt much.
 */
export class GrowingTimeout {
  #ms = firstTimeoutMs

  get ms(): number {
    return this.#ms
  }

  grow(): void {
    this.#ms = Math.min(maxPeerTimeoutMs, Math.round(this.#ms * 1.25))
  }

  reset(): void {
    this.#ms = firstTimeoutMs
  }
}

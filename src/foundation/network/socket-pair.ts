import type { Socket, SocketHandlers, Timers } from '../platform/index.ts'

interface Address {
  readonly host: string
  readonly port: number
}

/** A connection within this process. Nothing bounds unread bytes, so a client must wait for its responses. */
export function socketPair(timers: Timers, address: Address): { readonly client: Socket; readonly server: Socket } {
  const unbound = { host: address.host, port: 0 }
  const client: MemorySocket = new MemorySocket(timers, unbound, address, () => server)
  const server: MemorySocket = new MemorySocket(timers, address, unbound, () => client)
  return { client, server }
}

class MemorySocket implements Socket {
  readonly localAddress: string
  readonly localPort: number
  readonly remoteAddress: string
  readonly remotePort: number
  readonly queuedBytes = 0
  readonly #timers: Timers
  readonly #peer: () => MemorySocket
  readonly #unread: Buffer[] = []
  #handlers: SocketHandlers | undefined
  #isPaused = false
  #isEnded = false

  constructor(timers: Timers, local: Address, remote: Address, peer: () => MemorySocket) {
    this.#timers = timers
    this.#peer = peer
    this.localAddress = local.host
    this.localPort = local.port
    this.remoteAddress = remote.host
    this.remotePort = remote.port
  }

  start(handlers: SocketHandlers): void {
    this.#handlers = handlers
    this.#deliverSoon()
  }

  write(chunks: readonly Uint8Array[], onWritten?: () => void): boolean {
    if (onWritten !== undefined) this.#timers.defer(onWritten)
    if (!this.#isEnded) {
      this.#peer().#unread.push(Buffer.concat(chunks))
      this.#peer().#deliverSoon()
    }
    return true
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
    this.#deliverSoon()
  }

  end(): void {
    this.#unread.length = 0
    for (const socket of [this, this.#peer()]) {
      socket.#isEnded = true
      socket.#deliverSoon()
    }
  }

  destroy(): void {
    this.end()
  }

  /** A later turn of the event loop lets real sockets be served in between. */
  #deliverSoon(): void {
    this.#timers.defer(() => {
      const handlers = this.#handlers
      if (handlers === undefined) return
      while (!this.#isPaused && this.#unread.length > 0) handlers.onData(this.#unread.shift()!)
      if (!this.#isEnded || this.#unread.length > 0) return
      this.#handlers = undefined
      handlers.onClose(undefined)
    })
  }
}

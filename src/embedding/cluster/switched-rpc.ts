import {
  type CallMethod,
  type RpcChannel,
  RpcError,
  type RpcListener,
  type RpcListenOptions,
  type RpcNetwork,
  type RpcService,
  type RpcStream,
  type RpcStreamHandlers,
  type RpcTarget,
  type StreamMethod,
} from '../../control-plane/rpc/index.ts'
import type { Timers } from '../../foundation/platform/index.ts'
import type { Turnstile } from '../turnstile.ts'

export interface SwitchedRpcOptions {
  readonly network: RpcNetwork
  readonly timers: Timers
  /** Holds back incoming events while the node is halted. */
  readonly turnstile: Turnstile
  /** The link from this node to the named one. */
  readonly wayTo: (host: string) => Turnstile
  /** Ports by the names under which nodes are in the settings: each gets a free one when it listens. */
  readonly ports: Map<string, number>
}

const loopback = '127.0.0.1'

/** gRPC for one node of an in-process cluster. It maps names to ports, honours cut links, and can be killed. */
export class SwitchedRpc implements RpcNetwork {
  /** True once a call or a stream to another node has brought a message. */
  hasResponse = false
  readonly #options: SwitchedRpcOptions
  /** Also those that are still opening, since a kill must close them too. */
  readonly #listeners = new Set<Promise<RpcListener>>()
  readonly #channels = new Set<RpcChannel>()

  constructor(options: SwitchedRpcOptions) {
    this.#options = options
  }

  listen({ host }: RpcListenOptions, service: RpcService): Promise<RpcListener> {
    const { network, ports, turnstile } = this.#options
    const named = (listener: RpcListener): RpcListener => {
      // The node's next run may have opened its own listener meanwhile.
      if (!turnstile.hasEnded) ports.set(host, listener.port)
      const close = async (): Promise<void> => {
        this.#listeners.delete(opened)
        await listener.close()
        // The port may go to another cluster, which must not get this one's calls.
        if (ports.get(host) === listener.port) ports.delete(host)
      }
      return { port: listener.port, close }
    }
    const opened = network.listen({ host: loopback, port: 0 }, haltingService(service, turnstile)).then(named)
    this.#listeners.add(opened)
    return opened
  }

  connect({ host }: RpcTarget): RpcChannel {
    const { network, ports, turnstile } = this.#options
    let port: number | undefined
    let channel: RpcChannel | undefined
    /** Reconnects if the peer has restarted on another port. */
    const current = (): RpcChannel | undefined => {
      if (turnstile.hasEnded) return undefined // a cut link may release a call after the node's death
      if (port === ports.get(host)) return channel
      if (channel !== undefined) drop(channel)
      port = ports.get(host)
      channel = port === undefined ? undefined : network.connect({ host: loopback, port })
      if (channel !== undefined) this.#channels.add(channel)
      return channel
    }
    const drop = (old: RpcChannel) => {
      this.#channels.delete(old)
      old.close()
    }
    return {
      call: (method, request, timeoutMs) => this.#call(host, current, method, request, timeoutMs),
      openStream: (method, handlers) => this.#openStream(host, current, method, handlers),
      close: () => {
        if (channel !== undefined) drop(channel)
      },
    }
  }

  /** Closes all streams and listeners, as the death of a process would. */
  async end(): Promise<void> {
    for (const channel of this.#channels) channel.close()
    this.#channels.clear()
    await Promise.all([...this.#listeners].map(async (opened) => (await opened.catch(() => undefined))?.close()))
  }

  async #call(
    host: string,
    channel: () => RpcChannel | undefined,
    method: CallMethod,
    request: Uint8Array,
    timeoutMs: number,
  ): Promise<Buffer> {
    const { timers, turnstile, wayTo } = this.#options
    const way = wayTo(host)
    return await new Promise<Buffer>((resolve, reject) => {
      const timer = timers.set(timeoutMs, () => reject(new RpcError('deadline-exceeded', `${host} is unreachable`)))
      way.pass(() => {
        const found = channel()
        const response = found?.call(method, request, timeoutMs) ?? Promise.reject(nobodyListens(host))
        const settle = (end: () => void) => {
          way.pass(() =>
            turnstile.pass(() => {
              timer.cancel()
              end()
            }),
          )
        }
        response.then(
          (bytes) => {
            this.hasResponse = true
            settle(() => resolve(bytes))
          },
          (error: unknown) => settle(() => reject(error)),
        )
      })
    })
  }

  #openStream(
    host: string,
    channel: () => RpcChannel | undefined,
    method: StreamMethod,
    handlers: RpcStreamHandlers,
  ): RpcStream {
    const { timers, turnstile, wayTo } = this.#options
    const way = wayTo(host)
    let stream: RpcStream | undefined
    let isCancelled = false
    const tell = (call: () => void) => {
      way.pass(() =>
        turnstile.pass(() => {
          if (!isCancelled) call()
        }),
      )
    }
    way.pass(() => {
      if (isCancelled) return
      stream = channel()?.openStream(method, {
        onMessage: (message) => {
          this.hasResponse = true
          tell(() => handlers.onMessage(message))
        },
        onDrain: () => tell(() => handlers.onDrain?.()),
        onClose: (error) => tell(() => handlers.onClose(error)),
      })
      if (stream === undefined) timers.defer(() => tell(() => handlers.onClose(nobodyListens(host))))
    })
    return {
      send: (message) => {
        if (!way.isHeld) return stream?.send(message) ?? true
        way.pass(() => {
          if (stream?.send(message) === true) tell(() => handlers.onDrain?.())
        })
        return false
      },
      end: () => way.pass(() => stream?.end()),
      cancel: (error) => {
        isCancelled = true
        stream?.cancel(error)
      },
    }
  }
}

function nobodyListens(host: string): RpcError {
  return new RpcError('connection-refused', `${host}: nothing is listening there`)
}

/** `service`, whose calls and streams wait while its node is halted. */
function haltingService(service: RpcService, turnstile: Turnstile): RpcService {
  return {
    call: (method, request, remote) =>
      new Promise((resolve, reject) => {
        turnstile.pass(() => void service.call(method, request, remote).then(resolve, reject))
      }),
    stream: (method, stream, remote) => {
      let handlers: RpcStreamHandlers | undefined
      turnstile.pass(() => {
        handlers = service.stream(method, stream, remote)
      })
      return {
        onMessage: (message) => turnstile.pass(() => handlers?.onMessage(message)),
        onDrain: () => turnstile.pass(() => handlers?.onDrain?.()),
        onClose: (error) => turnstile.pass(() => handlers?.onClose(error)),
      }
    },
    onRefused: (remote, reason) => turnstile.pass(() => service.onRefused?.(remote, reason)),
  }
}

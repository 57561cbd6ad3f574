import { addressText, Deque, messageOf } from '../../../../foundation/base/index.ts'
import { FrameError, FrameReader } from '../../../../foundation/network/index.ts'
import type { Platform, Socket } from '../../../../foundation/platform/index.ts'
import { ZooKeeperError } from './session.ts'

export interface ZooKeeperServer {
  readonly host: string
  readonly port: number
}

/** A list of children may be much larger than any request. */
const maxResponseBytes = 64 * 1024 * 1024

/** A TCP connection to one ZooKeeper server, as a queue of frames for one reader. */
export class ServerConnection {
  readonly address: string
  readonly #socket: Socket
  readonly #reader = new FrameReader(maxResponseBytes)
  readonly #frames = new Deque<Buffer>()
  #wakeReader: (() => void) | undefined
  #closeReason: string | undefined

  /** Throws `NetworkError`. */
  static async open(
    { network }: Pick<Platform, 'network'>,
    { host, port }: ZooKeeperServer,
    timeoutMs: number,
  ): Promise<ServerConnection> {
    return new ServerConnection(await network.connect({ host, port, timeoutMs }), addressText({ host, port }))
  }

  private constructor(socket: Socket, address: string) {
    this.address = address
    this.#socket = socket
    socket.start({
      onData: (chunk) => this.#onData(chunk),
      onClose: (error) => this.close(error === undefined ? 'closed the connection' : `failed: ${messageOf(error)}`),
    })
  }

  send(frame: Buffer): void {
    if (this.#closeReason === undefined) this.#socket.write([frame])
  }

  /** The next frame. Throws `ZooKeeperError` when the connection is closed and all frames have been read. */
  async receive(): Promise<Buffer> {
    while (this.#frames.length === 0) {
      if (this.#closeReason !== undefined) {
        throw new ZooKeeperError('connection-loss', `${this.address} ${this.#closeReason}`)
      }
      const woken = Promise.withResolvers<void>()
      this.#wakeReader = woken.resolve
      await woken.promise
    }
    return this.#frames.popFront()!
  }

  /** `reason` continues a sentence that begins with the server's address. The first reason is kept. */
  close(reason = 'was disconnected'): void {
    if (this.#closeReason !== undefined) return
    this.#closeReason = reason
    this.#socket.destroy()
    this.#wakeReader?.()
  }

  #onData(chunk: Buffer): void {
    this.#reader.push(chunk)
    try {
      for (let frame = this.#reader.next(); frame !== undefined; frame = this.#reader.next())
        this.#frames.pushBack(frame)
    } catch (error) {
      if (!(error instanceof FrameError)) throw error
      this.close("does not speak ZooKeeper's protocol")
    }
    this.#wakeReader?.()
  }
}

import { Duplex } from 'node:stream'
import type { Socket } from '../../foundation/platform/index.ts'

/**
 * A platform's socket as the stream that `node:http` serves. The registry so has the TLS of the Kafka listeners, and it
 * halts with its node in `startCluster`.
 */
export class SocketStream extends Duplex {
  readonly socket: Socket
  readonly hasTls: boolean

  constructor(socket: Socket, hasTls: boolean) {
    super()
    this.socket = socket
    this.hasTls = hasTls
    socket.start({
      onData: (chunk) => {
        if (!this.push(Buffer.from(chunk))) socket.pause()
      },
      onClose: () => this.destroy(),
    })
  }

  override _read(): void {
    this.socket.resume()
  }

  override _writev(writes: readonly { readonly chunk: Buffer }[], done: () => void): void {
    // Written at once, because Node destroys the stream right after its own response to a malformed request.
    this.socket.write(
      writes.map(({ chunk }) => chunk),
      () => done(),
      true,
    )
  }

  override _final(done: () => void): void {
    this.socket.end()
    done()
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.socket.destroy()
    done(error)
  }
}

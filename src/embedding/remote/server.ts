import { timingSafeEqual } from 'node:crypto'
import { messageOf } from '../../foundation/base/index.ts'
import { createRealPlatform, type Socket } from '../../foundation/platform/index.ts'
import { BrokerRecord } from '../helpers/broker-record.ts'
import { ObservationError } from '../helpers/errors.ts'
import type { HelperBackend } from '../helpers/test-helpers.ts'
import { type ClientMessage, type HelperAddress, host, messageReader, send, sendable } from './channel.ts'

/** Lets other processes of this machine that know the secret call `backend`. */
export async function serveHelpers(
  backend: HelperBackend,
): Promise<{ readonly address: HelperAddress; close(): Promise<void> }> {
  const { network, random } = createRealPlatform()
  const secret = random.bytes(16).toString('hex')
  const sockets = new Set<Socket>()
  const listener = await network.listen({ host, port: 0 }, (socket) => {
    const call = new ServedCall(socket, backend)
    const read = messageReader<ClientMessage>((message) => call.onMessage(message))
    const onData = afterSecret(Buffer.from(secret), read)
    sockets.add(socket)
    socket.start({
      onData: (chunk) => {
        try {
          onData(chunk)
        } catch {
          socket.destroy()
        }
      },
      onClose: () => {
        sockets.delete(socket)
        call.onClose()
      },
    })
  })
  return {
    address: { port: listener.port, secret },
    close: () => {
      for (const socket of sockets) socket.destroy()
      return listener.close()
    },
  }
}

/** Passes on the bytes that follow the secret. Throws if the connection begins with anything else. */
function afterSecret(secret: Buffer, next: (chunk: Buffer) => void): (chunk: Buffer) => void {
  let start: Buffer | undefined = Buffer.alloc(0)
  return (chunk) => {
    if (start === undefined) return next(chunk)
    start = Buffer.concat([start, chunk])
    if (start.length < secret.length) return
    if (!timingSafeEqual(start.subarray(0, secret.length), secret)) throw new Error('Wrong secret')
    const rest = start.subarray(secret.length)
    start = undefined
    next(rest)
  }
}

class ServedCall {
  readonly #socket: Socket
  readonly #backend: HelperBackend
  /** The predicate's results, by the id of the record that was sent. */
  readonly #verdicts: PromiseWithResolvers<boolean>[] = []
  #isClosed = false

  constructor(socket: Socket, backend: HelperBackend) {
    this.#socket = socket
    this.#backend = backend
  }

  onMessage(message: ClientMessage): void {
    if (message.kind === 'verdict') this.#verdicts[message.id]?.resolve(message.matches)
    else void this.#run(message)
  }

  /** Lets the call end: nobody reads its result. */
  onClose(): void {
    this.#isClosed = true
    for (const verdict of this.#verdicts) verdict.resolve(true)
  }

  async #run({ method, args }: Extract<ClientMessage, { kind: 'call' }>): Promise<void> {
    try {
      const options = { ...(args.at(-1) as { where?: unknown }) }
      if (options.where === true) options.where = (record: BrokerRecord) => this.#match(record)
      const result: unknown = await Reflect.apply(this.#backend[method], undefined, args.with(-1, options))
      const value = Array.isArray(result)
        ? result.map((each) => (each instanceof BrokerRecord ? sendable(each) : each))
        : result
      send(this.#socket, { kind: 'result', value })
    } catch (error) {
      const code = error instanceof ObservationError ? error.code : undefined
      send(this.#socket, { kind: 'error', code, message: messageOf(error) })
    }
  }

  #match(record: BrokerRecord): Promise<boolean> | boolean {
    if (this.#isClosed) return true
    const verdict = Promise.withResolvers<boolean>()
    send(this.#socket, { kind: 'match', id: this.#verdicts.push(verdict) - 1, record: sendable(record) })
    return verdict.promise
  }
}

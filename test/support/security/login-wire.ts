import { connect, type Socket } from 'node:net'
import { FrameReader } from '../../../src/foundation/network/frame-reader.ts'
import {
  type Api,
  type ApiMessage,
  apis,
  decodeMessage,
  encodeRequest,
  type MessageInput,
  type MessageType,
  Reader,
  readResponseHeader,
} from '../../../src/foundation/protocol/index.ts'

export function requestFrame<Request extends ApiMessage>(
  api: Api<Request>,
  version: number,
  body: MessageInput<Request>,
): Buffer {
  return Buffer.concat(encodeRequest(api.request, version, { correlationId: 1, clientId: 'wire' }, body))
}

export function bareFrame(bytes: Uint8Array): Buffer {
  const frame = Buffer.concat([Buffer.alloc(4), bytes])
  frame.writeInt32BE(bytes.length)
  return frame
}

/** A connection for logins step by step, wrong steps included. An answer is undefined if the broker closes instead. */
export class LoginWire implements Disposable {
  readonly #socket: Socket
  readonly #reader = new FrameReader(1 << 20)
  #wake: () => void = () => undefined

  constructor(port: number) {
    this.#socket = connect({ host: '127.0.0.1', port, noDelay: true })
    this.#socket.on('error', () => undefined).on('close', () => this.#wake())
    this.#socket.on('data', (chunk: Buffer) => {
      this.#reader.push(chunk)
      this.#wake()
    })
  }

  /** Sends the bytes and returns the next frame. */
  async exchange(...bytes: Uint8Array[]): Promise<Buffer | undefined> {
    if (bytes.length > 0) this.#socket.write(Buffer.concat(bytes))
    for (;;) {
      const frame = this.#reader.next()
      if (frame !== undefined || this.#socket.closed) return frame
      await new Promise<void>((resolve) => {
        this.#wake = resolve
      })
    }
  }

  async ask<Request extends ApiMessage, Response extends ApiMessage>(
    api: Api<Request, Response>,
    version: number,
    body: MessageInput<Request>,
  ): Promise<MessageType<Response> | undefined> {
    const frame = await this.exchange(requestFrame(api, version, body))
    if (frame === undefined) return undefined
    const reader = new Reader(frame)
    readResponseHeader(api, version, reader)
    return decodeMessage(api.response, version, reader) as MessageType<Response>
  }

  handshake(mechanism: string, version = 1) {
    return this.ask(apis.SaslHandshake, version, { mechanism })
  }

  authenticate(message: string | Buffer, version = 2) {
    return this.ask(apis.SaslAuthenticate, version, { authBytes: Buffer.from(message) })
  }

  /** True if the broker answers an ordinary request. */
  async isServed(): Promise<boolean> {
    return (await this.ask(apis.Metadata, 5, { topics: [] })) !== undefined
  }

  [Symbol.dispose](): void {
    this.#socket.destroy()
  }
}

import type { Socket } from '../platform/index.ts'
import type { ConnectionHost } from './connection-host.ts'
import { FrameError } from './errors.ts'
import { FrameReader } from './frame-reader.ts'
import { frameRefusal } from './frame-refusal.ts'
import { Request } from './in-flight.ts'
import type { CloseResult } from './request-handler.ts'
import { RequestAccount } from './request-memory.ts'

/** Reads a connection's socket as far as request memory allows, and cuts the bytes into requests. */
export class RequestIntake {
  readonly memory: RequestAccount
  isFollower = false
  readonly #host: ConnectionHost
  readonly #socket: Socket
  readonly #reader: FrameReader
  readonly #protocolAdvice: string
  #isPaused = false
  #nextReadBytes = 0
  #receivedBytes = 0
  /** The part of `#receivedBytes` that has become requests. */
  #cutBytes = 0
  #lastReadMs = 0

  /** `onResume` is called when an unfinished frame has been given the memory that it waited for. */
  constructor(host: ConnectionHost, socket: Socket, protocolAdvice: string, onResume: () => void) {
    this.#host = host
    this.#socket = socket
    this.#protocolAdvice = protocolAdvice
    this.#reader = new FrameReader(host.maxRequestBytes, host.framePool)
    this.memory = new RequestAccount(onResume)
  }

  get nextReadBytes(): number {
    return this.#nextReadBytes
  }

  get receivedBytes(): number {
    return this.#receivedBytes
  }

  /** True if bytes have arrived behind the latest request. */
  get hasMore(): boolean {
    return this.#receivedBytes > this.#cutBytes
  }

  get awaitsRestOfFrame(): boolean {
    return !this.#isPaused && this.#reader.isInsideFrame
  }

  /** The socket only lends `chunk`, so `keepRest` must follow in the same callback. */
  push(chunk: Buffer, nowMs: number): void {
    this.#lastReadMs = nowMs
    this.#receivedBytes += chunk.length
    this.#host.requests.add(this.memory, chunk.length)
    this.#reader.push(chunk)
  }

  /** The next whole request, if any. Nothing can be read after a refusal. `loginBytes` limits a frame before the login. */
  next(loginBytes: number | undefined): Request | CloseResult | undefined {
    const { maxRequestBytes, requests } = this.#host
    const maxLoginBytes = loginBytes !== undefined && loginBytes < maxRequestBytes ? loginBytes : undefined
    this.#reader.maxFrameBytes = maxLoginBytes ?? maxRequestBytes
    try {
      const frame = this.#reader.next()
      if (frame === undefined) return undefined
      const request = new Request(this.#host, frame, this.#lastReadMs)
      request.reservation = requests.finishFrame(this.memory, request.heldBytes)
      this.#cutBytes += request.heldBytes
      return request
    } catch (error) {
      if (!(error instanceof FrameError)) throw error
      return frameRefusal(error, { isFirst: this.#cutBytes === 0, protocolAdvice: this.#protocolAdvice, maxLoginBytes })
    }
  }

  /** Copies the bytes that have not become requests, and asks for the memory of an unfinished frame. */
  keepRest(): void {
    const reader = this.#reader
    if (!this.hasMore) return
    reader.keep()
    if (reader.expectedBytes < 0) return
    const apiKey = reader.leadingInt16
    const mayBeAppend = !this.isFollower && (apiKey === undefined || this.#host.handler.mayOverlap(apiKey))
    this.#host.requests.continueFrame(this.memory, reader.expectedBytes + 4, reader.spareBytes, mayBeAppend)
  }

  planNextRead(lastReadBytes: number): void {
    const filledBytes = lastReadBytes === this.#nextReadBytes && !this.#isPaused ? lastReadBytes : 0
    this.#nextReadBytes = this.#host.requests.nextReadBytes(this.memory, this.#reader.missingBytes, filledBytes)
  }

  /** Pauses or resumes the socket. */
  setReading(isWanted: boolean): void {
    const isPaused = !isWanted || !this.#host.requests.mayRead(this.memory, this.#reader.missingBytes > 0)
    if (isPaused === this.#isPaused) return
    this.#isPaused = isPaused
    if (isPaused) this.#socket.pause()
    else this.#socket.resume()
  }

  /** Drops the bytes that have not become requests. */
  stop(): void {
    const { requests } = this.#host
    requests.release(this.memory, this.#receivedBytes - this.#cutBytes, requests.leaveFrame(this.memory))
    this.#cutBytes = this.#receivedBytes
    this.#reader.stop()
  }
}

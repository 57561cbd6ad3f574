import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import { pipeline } from 'node:stream/promises'
import { isLoopback, jsonValueCountOf, maxJsonValues } from '../../foundation/base/index.ts'
import {
  hostNameOf,
  isFromReboundPage,
  type LoopClient,
  limitConnections,
  otherSiteProblem,
  type WorkKind,
} from '../../foundation/network/index.ts'
import type { Socket, Timer } from '../../foundation/platform/index.ts'
import { schemaLimits } from '../../foundation/schemas/index.ts'
import type { RegistryRequest, SchemaRegistryHost } from '../node/index.ts'
import { Access } from './access.ts'
import { auditedChange } from './audited-change.ts'
import { type Call, type Handler, parseBody, Query, TextBody } from './call.ts'
import { quoted, RegistryError } from './errors.ts'
import { Logins } from './logins.ts'
import type { RegistryMetrics } from './metrics.ts'
import { routeOf } from './routes.ts'
import { SocketStream } from './socket-stream.ts'
import type { SchemaStore } from './store.ts'

/** Clients are told that an idle connection lasts this long. */
const keepAliveMs = 60_000
/** The limit for a handshake, an idle time or a request. It exceeds `keepAliveMs`, so that clients close first. */
const connectionTimeoutMs = 75_000
/** The largest schema as a JSON string, with room for escapes. */
const maxBodyBytes = 4 * 1024 * 1024
/** For all running requests together. */
const maxHeldBytes = 64 * 1024 * 1024
/** The heap of a parsed JSON value. It counts towards `maxHeldBytes`. */
const bytesPerJsonValue = 100
/** Only a client that sends requests without waiting for responses can exceed it. */
const maxRunningRequests = 4000
/** Responses wait in memory until the client reads them, and each may hold a large schema. */
const maxUnsentPerConnection = 16
/** For all responses that their clients have not read yet. */
const maxUnsentBytes = 64 * 1024 * 1024
/** One such response for each connection is sent beyond that limit, so that slow readers don't stop all look-ups. */
const smallResponseBytes = 16 * 1024
/** A streamed list holds about two parts at a time, and a part may be the largest schema. */
const streamedResponseBytes = 2 * schemaLimits.maxSchemaBytes
const shutdownGraceMs = 2000
const registryKind: WorkKind = { name: 'schema registry' }

type Parts = Pick<Call, 'work' | 'clusterId'> & { readonly store: SchemaStore }

/** Turns connections into calls of `routes.ts`. */
export class RegistryServer {
  readonly #host: SchemaRegistryHost
  readonly #metrics: RegistryMetrics
  readonly #parts: Parts
  readonly #logins: Logins
  readonly #http = createServer({ keepAliveTimeout: keepAliveMs })
  /** Each connection with the timer that closes it. */
  readonly #connections = new Map<SocketStream, Timer>()
  readonly #running = new Set<Promise<void>>()
  /** The responses of each connection that have not been sent, with their sizes. */
  readonly #unsent = new WeakMap<SocketStream, Map<ServerResponse, number>>()
  readonly #clients = new WeakMap<SocketStream, LoopClient>()
  #heldBytes = 0
  #unsentBytes = 0

  constructor(host: SchemaRegistryHost, metrics: RegistryMetrics, parts: Parts) {
    this.#host = host
    this.#metrics = metrics
    this.#parts = parts
    this.#logins = new Logins(host, metrics)
    limitConnections(this.#http, host.maxConnections)
    this.#http.on('request', (request, response) => {
      const running = this.#handle(request, response).finally(() => this.#running.delete(running))
      this.#running.add(running)
    })
  }

  serve(socket: Socket, hasTls: boolean): void {
    const stream = new SocketStream(socket, hasTls)
    const unsent = new Map<ServerResponse, number>()
    this.#unsent.set(stream, unsent)
    const client = this.#host.brokerAccess.scheduler.open(socket.remoteAddress)
    client.kind = registryKind
    this.#clients.set(stream, client)
    this.#restartTimer(stream)
    stream.once('close', () => {
      // A response that waits behind another gets no event of its own.
      for (const response of unsent.keys()) this.#forget(unsent, response)
      this.#connections.get(stream)?.cancel()
      this.#connections.delete(stream)
      client.close()
    })
    this.#http.emit('connection', stream)
  }

  /** Throws `RegistryError`. */
  async callInProcess(request: RegistryRequest): Promise<unknown> {
    const { handler, call } = this.#route(request)
    return await handler(call)
  }

  /** Running requests get a moment to finish. */
  async close(): Promise<void> {
    const late = Promise.withResolvers<void>()
    const timer = this.#host.platform.timers.set(shutdownGraceMs, late.resolve, { keepsAlive: true })
    await Promise.race([Promise.all(this.#running), late.promise])
    timer.cancel()
    for (const stream of this.#connections.keys()) stream.destroy()
  }

  #restartTimer(stream: SocketStream): void {
    if (stream.destroyed) return
    this.#connections.get(stream)?.cancel()
    this.#connections.set(
      stream,
      this.#host.platform.timers.set(connectionTimeoutMs, () => stream.destroy()),
    )
  }

  /** Counts a body until it is sent. Throws `RegistryError` if there is no room. */
  #reserve(unsent: Map<ServerResponse, number>, response: ServerResponse, body: TextBody['text']): void {
    const bytes = typeof body === 'string' ? Buffer.byteLength(body) : streamedResponseBytes
    const isExempt = bytes <= smallResponseBytes && unsent.size <= 1
    if (!isExempt && this.#unsentBytes + bytes > maxUnsentBytes) throw busy()
    unsent.set(response, bytes)
    this.#unsentBytes += bytes
  }

  #forget(unsent: Map<ServerResponse, number>, response: ServerResponse): void {
    this.#unsentBytes -= unsent.get(response) ?? 0
    unsent.delete(response)
  }

  /** Never rejects. */
  async #handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { clock } = this.#host.platform
    const startMs = clock.monotonic()
    const stream = request.socket as unknown as SocketStream
    this.#restartTimer(stream)
    const unsent = this.#unsent.get(stream)!
    const client = this.#clients.get(stream)!
    unsent.set(response, 0)
    response.once('finish', () => this.#forget(unsent, response))
    let status = 200
    let body: TextBody['text']
    try {
      const result = await this.#call(request, stream, client)
      body = result instanceof TextBody ? result.text : JSON.stringify(result)
      if (stream.destroyed) return
      this.#reserve(unsent, response, body)
    } catch (error) {
      if (stream.destroyed) return
      const failure = error instanceof RegistryError ? error : this.#internalError(request, error)
      status = failure.status
      body = JSON.stringify({ error_code: failure.errorCode, message: failure.message })
    }
    this.#metrics.countResponse(status, clock.monotonic() - startMs)
    client.count(clock.monotonic(), 1, 0, typeof body === 'string' ? body.length : 0)
    response.writeHead(status, {
      'content-type': contentTypeFor(request),
      'cache-control': 'no-store',
      'x-content-type-options': 'nosniff',
      ...(typeof body === 'string' && { 'content-length': Buffer.byteLength(body) }),
      ...(status === 401 && { 'www-authenticate': 'Basic realm="Rookery schema registry", charset="UTF-8"' }),
    })
    if (typeof body === 'string') response.end(body)
    else await pipeline(inTurns(body, client), response).catch(() => stream.destroy()) // the client has gone
    this.#restartTimer(stream)
  }

  async #call(request: IncomingMessage, stream: SocketStream, client: LoopClient): Promise<unknown> {
    const { headers, url = '', method = '' } = request
    const problem = otherSiteProblem(headers)
    if (problem !== undefined) throw new RegistryError('forbidden', problem)
    const { localPort } = stream.socket
    if (this.#isOpenOnLoopback && isFromReboundPage(headers, localPort)) {
      const expected = `without logins, a browser must use localhost or an IP address. A reverse proxy may use any name, on a port other than ${localPort}`
      throw new RegistryError('forbidden', `Host ${quoted(hostNameOf(headers))}: ${expected}`)
    }
    if (this.#running.size >= maxRunningRequests || this.#unsent.get(stream)!.size > maxUnsentPerConnection)
      throw busy()
    await client.turn()
    const principal = await this.#logins.principalOf(headers.authorization, stream.socket)
    client.identify(principal.name, headers['user-agent'] ?? '')
    const { handler, call } = this.#route({
      method,
      url,
      body: {},
      principal,
      remoteAddress: stream.socket.remoteAddress,
      clientId: headers['user-agent'] ?? null,
    })
    if (method !== 'POST' && method !== 'PUT') return await handler(call)
    const bytes = await this.#readBody(request)
    const valueCount = jsonValueCountOf(bytes)
    const parsedBytes = valueCount > maxJsonValues ? 0 : valueCount * bytesPerJsonValue
    this.#heldBytes += parsedBytes
    try {
      if (valueCount > maxJsonValues)
        throw new RegistryError(
          'too-large',
          `The request must have at most ${maxJsonValues} JSON values, got ${valueCount}`,
        )
      if (this.#heldBytes > maxHeldBytes + maxBodyBytes) throw busy()
      client.count(this.#host.platform.clock.monotonic(), 0, bytes.length, 0)
      await client.turn()
      return await handler({ ...call, body: parseBody(bytes) })
    } finally {
      this.#heldBytes -= bytes.length + parsedBytes
    }
  }

  /** True if only this machine can connect, and nobody logs in. A page in a developer's browser must then not get in. */
  get #isOpenOnLoopback(): boolean {
    const listeners = this.#host.config.schemaRegistryListeners
    return !this.#logins.needsLogin && listeners.every(({ scheme, host }) => scheme === 'http' && isLoopback(host))
  }

  #route({ method, url, body, principal, remoteAddress, clientId, by = principal.name }: RegistryRequest): {
    handler: Handler
    call: Call
  } {
    const access = new Access(this.#host, principal, remoteAddress)
    // Not with `URL`, which would resolve a subject named "..".
    const [, path = '', search = ''] = /^([^?]*)\??(.*)$/s.exec(url) ?? []
    const { handler, params } = routeOf(method === 'HEAD' ? 'GET' : method, path)
    const change = auditedChange(this.#parts.store, this.#host.audit, {
      by,
      address: remoteAddress,
      clientId,
    })
    const client = { principal: `${principal.type}:${principal.name}`, address: remoteAddress, clientId }
    let isAdmitted = false
    const admit = (bytes: number): void => {
      // A change is decided several times, and must count once.
      const refusal = isAdmitted ? undefined : this.#host.heap.refusalOf('schemas', bytes, client)
      if (refusal !== undefined) throw new RegistryError('not-permitted', refusal)
      isAdmitted = true
    }
    return { handler, call: { ...this.#parts, change, admit, access, params, query: new Query(search), body } }
  }

  /**
   * The result counts as held. A rejected body is read to its end too: otherwise the client would see a broken connection
   * and no message.
   */
  async #readBody(request: IncomingMessage): Promise<Buffer> {
    const chunks: Buffer[] = []
    let size = 0
    let heldBytes = 0
    try {
      for await (const chunk of request as AsyncIterable<Buffer>) {
        const isWhole = heldBytes === size
        size += chunk.length
        if (!isWhole || size > maxBodyBytes || this.#heldBytes + chunk.length > maxHeldBytes) continue
        chunks.push(chunk)
        heldBytes = size
        this.#heldBytes += chunk.length
      }
      if (size > maxBodyBytes) {
        throw new RegistryError('too-large', `The request must have at most ${maxBodyBytes} bytes, got ${size}`)
      }
      if (heldBytes < size) throw busy()
      return Buffer.concat(chunks)
    } catch (error) {
      this.#heldBytes -= heldBytes
      throw error
    }
  }

  #internalError({ method, url }: IncomingMessage, error: unknown): RegistryError {
    this.#host.logger.error({ method, url, error }, 'schema registry request failed')
    return new RegistryError('internal', "Internal error: see the broker's log")
  }
}

/** A client that reads fast never makes the stream wait, so the whole body would be written in one turn. */
async function* inTurns(parts: Iterable<string>, client: LoopClient): AsyncGenerator<string> {
  for (const part of parts) {
    yield part
    await client.turn()
  }
}

function busy(): RegistryError {
  return new RegistryError('busy', 'The registry is busy: try again in a moment')
}

function contentTypeFor({ headers: { accept = '' } }: IncomingMessage): string {
  const wantsPlainJson = /application\/json|text\/html/.test(accept) && !accept.includes('vnd.schemaregistry')
  return wantsPlainJson ? 'application/json' : 'application/vnd.schemaregistry.v1+json'
}

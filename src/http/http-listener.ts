import { once } from 'node:events'
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { pipeline } from 'node:stream/promises'
import type { NodeView } from '../broker/node/index.ts'
import { addressText, isEveryAddress, RookeryError } from '../foundation/base/index.ts'
import { limitConnections, type WorkKind } from '../foundation/network/index.ts'
import { createRealPlatform } from '../foundation/platform/index.ts'
import type { Logger } from '../foundation/telemetry/index.ts'
import type { ConsoleRoutes } from './console/console-routes.ts'
import { Guard } from './guard.ts'
import { healthRoutes } from './health.ts'
import { HttpTurns } from './http-turns.ts'
import type { MetricsRoute } from './metrics/index.ts'
import { DroppedReply, type Reply, type Route, textReply, wrongMethod } from './route.ts'
import { sessionRoutes } from './session-routes.ts'
import { Sessions } from './sessions.ts'

export const metricsPath = '/metrics'

const idleTimeoutMs = 30_000
/** Only a client that sends requests without waiting for responses can exceed it. Each response waits in memory. */
const maxPendingRequests = 32
const metricsKind: WorkKind = { name: 'metrics' }
const consoleKind: WorkKind = { name: 'console' }

const commonHeaders = {
  'cache-control': 'no-store',
  'content-security-policy':
    "default-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'",
  'cross-origin-resource-policy': 'same-origin',
  'referrer-policy': 'same-origin',
  'x-content-type-options': 'nosniff',
}

interface ConsoleOptions {
  readonly node: NodeView
  /** Empty or `::` for every address. */
  readonly host: string
  /** 0 picks a free port. */
  readonly port: number
  readonly logger: Logger
  /** Becomes part of the console's address, and stands in for `http.password`. */
  readonly secret?: string | undefined
}

export interface HttpListener {
  /** A `host:port` that this machine can connect to. */
  readonly address: string
  readonly port: number
  readonly consoleUrl: string
  /** Says why the console is off. Undefined if it is on. */
  readonly offReason: string | undefined
  close(): Promise<void>
}

class HttpListenError extends RookeryError {
  override readonly code = 'HTTP_LISTEN_FAILED'

  constructor(address: string, cause: NodeJS.ErrnoException) {
    const reason = cause.code === 'EADDRINUSE' ? 'in use by another program' : cause.code
    super(`Cannot listen for HTTP on ${address} (${reason}): change --http-port or http.host`, { cause })
  }
}

/** Throws a `RookeryError` if the address cannot be bound. */
export async function openConsole({ node, host, port, logger, secret }: ConsoleOptions): Promise<HttpListener> {
  const server = await listen(host, port)
  const bound = server.address() as AddressInfo
  const platform = createRealPlatform()
  const { httpConsole: mode, httpPassword, httpMetricsPassword } = node.config.values
  const sessions = new Sessions(platform.clock, platform.random)
  const guard = new Guard({
    mode,
    // An unset variable in a compose file arrives as empty text.
    password: httpPassword || undefined,
    metricsPassword: httpMetricsPassword || undefined,
    secret,
    host,
    boundAddress: bound.address,
    restrictsClients: () => node.restrictsClients,
    hidesNames: node.config.values.httpHideNames,
    sessions,
    clock: platform.clock,
    logger,
  })
  const routes = new Map<string, Route>(Object.entries(healthRoutes(node)))
  const healthPaths = new Set(routes.keys())
  const sessionCalls = new Map(Object.entries(sessionRoutes(guard, sessions, logger)))
  // Health checks take no turn: they are cheap, and a late response would restart a node that is only busy.
  const metricsTurns = new HttpTurns(node, platform, metricsKind)
  const consoleTurns = new HttpTurns(node, platform, consoleKind)
  let metrics: Promise<MetricsRoute> | undefined
  routes.set(metricsPath, async (request) => {
    metrics ??= import('./metrics/index.ts').then(({ MetricsRoute }) => new MetricsRoute(node, metricsTurns.platform))
    // The import fails if an upgrade has replaced the package. A rejection that nobody awaits yet would end the node.
    const [loaded] = await Promise.all([metrics, metricsTurns.admit(request.address)])
    return await loaded.respond(request)
  })
  // Most nodes never get a visitor, so the console's code loads with the first.
  let consoleRoutes: Promise<ConsoleRoutes> | undefined

  const dispatch = async (incoming: IncomingMessage, signal: AbortSignal): Promise<Reply> => {
    const url = URL.parse(incoming.url ?? '', 'http://localhost')
    if (url === null) return textReply(400, 'The path is invalid')
    const { headers, socket } = incoming
    const { path, knowsSecret } = guard.unwrap(url.pathname)
    const method = incoming.method === 'HEAD' ? 'GET' : (incoming.method ?? '')
    const route = routes.get(path)
    if (route === undefined && !/^\/(?:$|api\/|assets\/)/.test(path)) {
      return textReply(404, `Not found: try /, ${[...routes.keys()].join(', ')}`)
    }
    const address = socket.remoteAddress ?? ''
    const visitor = { headers, address, knowsSecret }
    const sessionCall = sessionCalls.get(path)
    const area = sessionCall ? 'entrance' : path.startsWith('/api/') ? 'console' : 'files'
    const refusal = guard.refusal(route ? 'metrics' : area, visitor)
    const isAdmitted = refusal === undefined
    if (!isAdmitted && !healthPaths.has(path)) return refusal
    const request = { method, path, query: url.searchParams, headers, body: incoming, address, isAdmitted, signal }
    if (route !== undefined) return method === 'GET' ? await route(request) : wrongMethod(method, 'GET, HEAD')
    if (sessionCall !== undefined) return await sessionCall(request)
    consoleRoutes ??= import('./console/console-routes.ts').then(
      ({ ConsoleRoutes }) => new ConsoleRoutes(node, consoleTurns.platform, logger),
    )
    const [loaded] = await Promise.all([consoleRoutes, consoleTurns.admit(address)])
    return await loaded.respond(request)
  }

  const pendingCounts = new WeakMap<object, number>()
  server.on('request', async (request, response) => {
    const { socket } = request
    const gone = new AbortController()
    const count = (pendingCounts.get(socket) ?? 0) + 1
    pendingCounts.set(socket, count)
    response.once('close', () => {
      pendingCounts.set(socket, pendingCounts.get(socket)! - 1)
      gone.abort()
    })
    try {
      if (count > maxPendingRequests)
        await send(response, textReply(429, `A connection may have at most ${maxPendingRequests} unanswered requests`))
      else await send(response, await dispatch(request, gone.signal))
    } catch (error) {
      if (error instanceof DroppedReply || (gone.signal.aborted && !response.errored)) return
      logger.error({ url: guard.unwrap(request.url ?? '').path, error }, 'http request failed')
      if (!response.headersSent) await send(response, textReply(500, "Internal error: see the node's log"))
    }
  })
  server.on('error', (error) => logger.warn({ error }, 'http connection not accepted'))
  guard.logExposure()
  const address = addressText({ host: isEveryAddress(host) ? 'localhost' : host, port: bound.port })
  return {
    address,
    port: bound.port,
    consoleUrl: `http://${address}/${secret === undefined ? '' : `${secret}/`}`,
    offReason: guard.offReason,
    close: async () => {
      server.close().closeAllConnections()
      await once(server, 'close')
      for (const loading of await Promise.allSettled([metrics, consoleRoutes])) {
        if (loading.status === 'fulfilled') await loading.value?.close()
      }
    },
  }
}

async function listen(host: string, port: number): Promise<Server> {
  // An import of node:http reads all its exports, and `WebSocket` loads undici: a tenth of a node's start.
  const server = process.getBuiltinModule('node:http').createServer({ requestTimeout: idleTimeoutMs })
  server.timeout = idleTimeoutMs
  limitConnections(server)
  // Without a host, Node listens on both IPv6 and IPv4, or on IPv4 alone if the machine has no IPv6.
  server.listen(host === '' || host === '::' ? { port } : { host, port })
  await once(server, 'listening').catch((error: NodeJS.ErrnoException) => {
    throw new HttpListenError(addressText({ host, port }), error)
  })
  return server
}

async function send(response: ServerResponse, { status, contentType, body, headers }: Reply): Promise<void> {
  const head = { ...commonHeaders, 'content-type': contentType, ...headers }
  if (typeof body === 'string' || Buffer.isBuffer(body)) {
    response.writeHead(status, { ...head, 'content-length': Buffer.byteLength(body) }).end(body)
  } else await pipeline(body, response.writeHead(status, head))
}

import { LRUCache } from 'lru-cache'
import type { NodeView } from '../../broker/node/index.ts'
import { RequestRefusedError, UnknownTopicError } from '../../client/engine/index.ts'
import {
  jsonValueCountOf,
  maxJsonValues,
  RepeatedLines,
  RookeryError,
  UsageError,
} from '../../foundation/base/index.ts'
import type { Platform } from '../../foundation/platform/index.ts'
import { AuditLog, consoleClientId, type Logger } from '../../foundation/telemetry/index.ts'
import { type Reply, type RouteRequest, readBody, refusalOfNonCall, textReply } from '../route.ts'
import type { Call, CallContext } from './api/call.ts'
import { changes, questions } from './api/calls.ts'
import { ClientPool } from './api/client-pool.ts'
import { FailedLists } from './api/failed-lists.ts'
import { History } from './api/history.ts'
import { Input } from './api/input.ts'
import { Stalls } from './api/stalls.ts'
import { SummaryCache } from './api/summary-cache.ts'
import { CallRefusedError } from './api/visitor.ts'
import { pageFile } from './page-files.ts'

/** Well below the listener's limit of connections, which leaves room for probes and scrapes. */
const maxRunningCalls = 12
const maxBodyBytes = 4 * 1024 * 1024
const maxKeptChanges = 200

const calls = new Map<string, Call>(Object.entries({ ...questions, ...changes }))

/** The calls that show records, each with the field of its input that names them. */
const recordReaders = new Map<Call, string>([
  [questions.messages, 'topic'],
  [questions.message, 'topic'],
  [questions.download, 'topic'],
  [questions.queue, 'group'],
  [questions.findJob, 'group'],
])

/** Serves the page and its calls. A call is a POST of JSON to /api/NAME. A failure is answered as plain text. */
export class ConsoleRoutes {
  readonly #context: Omit<CallContext, 'withClient' | 'address' | 'audit'>
  readonly #audit: AuditLog
  readonly #reads: RepeatedLines
  readonly #pool: ClientPool
  /** By the id that the page gives each change. A browser repeats a POST by itself if a connection that it reused is cut. */
  readonly #changes = new LRUCache<string, Promise<object>>({ max: maxKeptChanges })
  readonly #closed = new AbortController()
  #runningCalls = 0

  constructor(node: NodeView, platform: Platform, logger: Logger) {
    const { clock } = platform
    this.#pool = new ClientPool(node, platform)
    this.#context = {
      node,
      platform,
      logger,
      history: new History(clock),
      stalls: new Stalls(clock),
      summaries: new SummaryCache(node, clock),
      failedLists: new FailedLists(this.#pool, platform, this.#closed.signal),
    }
    this.#audit = new AuditLog(logger)
    this.#reads = new RepeatedLines(clock, { windowMs: 60_000, maxLines: 10_000 })
  }

  async respond(request: RouteRequest): Promise<Reply> {
    try {
      return await (request.path.startsWith('/api/') ? this.#call(request) : pageFile(request))
    } catch (error) {
      if (!(error instanceof RookeryError)) throw error
      const status = statusOf(error)
      // A timeout alone does not tell that the quorum is lost, and a dialog covers the banner that does.
      const isChange = request.path.slice('/api/'.length) in changes
      const causes = isChange && status === 503 ? (await this.#context.node.health('ready')).problems : []
      return textReply(status, [error.message, ...causes].join('. '))
    }
  }

  close(): void {
    this.#closed.abort()
    this.#pool.close()
  }

  /** The console reads records past the ACLs. A page that follows a topic gets one line a minute. */
  #auditRead(call: Call, input: Input, address: string): void {
    const kind = recordReaders.get(call)
    if (kind === undefined || !this.#context.node.restrictsClients) return
    // A queue without a worker is named by its topic.
    const field = input.has(kind) ? kind : 'topic'
    const resource = `${field} ${input.text(field)}`
    if (!this.#reads.admits(`${address} ${resource}`)) return
    this.#audit.write({ by: 'console', address, clientId: consoleClientId }, 'records were read from the console', [
      { resource },
    ])
  }

  async #call(request: RouteRequest): Promise<Reply> {
    const { path, address, headers } = request
    const name = path.slice('/api/'.length)
    const call = calls.get(name)
    if (call === undefined) return textReply(404, 'Not found')
    const refusal = refusalOfNonCall(request)
    if (refusal !== undefined) return refusal
    const isChange = name in changes
    if (isChange && this.#context.node.config.values.httpConsole === 'read-only') {
      return textReply(403, 'The console is read-only (http.console)')
    }
    if (this.#runningCalls >= maxRunningCalls) {
      // The header tells the page that a change was not begun.
      return { ...textReply(503, 'The console is busy: try again in a moment'), headers: { 'retry-after': '1' } }
    }
    this.#runningCalls++
    try {
      const input = Input.parse(await readText(request))
      const start = performance.eventLoopUtilization()
      // A change goes on if its visitor leaves. A retry that stopped halfway would leave jobs both added and listed as failed.
      const signal = isChange ? AbortSignal.any([this.#closed.signal]) : request.signal
      const run = () => call(input, this.#contextOf(address, signal))
      const changeId = isChange ? headers['x-rookery-change'] : undefined
      const result = await (changeId === undefined ? run() : this.#once(`${name} ${changeId}`, run))
      this.#auditRead(call, input, address)
      if (Buffer.isBuffer(result)) return { status: 200, contentType: 'application/octet-stream', body: result }
      const json = JSON.stringify(result)
      // The page paces itself by this. Unlike the time that it sees, this leaves out the network and waits for other nodes.
      // It includes the encoding, which is all that a kept result costs.
      const timing = { 'server-timing': `busy;dur=${performance.eventLoopUtilization(start).active.toFixed(1)}` }
      return { status: 200, contentType: 'application/json', body: json, headers: timing }
    } finally {
      this.#runningCalls--
    }
  }

  #contextOf(address: string, signal: AbortSignal): CallContext {
    return {
      ...this.#context,
      address,
      audit: (message, change, by = 'console') =>
        this.#audit.write({ by, address, clientId: consoleClientId }, message, [change]),
      withClient: (work, isolation, user) => this.#pool.lend(work, signal, isolation, user),
    }
  }

  #once(key: string, run: () => Promise<object>): Promise<object> {
    const result = this.#changes.get(key) ?? run()
    this.#changes.set(key, result)
    return result
  }
}

async function readText(request: RouteRequest): Promise<string> {
  const bytes = await readBody(request, maxBodyBytes)
  if (bytes === undefined) throw new UsageError(`The request has more than the ${maxBodyBytes} bytes that are allowed`)
  const count = jsonValueCountOf(bytes)
  if (count > maxJsonValues)
    throw new UsageError(`The request has ${count} JSON values: expected at most ${maxJsonValues}`)
  return bytes.toString()
}

function statusOf(error: RookeryError): number {
  if (error instanceof CallRefusedError) return error.status
  if (error instanceof UsageError) return 400
  if (error instanceof UnknownTopicError) return 404
  return error instanceof RequestRefusedError && !error.retriable ? 409 : 503
}

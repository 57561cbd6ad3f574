import { apiName, apis } from '../protocol/index.ts'
import type { Counter, Gauge, Histogram, Metrics } from '../telemetry/index.ts'

/** The moments in the life of a request, on the monotonic clock. */
export interface RequestTimes {
  readonly apiKey: number
  /** See `ConnectionFacts.classifyRequest`. */
  kind: string | undefined
  readonly receivedMs: number
  readonly begunMs: number
  /** The handler has returned, maybe with a promise. */
  handledMs: number
  respondedMs: number
}

interface ConnectionQueues {
  readonly hasWaitingRequest: boolean
  readonly queuedResponses: number
  pendingOf(apiKey: number): number
}

/** The metrics of a server's connections, under Kafka's names. */
export class NetworkMetrics {
  readonly refused: Counter
  /** Connections refused by a connection limit. */
  readonly refusedConnections: Counter
  readonly #metrics: Metrics
  readonly #listeners = new Map<string, ListenerMetrics>()
  /** By API key, and by kind. */
  readonly #phases = new Map<number | string, RequestPhases>()

  constructor(
    metrics: Metrics,
    now: () => { requestBytes: number; responseBytes: number },
    connections: ReadonlySet<ConnectionQueues>,
  ) {
    this.#metrics = metrics
    this.refused = metrics.counter('connection-refused-total')
    this.refusedConnections = metrics.counter('connection-limit-refused-total')
    metrics.reading('MemoryPoolUsed,pool=requests', () => now().requestBytes)
    metrics.reading('MemoryPoolUsed,pool=responses', () => now().responseBytes)
    const sum = (name: string, count: (connection: ConnectionQueues) => number) =>
      metrics.reading(name, () => [...connections].reduce((total, each) => total + count(each), 0))
    sum('RequestQueueSize', (each) => Number(each.hasWaitingRequest))
    sum('ResponseQueueSize', (each) => each.queuedResponses)
    for (const { name, key } of [apis.Produce, apis.Fetch]) {
      sum(`PurgatorySize,delayedOperation=${name}`, (each) => each.pendingOf(key))
    }
  }

  listener(name: string): ListenerMetrics {
    return this.#listeners.getOrInsertComputed(name, () => new ListenerMetrics(this.#metrics, name))
  }

  /** Only for requests that were served, so that a client cannot invent API keys. */
  recordRequest(times: RequestTimes, sendingMs: number, sentMs: number): void {
    this.#phasesOf(times.apiKey).record(times, sendingMs, sentMs)
    if (times.kind !== undefined) this.#phasesOf(times.kind).record(times, sendingMs, sentMs)
  }

  #phasesOf(key: number | string): RequestPhases {
    return this.#phases.getOrInsertComputed(
      key,
      () => new RequestPhases(this.#metrics, typeof key === 'string' ? key : apiName(key)),
    )
  }
}

export class ListenerMetrics {
  readonly connections: Gauge
  readonly accepted: Counter
  readonly closed: Counter
  readonly failedHandshakes: Counter
  readonly bytesIn: Counter
  readonly bytesOut: Counter

  constructor(metrics: Metrics, name: string) {
    // Kafka labels these with the thread that serves the connection. Here that is always the event loop.
    const labels = `listener=${name},networkProcessor=0`
    this.connections = metrics.gauge(`connection-count,${labels}`)
    this.accepted = metrics.counter(`connection-creation-total,${labels}`)
    this.closed = metrics.counter(`connection-close-total,${labels}`)
    this.failedHandshakes = metrics.counter(`failed-handshake-total,listener=${name}`)
    this.bytesIn = metrics.counter(`incoming-byte-total,${labels}`)
    this.bytesOut = metrics.counter(`outgoing-byte-total,${labels}`)
  }
}

class RequestPhases {
  readonly #requestQueue: Histogram
  readonly #local: Histogram
  readonly #remote: Histogram
  readonly #responseQueue: Histogram
  readonly #responseSend: Histogram
  readonly #total: Histogram

  constructor(metrics: Metrics, request: string) {
    const phase = (name: string) => metrics.histogram(`${name}TimeUs,request=${request}`)
    this.#requestQueue = phase('RequestQueue')
    this.#local = phase('Local')
    this.#remote = phase('Remote')
    this.#responseQueue = phase('ResponseQueue')
    this.#responseSend = phase('ResponseSend')
    this.#total = phase('Total')
  }

  record({ receivedMs, begunMs, handledMs, respondedMs }: RequestTimes, sendingMs: number, sentMs: number): void {
    this.#requestQueue.record((begunMs - receivedMs) * 1000)
    this.#local.record((handledMs - begunMs) * 1000)
    this.#remote.record((respondedMs - handledMs) * 1000)
    this.#responseQueue.record((sendingMs - respondedMs) * 1000)
    this.#responseSend.record((sentMs - sendingMs) * 1000)
    this.#total.record((sentMs - receivedMs) * 1000)
  }
}

import type { NodeView } from '../../broker/node/index.ts'
import { nextTurn, type Platform } from '../../foundation/platform/index.ts'
import { DroppedReply, type Reply, type RouteRequest } from '../route.ts'
import { clusterMetrics } from './cluster-metrics.ts'
import type { Sections } from './declare.ts'
import { nodeMetrics } from './node-metrics.ts'
import { queueMetrics } from './queue-metrics.ts'
import { registryMetrics } from './registry-metrics.ts'
import { requestMetrics } from './request-metrics.ts'
import { scheduleMetrics } from './schedule-metrics.ts'
import { type Scrape, Scraper } from './scraper.ts'
import { contentType, render } from './text-format.ts'
import { tieringMetrics } from './tiering-metrics.ts'
import { topicMetrics } from './topic-metrics.ts'

export const metricSections: Sections = {
  ...topicMetrics,
  ...queueMetrics,
  ...scheduleMetrics,
  ...tieringMetrics,
  ...clusterMetrics,
  ...requestMetrics,
  ...registryMetrics,
  ...nodeMetrics,
}

const metrics = Object.values(metricSections).flat()

/** The labels that hold names which ACLs may hide. */
const nameLabel = /[{,](?:topic|consumergroup|sharegroup)="/

/** For `http.hide.names`. A metric keeps its total over all topics, if it has one. */
const metricsWithoutNames = metrics.map((metric) => ({
  ...metric,
  rows: (scrape: Scrape) => metric.rows(scrape).filter(({ labels }) => !nameLabel.test(labels)),
}))

/** Scrapes that are kept for clients which still read. One more cuts off the readers of the oldest. */
const maxHeldScrapes = 4

/** Answers /metrics. Requests that arrive during a collection share it, and the text is made as fast as a client reads. */
export class MetricsRoute {
  readonly #platform: Platform
  readonly #scraper: Scraper
  /** The unfinished responses, oldest first. */
  readonly #responses = new Map<number, { readonly scrape: Scrape; readonly chunks: Iterator<string, void> }>()
  #lastId = 0
  #turn: Promise<void> = Promise.resolve()
  #collecting: Promise<Scrape> | undefined

  constructor(node: NodeView, platform: Platform) {
    this.#platform = platform
    this.#scraper = new Scraper(node, platform)
  }

  async respond({ signal }: Pick<RouteRequest, 'signal'>): Promise<Reply> {
    this.#collecting ??= this.#scraper.collect().finally(() => {
      this.#collecting = undefined
    })
    const scrape = await this.#collecting
    signal.throwIfAborted()
    const id = ++this.#lastId
    const shown = scrape.node.config.values.httpHideNames ? metricsWithoutNames : metrics
    this.#responses.set(id, { scrape, chunks: render(shown, scrape) })
    signal.addEventListener('abort', () => this.#responses.delete(id))
    this.#maybeDropOldest()
    return { status: 200, contentType, body: this.#stream(id) }
  }

  close(): void {
    this.#scraper.stop()
  }

  #maybeDropOldest(): void {
    const held = [...new Set(Array.from(this.#responses.values(), ({ scrape }) => scrape))]
    if (held.length <= maxHeldScrapes) return
    for (const [id, { scrape }] of this.#responses) if (scrape === held[0]) this.#responses.delete(id)
  }

  /** Looks the response up for each chunk, so that a stalled stream does not keep a dropped scrape in memory. */
  async *#stream(id: number): AsyncGenerator<string> {
    for (;;) {
      // All clients together get one chunk in each turn of the event loop.
      this.#turn = this.#turn.then(() => nextTurn(this.#platform.timers))
      await this.#turn
      const next = this.#nextChunk(id)
      if (next.done) break
      yield next.value
    }
    this.#responses.delete(id)
  }

  #nextChunk(id: number): IteratorResult<string, void> {
    const response = this.#responses.get(id)
    // A normal end would pass half of the series off as all of them.
    if (response === undefined) throw new DroppedReply()
    return response.chunks.next()
  }
}

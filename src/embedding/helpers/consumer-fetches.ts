import { type Interceptor, type RequestContext, replicaOf, type ServedApi } from '../../api/index.ts'
import { partitionName } from '../../base/index.ts'
import type { ConnectionFacts } from '../../network/index.ts'
import { apis, type FetchRequest } from '../../protocol/index.ts'

/** One connection that has fetched. Its maps have offsets by partition name. */
interface Consumer {
  clientId: string
  usesSession: boolean
  positions: Map<string, number>
  /** Positions from before a reset, of partitions that it has not fetched since. */
  readonly stale: Map<string, number>
}

/** Notes which partitions the clients of an embedded broker or cluster fetch, and from where. */
export class ConsumerFetches implements Interceptor {
  readonly isActive = true
  readonly #next: Interceptor
  readonly #onChange: () => void
  readonly #consumers = new Map<ConnectionFacts, Consumer>()

  constructor(next: Interceptor, onChange: () => void) {
    this.#next = next
    this.#onChange = onChange
  }

  /** The open connections with this client id that fetch the partition. */
  countOf(clientId: string, topic: string, partition: number): number {
    const name = partitionName(topic, partition)
    return [...this.#consumers.values()].filter((each) => each.clientId === clientId && each.positions.has(name)).length
  }

  /** Call when a reset has emptied the logs. */
  onReset(): void {
    for (const { positions, stale } of this.#consumers.values()) {
      for (const [name, offset] of positions) stale.set(name, offset)
      positions.clear()
    }
  }

  intercept(served: ServedApi, request: object, context: RequestContext): ReturnType<ServedApi['handle']> {
    const isOfConsumer =
      served.api.key === apis.Fetch.key &&
      !context.connection.isInProcess &&
      replicaOf(request as FetchRequest, context.apiVersion) < 0
    const noting: ServedApi['handle'] = (fetch, given) => served.handle(this.#note(fetch as FetchRequest, given), given)
    const target = isOfConsumer ? { ...served, handle: noting } : served
    return this.#next.isActive
      ? this.#next.intercept(target, request, context)
      : target.handle(request as never, context)
  }

  /**
   * Some clients keep their position through a reset. If the log has grown back to it, they would skip records. So the
   * returned request has such a position out of range. A fetch session would store that offset, and is left alone.
   */
  #note(request: FetchRequest, { connection, clientId, services }: RequestContext): FetchRequest {
    const consumer = this.#consumerOn(connection)
    const nameOf = ({ topic, topicId }: Pick<FetchRequest['topics'][number], 'topic' | 'topicId'>, partition: number) =>
      partitionName(services.coordination.image.topics.byId(topicId)?.name ?? topic, partition)
    const before = consumer.positions
    const positions = new Map(request.sessionEpoch > 0 ? before : [])
    consumer.clientId = clientId ?? ''
    consumer.usesSession ||= request.sessionEpoch > 0
    for (const topic of request.forgottenTopicsData)
      for (const each of topic.partitions) positions.delete(nameOf(topic, each))
    const topics = request.topics.map((topic) => {
      const partitions = topic.partitions.map((asked) => {
        const name = nameOf(topic, asked.partition)
        const staleOffset = consumer.stale.get(name) ?? Number.POSITIVE_INFINITY
        consumer.stale.delete(name)
        const isStale = asked.fetchOffset > 0 && asked.fetchOffset >= staleOffset && !consumer.usesSession
        if (!isStale) positions.set(name, asked.fetchOffset)
        return isStale ? { ...asked, fetchOffset: Number.MAX_SAFE_INTEGER } : asked
      })
      return { ...topic, partitions }
    })
    consumer.positions = positions
    if ([...positions.keys()].some((name) => !before.has(name))) this.#onChange()
    return { ...request, topics }
  }

  #consumerOn(connection: ConnectionFacts): Consumer {
    const known = this.#consumers.get(connection)
    if (known !== undefined) return known
    const consumer: Consumer = { clientId: '', usesSession: false, positions: new Map(), stale: new Map() }
    if (connection.signal.aborted) return consumer
    this.#consumers.set(connection, consumer)
    connection.signal.addEventListener('abort', () => this.#consumers.delete(connection))
    return consumer
  }
}

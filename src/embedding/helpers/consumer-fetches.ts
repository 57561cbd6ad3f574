import { finalEpoch, type Interceptor, type RequestContext, replicaOf, type ServedApi } from '../../broker/api/index.ts'
import { partitionName } from '../../foundation/base/index.ts'
import type { ConnectionFacts } from '../../foundation/network/index.ts'
import { apis, type FetchRequest } from '../../foundation/protocol/index.ts'

/** One connection that has fetched. Its maps have offsets by partition name. */
interface Consumer {
  clientId: string
  /** It has not fetched since a reset, so its fetch session may hold stale positions. */
  wasReset: boolean
  positions: Map<string, number>
  /** Positions from before a reset, of partitions that it has not fetched since. */
  readonly stale: Map<string, number>
  /** Stale positions that were refused once. A client that rejoins its group meanwhile may drop that response. */
  readonly refused: Map<string, number>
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
    for (const consumer of this.#consumers.values()) {
      for (const [name, offset] of consumer.positions) consumer.stale.set(name, offset)
      consumer.positions.clear()
      consumer.wasReset = true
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
   * returned request has such a position out of range. It ends the fetch session, which would store that offset.
   */
  #note(request: FetchRequest, { connection, clientId, services }: RequestContext): FetchRequest {
    const consumer = this.#consumerOn(connection)
    const isIncremental = request.sessionEpoch > 0
    // Once its session has ended, the client names all its positions again.
    let sessionEpoch = consumer.wasReset && isIncremental ? finalEpoch : request.sessionEpoch
    consumer.wasReset = false
    const nameOf = ({ topic, topicId }: Pick<FetchRequest['topics'][number], 'topic' | 'topicId'>, partition: number) =>
      partitionName(services.coordination.image.topics.byId(topicId)?.name ?? topic, partition)
    const before = consumer.positions
    const positions = new Map(isIncremental ? before : [])
    consumer.clientId = clientId ?? ''
    for (const topic of request.forgottenTopicsData)
      for (const each of topic.partitions) positions.delete(nameOf(topic, each))
    const topics = request.topics.map((topic) => {
      const partitions = topic.partitions.map((asked) => {
        const name = nameOf(topic, asked.partition)
        const staleOffset = consumer.stale.get(name) ?? Number.POSITIVE_INFINITY
        consumer.stale.delete(name)
        const isRepeated = consumer.refused.get(name) === asked.fetchOffset
        consumer.refused.delete(name)
        const isNew = asked.fetchOffset > 0 && asked.fetchOffset >= staleOffset
        if (isNew) consumer.refused.set(name, asked.fetchOffset)
        const isStale = isNew || isRepeated
        if (isStale) sessionEpoch = finalEpoch
        else positions.set(name, asked.fetchOffset)
        return isStale ? { ...asked, fetchOffset: Number.MAX_SAFE_INTEGER } : asked
      })
      return { ...topic, partitions }
    })
    consumer.positions = positions
    if ([...positions.keys()].some((name) => !before.has(name))) this.#onChange()
    return { ...request, sessionEpoch, topics }
  }

  #consumerOn(connection: ConnectionFacts): Consumer {
    const known = this.#consumers.get(connection)
    if (known !== undefined) return known
    const consumer: Consumer = {
      clientId: '',
      wasReset: false,
      positions: new Map(),
      stale: new Map(),
      refused: new Map(),
    }
    if (connection.signal.aborted) return consumer
    this.#consumers.set(connection, consumer)
    connection.signal.addEventListener('abort', () => this.#consumers.delete(connection))
    return consumer
  }
}

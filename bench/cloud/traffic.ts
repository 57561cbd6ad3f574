import { connect, type Socket } from 'node:net'
import { buildBatch, errorName } from '../../src/foundation/protocol/index.ts'
import {
  encodeBatch,
  type FetchPosition,
  fetchFrame,
  produceError,
  produceFrame,
  readFetchAnswer,
} from '../load/frames.ts'
import { megabyte } from '../rig/machine.ts'
import { clockMs, sleep } from '../rig/waiting.ts'
import { describeCluster } from './admin.ts'
import { hostOf, kafkaPort } from './network.ts'

export const recordBytes = 1024
const requestsInFlight = 5
const fetchLimits = { maxBytes: 50 * 2 ** 20, partitionMaxBytes: 2 ** 20, maxWaitMs: 100 }
const maxStallMs = 120_000

/** Sends the first requests of one connection, and returns the handler of its responses. */
type Conversation = (send: (frame: Buffer) => void) => (response: Buffer) => void

/**
 * Raw requests to the leaders of a topic. Unlike ../load/load.ts it reaches other hosts, can be read while it runs, and outlives
 * an error: it counts the error, asks for the leaders again, and reconnects. Sizes are those of the records' values.
 */
abstract class Traffic implements AsyncDisposable {
  /** Records that were acknowledged, or read. */
  records = 0
  errors = 0
  protected goalRecords = 0
  readonly #topic: string
  readonly #stopping = Promise.withResolvers<void>()
  #isStopped = false
  #running: Promise<void> = Promise.resolve()

  constructor(topic: string) {
    this.#topic = topic
  }

  get megabytes(): number {
    return (this.records * recordBytes) / megabyte
  }

  /** Starts the traffic. It ends after `megabytes`, or at `stop`. */
  start(megabytes = Number.POSITIVE_INFINITY): this {
    this.goalRecords = (megabytes * megabyte) / recordBytes
    this.#running = this.#run()
    this.#running.catch(() => undefined) // `ended` and `stop` report it.
    return this
  }

  async ended(): Promise<this> {
    await this.#running
    return this
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    this.#stopping.resolve()
    await this.#running
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }

  /** The connections to one leader. */
  protected abstract conversations(partitions: readonly number[]): Conversation[]

  /** Called before the connections are made, and again after each error. */
  protected onConnect(): void {}

  async #run(): Promise<void> {
    let progress = { records: 0, atMs: clockMs() }
    while (!this.#isStopped && this.records < this.goalRecords) {
      try {
        await this.#converse()
      } catch (cause) {
        this.errors++
        if (this.records > progress.records) progress = { records: this.records, atMs: clockMs() }
        if (clockMs() - progress.atMs > maxStallMs) throw new Error(`The traffic of ${this.#topic} failed`, { cause })
        await sleep(100)
      }
    }
  }

  async #converse(): Promise<void> {
    const { partitions } = await describeCluster(this.#topic)
    const leaders = Map.groupBy(partitions, ({ leaderId }) => leaderId)
    if (leaders.size === 0 || leaders.has(-1)) throw new Error('A partition has no leader')
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    this.onConnect()
    const sockets = [...leaders].flatMap(([leaderId, led]) =>
      this.conversations(led.map(({ index }) => index)).map((conversation) => {
        const socket = connect({ host: hostOf(leaderId), port: kafkaPort, noDelay: true, timeout: maxStallMs })
        socket.on('error', reject)
        socket.on('timeout', () => reject(new Error(`Node ${leaderId} did not respond`)))
        socket.on('end', () => reject(new Error(`Node ${leaderId} closed the connection`)))
        const handle = conversation((frame) => socket.write(frame))
        onResponses(socket, (response) => {
          handle(response)
          if (this.records >= this.goalRecords) resolve()
        })
        return socket
      }),
    )
    try {
      await Promise.race([promise, this.#stopping.promise])
    } finally {
      for (const socket of sockets) socket.destroy()
    }
  }
}

/** The requests of `Producers`. Each connection has five in flight, with acks=all. */
export interface ProduceShape {
  readonly batchBytes: number
  /** Each for another partition of the leader. */
  readonly batchesPerRequest: number
  /** To each leader. */
  readonly connections: number
  /** The records cycle through so many keys. Without it they have no key, and all batches are the same. */
  readonly keyCount?: number
}

export class Producers extends Traffic {
  readonly #topic: string
  readonly #shape: ProduceShape
  readonly #batch: ReturnType<typeof encodeBatch>
  #sentRecords = 0

  constructor(topic: string, shape: ProduceShape) {
    super(topic)
    this.#topic = topic
    this.#shape = shape
    this.#batch = encodeBatch({ recordBytes, batchBytes: shape.batchBytes })
  }

  protected override onConnect(): void {
    this.#sentRecords = this.records
  }

  protected conversations(partitions: readonly number[]): Conversation[] {
    const { connections, keyCount } = this.#shape
    const batchCount = Math.min(this.#shape.batchesPerRequest, partitions.length)
    const requestRecords = batchCount * this.#batch.records
    const targets = Array.from({ length: Math.ceil(partitions.length / batchCount) }, (_, request) =>
      Array.from({ length: batchCount }, (_, i) => partitions[(request * batchCount + i) % partitions.length]!),
    )
    const frames = targets.map((target) => produceFrame(this.#topic, target, -1, this.#batch.bytes))
    const frameAt = (index: number) =>
      keyCount === undefined
        ? frames[index]!
        : produceFrame(this.#topic, targets[index]!, -1, this.#keyedBatch(keyCount))
    return Array.from({ length: connections }, (_, connection) => (send) => {
      let turn = batchCount === 1 ? connection : Math.floor((connection * frames.length) / connections)
      const sendNext = () => {
        if (this.#sentRecords >= this.goalRecords) return
        send(frameAt(turn++ % frames.length))
        this.#sentRecords += requestRecords
      }
      for (let i = 0; i < requestsInFlight; i++) sendNext()
      return (response) => {
        const error = produceError(response)
        if (error !== 0) throw new Error(`Produce was answered with ${errorName(error)}`)
        this.records += requestRecords
        sendNext()
      }
    })
  }

  #keyedBatch(keyCount: number): Buffer {
    const [timestamp, value] = [Date.now(), Buffer.alloc(recordBytes, 'v')]
    const records = Array.from({ length: this.#batch.records }, (_, i) => {
      return { timestamp, key: Buffer.from(String((this.#sentRecords + i) % keyCount)), value }
    })
    return buildBatch({ records }) as Buffer
  }
}

/** Consumers that read a topic from its start, with the fetch sizes of Java's defaults. They fail on a missing record. */
export class Readers extends Traffic {
  readonly #topic: string
  readonly #count: number
  readonly #positions: FetchPosition[] = []

  /** Each reader has a connection to each leader. */
  constructor(topic: string, count: number) {
    super(topic)
    this.#topic = topic
    this.#count = count
  }

  protected conversations(partitions: readonly number[]): Conversation[] {
    for (const partition of partitions) this.#positions[partition] ??= { partition, offset: 0 }
    return Array.from({ length: Math.min(this.#count, partitions.length) }, (_, reader) => (send) => {
      const positions = partitions.filter((_, i) => i % this.#count === reader).map((index) => this.#positions[index]!)
      const fetchNext = () => send(fetchFrame(this.#topic, positions, fetchLimits))
      fetchNext()
      return (response) => {
        this.records += readFetchAnswer(response, positions).records
        if (this.records < this.goalRecords) fetchNext()
      }
    })
  }
}

/** Calls `handle` with each response, without its length. An exception thrown by the handler becomes the socket's error. */
function onResponses(socket: Socket, handle: (response: Buffer) => void): void {
  let chunks: Buffer[] = []
  let size = 0
  let neededSize = 4
  socket.on('data', (chunk: Buffer) => {
    chunks.push(chunk)
    size += chunk.length
    try {
      while (size >= neededSize) {
        const bytes = chunks.length === 1 ? chunks[0]! : Buffer.concat(chunks)
        const end = 4 + bytes.readInt32BE(0)
        const isWhole = size >= end
        if (isWhole) handle(bytes.subarray(4, end))
        const rest = isWhole ? bytes.subarray(end) : bytes
        chunks = rest.length === 0 ? [] : [rest]
        size = rest.length
        neededSize = isWhole ? 4 : end
      }
    } catch (error) {
      socket.destroy(error as Error)
    }
  })
}

import { encodeBatch, fetchFrame, produceError, produceFrame, readFetchAnswer } from '../load/frames.ts'
import { RawConnection } from '../load/raw-connection.ts'
import { applicationId } from './cases.ts'

export const applicationTopic = 'orders'
const intervalMs = 20
const fetchLimits = { maxBytes: 1e6, partitionMaxBytes: 1e6, maxWaitMs: 500 }

/** Writes 50 records a second to one empty partition with `acks=all`, and reads them. An error stops it, so its waits grow. */
export class Application implements Disposable {
  /** By offset. */
  readonly #sentMs: number[] = []
  readonly #readMs: number[] = []
  readonly #connections: readonly RawConnection[]
  readonly #timer: NodeJS.Timeout

  static async start(port: number): Promise<Application> {
    const connect = (): Promise<RawConnection> =>
      RawConnection.connect(port, (error) => console.error(`The application: ${error.message}`))
    return new Application(await connect(), await connect())
  }

  private constructor(producer: RawConnection, consumer: RawConnection) {
    this.#connections = [producer, consumer]
    const batch = encodeBatch({ recordBytes: 100, batchBytes: 1 }).bytes
    const frame = produceFrame(applicationTopic, 0, -1, batch, applicationId)
    producer.onResponse((response) => {
      if (produceError(response) !== 0) throw new Error(`Produce failed with error ${produceError(response)}`)
    })
    this.#timer = setInterval(() => {
      this.#sentMs.push(performance.now())
      producer.send(frame)
    }, intervalMs)
    const position = { partition: 0, offset: 0 }
    const fetchNext = (): void => consumer.send(fetchFrame(applicationTopic, [position], fetchLimits, applicationId))
    consumer.onResponse((response) => {
      readFetchAnswer(response, [position])
      while (this.#readMs.length < position.offset) this.#readMs.push(performance.now())
      fetchNext()
    })
    fetchNext()
  }

  /** The time from send to read of each record that was sent since then. An unread record counts with its wait so far. */
  latenciesSince(sinceMs: number): number[] {
    const nowMs = performance.now()
    return this.#sentMs.flatMap((sentMs, offset) => (sentMs < sinceMs ? [] : (this.#readMs[offset] ?? nowMs) - sentMs))
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer)
    for (const connection of this.#connections) connection.close()
  }
}

import type { Cluster } from '../../../../../src/client/engine/index.ts'
import { apis, buildBatch, ErrorCode } from '../../../../../src/foundation/protocol/index.ts'
import { recordsAt, wholeBatchesOf } from '../../../../../src/operations/copy/raw-fetch.ts'
import { describeTopics } from '../../../../../src/operations/copy/source-topics.ts'
import { TargetLog } from '../../../../../src/operations/copy/target-log.ts'
import { type FoundLog, logsAtBrokers } from '../../../../../src/operations/refill/index.ts'
import type { Server } from '../../node/server.ts'
import { filesOf } from './ledger.ts'

export const servedOrListed = 'a record that a surviving disk had is served or listed by strays'

/** The acknowledged records of one topic that must not be lost. Unlike a `Ledger` it goes by values, since offsets are used again. */
export class Stock {
  readonly topic: string
  #values: string[] = []
  #sentCount = 0

  constructor(topic: string) {
    this.topic = topic
  }

  get size(): number {
    return this.#values.length
  }

  /** Each record has a key of its own. Those with a `sharedKey` are there for compaction to remove, and are not noted. */
  async write(target: Cluster, timestamp: number, sharedKey?: string): Promise<void> {
    const value = `<${this.topic} ${this.#sentCount++}>`
    const record = { key: Buffer.from(sharedKey ?? value), value: Buffer.from(value.padEnd(400, '.')), timestamp }
    const topicData = [{ name: this.topic, partitionData: [{ index: 0, records: buildBatch({ records: [record] }) }] }]
    const leader = await target.leaderOf(this.topic, 0)
    const { responses } = await leader.callVersion(apis.Produce, 9, { acks: -1, timeoutMs: 500, topicData })
    if (responses[0]?.partitionResponses[0]?.errorCode === ErrorCode.NONE && sharedKey === undefined)
      this.#values.push(value)
  }

  /** Forgets the records that only lost disks had. */
  keepThoseOn(survivors: readonly Server[]): void {
    const contents = filesOf(survivors, this.topic)
    this.#values = this.#values.filter((value) => contents.some((content) => content.includes(value)))
  }

  /** The operator has accepted the loss of all that is set aside. */
  giveUp(setAside: Buffer): void {
    this.#values = this.#values.filter((value) => !setAside.includes(value))
  }

  /** The records that are neither in the topic, nor in one that it was refilled into, nor in a log that `strays` lists. */
  async findLost(target: Cluster): Promise<string[]> {
    const found: Buffer[] = []
    for (const { name } of (await describeTopics(target, (name) => name.startsWith(this.topic))).topics) {
      const topicPartition = { topic: name, partition: 0 }
      const [position] = (await new TargetLog(target, () => undefined).locate([topicPartition])).values()
      if (position instanceof Error) throw position
      for (let fetchOffset = position!.startOffset; fetchOffset < position!.endOffset;) {
        const { bytes, endOffset } = wholeBatchesOf(
          await recordsAt(target, { ...topicPartition, fetchOffset }, 100_000),
          fetchOffset,
        )
        if (bytes.length === 0) break
        found.push(Buffer.from(bytes))
        fetchOffset = endOffset
      }
    }
    for (const log of (await logsAtBrokers(target)).logs)
      if (log.topic.startsWith(this.topic)) found.push(await bytesOf(log))
    return this.#values.filter((value) => !found.some((bytes) => bytes.includes(value)))
  }
}

export async function bytesOf(log: FoundLog): Promise<Buffer> {
  const files: Buffer[] = []
  for (const segment of log.segments)
    if (segment.sizeBytes > 0) files.push(Buffer.from(await log.read(segment, 0, segment.sizeBytes)))
  return Buffer.concat(files)
}

import {
  apis,
  BatchView,
  buildBatch,
  ErrorCode,
  openRecordBytes,
  readRecords,
} from '../../../../../src/foundation/protocol/index.ts'
import { contentOf } from '../../../cluster/bad-disks/damage.ts'
import { PropertyViolation } from '../../checkers/checker.ts'
import type { ClusterWorld } from '../../cluster/world.ts'
import { Client } from '../../node/client.ts'
import type { Server } from '../../node/server.ts'

export const staysInFiles = 'a slip leaves each record in a file'
export const comesBack = 'the manual brings each record back'

const maxUnpackedBytes = 1 << 20

/** The records that were acknowledged in one partition. The history's checkers don't know of them. */
export class Ledger {
  readonly topic: string
  readonly #partition: number
  readonly #client: Client
  /** Values by offset. */
  readonly #records = new Map<number, string>()
  #sentCount = 0

  constructor(world: ClusterWorld, topic: string, partition = 0) {
    this.topic = topic
    this.#partition = partition
    this.#client = new Client(world, `${topic}-${partition}-ledger`, 600)
  }

  get size(): number {
    return this.#records.size
  }

  /** Sends `count` records, each of them once. Waits while the partition has no leader that can be reached. */
  async write(count: number): Promise<void> {
    const { topic } = this
    const subject = { topic, partition: this.#partition }
    for (let left = count; left > 0; left--) {
      const value = `<${topic} ${this.#sentCount++}>`.padEnd(600, '.')
      const record = { value: Buffer.from(value), timestamp: this.#client.platform.clock.now() }
      const partitionData = [{ index: this.#partition, records: buildBatch({ records: [record] }) }]
      const request = { acks: -1, timeoutMs: 300, topicData: [{ name: topic, partitionData }] }
      const result = (await this.#client.request(apis.Produce, 9, request, subject))?.responses[0]
        ?.partitionResponses[0]
      if (result?.errorCode === ErrorCode.NONE) this.#records.set(result.baseOffset, value)
      else {
        this.#client.onRefused(subject)
        await this.#client.sleep(100)
      }
    }
  }

  /** Takes on the records that other clients have written. */
  async adopt(): Promise<void> {
    for (const [offset, value] of await this.#read()) this.#records.set(offset, value)
  }

  /** Throws unless one of `servers` has each written record. */
  checkFiles(servers: readonly Server[], when: string): void {
    const contents = filesOf(servers, this.topic)
    for (const [offset, value] of this.#records) {
      if (contents.some((content) => content.includes(value))) continue
      const names = servers.map(({ host }) => host.name)
      throw new PropertyViolation(staysInFiles, `Offset ${offset} of ${this.topic} is on none of ${names} ${when}`)
    }
  }

  /** Throws unless a consumer gets each record at its offset. */
  async checkServed(): Promise<void> {
    const served = await this.#read()
    for (const [offset, value] of this.#records) {
      if (served.get(offset) === value) continue
      const found = served.get(offset)?.slice(0, 40) ?? 'nothing'
      const message = `Offset ${offset} of ${this.topic}-${this.#partition} has ${found}, not ${value.slice(0, 40)}`
      throw new PropertyViolation(comesBack, message)
    }
  }

  async #read(): Promise<Map<number, string>> {
    const client = this.#client
    const subject = { topic: this.topic, partition: this.#partition }
    const values = new Map<number, string>()
    for (let fetchOffset = 0; ;) {
      const partitions = [{ partition: this.#partition, fetchOffset, partitionMaxBytes: 200_000 }]
      const request = { maxWaitMs: 0, minBytes: 1, topics: [{ topic: this.topic, partitions }] }
      const part = (await client.request(apis.Fetch, 12, request, subject))?.responses[0]?.partitions[0]
      const endOffset = await this.#offsetAt(-1n)
      if (part?.errorCode !== ErrorCode.NONE || endOffset < 0) {
        if (part?.errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) fetchOffset = Math.max(0, await this.#offsetAt(-2n))
        client.onRefused(subject)
        await client.sleep(50)
        continue
      }
      const bytes = part.records ?? Buffer.alloc(0)
      const view = new BatchView(bytes)
      for (let at = 0; at < bytes.length; at += view.sizeBytes) {
        fetchOffset = view.moveTo(bytes, at).lastOffset + 1
        for (const { offset, value } of readRecords(view, openRecordBytes(view, maxUnpackedBytes))) {
          if (offset >= part.logStartOffset) values.set(offset, value?.toString() ?? '')
        }
      }
      if (fetchOffset >= endOffset) return values
    }
  }

  /** -1 without an answer. */
  async #offsetAt(timestamp: bigint): Promise<number> {
    const subject = { topic: this.topic, partition: this.#partition }
    const topics = [{ name: this.topic, partitions: [{ partitionIndex: this.#partition, timestamp }] }]
    const response = await this.#client.request(apis.ListOffsets, 7, { replicaId: -1, topics }, subject)
    const found = response?.topics[0]?.partitions[0]
    return found?.errorCode === ErrorCode.NONE ? found.offset : -1
  }
}

/** The contents of a topic's files and of the journals, outside the directories that are being removed. */
export function filesOf(servers: readonly Server[], topic: string): Buffer[] {
  return servers.flatMap(({ host: { disk } }) =>
    disk
      .filesUnder('/data')
      .filter((path) => path.endsWith('.wal') || (path.includes(`/${topic}-`) && !path.includes('-delete/')))
      // A journal counts only while a start would replay it into a directory.
      .filter((_path, _index, paths) => paths.some((path) => path.endsWith('.log')))
      .map((path) => contentOf(disk, path)),
  )
}
